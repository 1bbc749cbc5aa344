-- SPDX-License-Identifier: MIT
--
-- tree.lua - the directories of a supervised program, known by their inodes.
--
-- The program may see them under other names than the supervisor does, through
-- a bind mount or in a container.

local image = require "raft.internal.chaos.supervisor.image"
local supervisor = require("raft.core").supervisor

---@class DirectoryTree
---@field dir string
---@field paths table<string, string|false> by key; false: it lies outside
---@field outside integer how many of them are false
local Tree = {}
Tree.__index = Tree

local tree = {}

local OUTSIDE_MAX = 10000 -- then the tree forgets them all

---@param dir string
---@return DirectoryTree
function tree.new(dir)
  return setmetatable({ dir = dir, paths = {}, outside = 0 }, Tree)
end

local function scan(self)
  local paths, outside = {}, 0
  for key, path in pairs(self.paths) do
    if not path and self.outside < OUTSIDE_MAX then
      paths[key], outside = false, outside + 1
    end
  end
  for _, directory in ipairs(image.directories(self.dir)) do
    paths[directory.key] = directory.path
  end
  self.paths, self.outside = paths, outside
end

--- Returns the supervisor's path for a directory, or nil if it lies outside.
---@param directory SupervisedFile
---@return string?
function Tree:path_of(directory)
  local key = directory.key
  local path = self.paths[key]
  local found = path and supervisor.look(path)
  if path ~= false and not (found and found.key == key) then
    scan(self)
    self.paths[key] = self.paths[key] or false
  end
  return self.paths[key] or nil
end

--- Returns whether the file of a call lies in the tree.
---@param call SupervisedCall
---@return boolean
function Tree:has_file(call)
  local name = call.file.name
  if (name .. "/"):sub(1, #self.dir + 1) == self.dir .. "/" then
    return true
  end
  ---@type SupervisedFile?
  local directory = call.file
  if not call.file.is_directory then
    directory = supervisor.look(("/proc/%d/root%s"):format(call.thread,
      name:match "^.*/" or ""), true)
  end
  return directory ~= nil and self:path_of(directory) ~= nil
end

return tree
