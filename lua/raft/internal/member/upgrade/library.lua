-- SPDX-License-Identifier: MIT
--
-- library.lua - compares the modules of luaraft that a version stores, such as
-- raft.kv and raft.service, with the installed ones, and bridges their
-- differences in a dry run.

local core = require "raft.core"
local files = require "raft.machine.files"
local input = require "raft.internal.support.input"
local version = require "raft.internal.member.upgrade.version"

local library = {}

local PACE = "raft.service.pace"
-- Before 1.5.0, no pace limited a batch.
local NO_PACE = [[return {
  begin = function() return { done = 0 } end,
  admit = function() return true end,
}]]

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

--- Returns the new code with the old code's pace of tasks. A log has only the
--- ticks that the old pace needed. At another pace, its commands would meet the
--- tasks at other records, and get other answers from an unchanged file.
---@param codes { old: string, new: string }
---@return string code
function library.with_old_pace(codes)
  local new = version.decode(codes.new)
  if not new.sources[PACE] then
    return codes.new
  end
  new.sources[PACE] = version.decode(codes.old).sources[PACE] or NO_PACE
  return version.encode(new)
end

return library
