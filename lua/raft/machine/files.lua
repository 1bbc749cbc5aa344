-- SPDX-License-Identifier: MIT
--
-- files.lua - finds and reads the source files of a machine.

local input = require "raft.internal.support.input"

local files = {}

local io_open = io.open
local string_find, string_gsub = string.find, string.gsub
local string_gmatch, string_match = string.gmatch, string.match
local string_sub = string.sub
local table_concat = table.concat
local math_min = math.min

-- Every released revision of raft.kv, oldest first. These files must never
-- change: a log that stores no machine code is replayed with the oldest, and
-- the log of an unsandboxed machine refers to one of them by its hash.
files.KV_MODULES = { "raft.machine.kv_1", "raft.machine.kv_2",
  "raft.machine.kv_3", "raft.machine.kv_4", "raft.kv" }

-- The raft.kv that a file gets while the log stores no machine code, by the
-- number of the file's semantics. Each number must keep its text, and the
-- higher ones have the last.
files.UNVERSIONED_KV = { "raft.machine.kv_1", "raft.machine.kv_3" }

--- Returns whether a file or a directory can be opened.
---@param path string
---@return boolean
function files.exists(path)
  local file = io_open(path, "rb")
  if file then
    file:close()
  end
  return file ~= nil
end

-- Lua's search paths have no escapes, so these are our own.
local ESCAPED = { ["?"] = "\1q", [";"] = "\1s", ["\1"] = "\1e" }
local UNESCAPED = { q = "?", s = ";", e = "\1" }

--- Escapes a path, so that it stands for itself in a search path.
---@param path string
---@return string
function files.escape(path)
  return (string_gsub(path, "[?;\1]", ESCAPED))
end

--- Returns the path that one template of a search path gives for a module.
---@param template string
---@param name string
---@return string
function files.expand(template, name)
  local file_name = string_gsub(name, "%.", "/")
  local path = string_gsub(template, "%?", { ["?"] = file_name })
  return (string_gsub(path, "\1(.)", UNESCAPED))
end

--- Looks for a module's file in a search path such as "./?.lua;./?/init.lua".
---@param name string
---@param templates string
---@return string? path
---@return string? tried on failure: the first two paths that were tried
function files.search(name, templates)
  local tried = {}
  -- The earlier texts of raft.kv keep the module names that logs have stored.
  name = string_gsub(name, "^raft%.machine%.(kv_%d+)$",
    "raft.machine.legacy.%1")
  for template in string_gmatch(templates, "[^;]+") do
    local path = files.expand(template, name)
    if files.exists(path) then
      return path
    end
    tried[#tried + 1] = path
  end
  local more = #tried > 2 and " and " .. #tried - 2 .. " more" or ""
  return nil, table_concat(tried, ", ", 1, math_min(2, #tried)) .. more
end

--- Returns the source of a luaraft module, or raises an error if it is missing.
---@param name string
---@param templates string
---@return string
function files.installed(name, templates)
  local path, tried = files.search(name, templates)
  return path and input.read(path) or error("machine: '" .. name
    .. "' is not installed; looked for " .. (tried or path), 0)
end

--- Finds the released revision of raft.kv that has this hash.
---@param host table functions from bindings/machine/host.c
---@param hash string?
---@param templates string
---@return string? text
---@return string? name of its module
function files.find_kv(host, hash, templates)
  for _, name in ipairs(files.KV_MODULES) do
    local text = files.installed(name, templates)
    if host.hash(text) == hash then
      return text, name
    end
  end
end

--- Returns whether 'text' is a released revision of raft.kv.
---@param text string
---@param templates string
---@return boolean
function files.is_kv(text, templates)
  for _, name in ipairs(files.KV_MODULES) do
    if text == files.installed(name, templates) then
      return true
    end
  end
  return false
end

--- Returns whether 'name' is a file path rather than a module name.
---@param name string
---@return boolean
function files.is_path(name)
  return (string_find(name, "/", 1, true) or string_find(name, "%.lua$")) ~= nil
end

--- Returns whether 'name' is a module name that cannot escape the search path.
---@param name string
---@return boolean
function files.is_module(name)
  return not (string_find(name, "..", 1, true) or string_find(name, "[/\\%z]"))
end

--- Finds the file of a machine.
---@param name string a module name ("raft.kv", "shop.orders") or a path
--- ("machines/kv.lua")
---@param templates string where to search modules, as in package.path
---@return string? path the path of the file
---@return string? message
function files.find(name, templates)
  if files.is_path(name) then
    local source, message = input.read(name)
    if not source then
      return nil, "machine: cannot read " .. message
    end
    return name
  end
  local path, tried = files.search(name, templates)
  if not path then
    return nil, "machine: expected a module name or the path of a Lua file,"
      .. " got '" .. name .. "'; looked for " .. tried
  end
  return path
end

---@param path string
---@return string folder with a slash at its end
function files.folder(path)
  return string_match(path, "^(.*/)[^/]*$") or "./"
end

--- Returns the search path for modules that a machine requires. It covers the
--- directory that contains the machine's package, then the machine's own
--- directory: "lib/" and "lib/shop/" for "shop.orders" in lib/shop/orders.lua.
--- For "shop" in lib/shop/init.lua, the machine's own directory comes first.
---@param name string
---@param path string
---@return string
function files.beside(name, path)
  path = files.escape(path)
  local folder = files.folder(path)
  local templates = folder .. "?.lua;" .. folder .. "?/init.lua"
  local inner = string_gsub(name, "%.", "/")
  local at = #path - #inner - #".lua"
  if at > 0 and string_sub(path, at + 1) == inner .. ".lua" then
    local root = string_sub(path, 1, at)
    if root ~= folder then
      templates = root .. "?.lua;" .. root .. "?/init.lua;" .. templates
    end
  end
  local ending = "/" .. inner .. "/init.lua"
  if string_sub(path, -#ending) == ending then
    local root = string_sub(path, 1, -#ending)
    templates = templates .. ";" .. root .. "?.lua;" .. root .. "?/init.lua"
  end
  return templates
end

return files
