-- SPDX-License-Identifier: MIT
--
-- library.lua - compares the modules of luaraft that a version stores, such as
-- raft.kv and raft.service, with the installed ones.

local core = require "raft.core"
local files = require "raft.machine.files"
local input = require "raft.support.input"

local library = {}

--- Returns whether an upgrade with this luaraft would replace such a module.
---@param stored { module: string, hash: string }[]? machine_library of a status
---@return boolean
function library.differs(stored)
  for _, item in ipairs(stored or {}) do
    local path = files.search(item.module, package.path)
    local text = path and input.read(path)
    if not text or core.machine_hash(text) ~= item.hash then
      return true
    end
  end
  return false
end

return library
