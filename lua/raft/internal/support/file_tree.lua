-- SPDX-License-Identifier: MIT
--
-- file_tree.lua - creates and removes directories. Nothing here is synced; for
-- a member's directory, see member/durable.lua.

local core = require "raft.core"

local file_tree = {}

--- Creates a directory that must not exist. If several processes try, only one
--- succeeds.
---@param path string
---@param is_secret boolean? it gets the mode 0700
---@return true? ok
---@return string? message
---@return "exists"|"io"|nil code
function file_tree.create(path, is_secret)
  local ok, message, code = core.file_directory(path, is_secret, true)
  if not ok then
    return nil, "cannot create the directory " .. message, code
  end
  return true
end

--- Creates a directory and its parents, unless they exist.
---@param path string
---@param is_secret boolean? each new directory gets the mode 0700
---@return true? ok
---@return string? message
function file_tree.make(path, is_secret)
  local parent = path:match "^(.*[^/])/+[^/]+/*$"
  if parent and not core.file_look(parent) then
    local ok, message = file_tree.make(parent, is_secret)
    if not ok then
      return nil, message
    end
  end
  local ok, message = file_tree.create(path, is_secret)
  if not ok and core.file_look(path) ~= "directory" then
    return nil, message
  end
  return true
end

--- Creates a directory with a new name and the mode 0700, in $TMPDIR or /tmp.
---@return string? path absolute
---@return string? message
function file_tree.temporary()
  local parent = os.getenv "TMPDIR" or ""
  if parent == "" then
    parent = "/tmp"
  elseif not parent:find "^/" then
    parent = core.file_resolve(parent) or parent
  end
  local path, message =
    core.file_temporary(parent:gsub("/+$", "") .. "/luaraft.XXXXXX")
  if not path then
    return nil, ("cannot create a temporary directory in %s: %s"):format(parent,
      message)
  end
  return path
end

--- Removes a file, or a directory with all that it holds, if it exists. A
--- symbolic link is removed and not followed, even if written as "link/".
--- After a failure, the other files are still removed.
---@param path string
---@return true? ok
---@return string? message
function file_tree.remove(path)
  local trimmed = path:gsub("/+$", "")
  local name = trimmed:match "[^/]*$"
  if name == "" or name == "." or name == ".." then
    return nil, ('expected the name of a file to remove, got "%s"'):format(path)
  end
  local ok, message = core.file_remove(trimmed)
  if not ok then
    return nil, ("cannot remove %s: %s"):format(path, message)
  end
  return true
end

return file_tree
