-- SPDX-License-Identifier: MIT
--
-- served.lua - remembers which version a member's machine file has held.
--
-- A file with the code of an earlier version is either outdated, or an edit has
-- been undone. Only in the second case did that file hold the version in force,
-- and only then may the option 'upgrade' go back. If the note is lost, the
-- member merely does not go back.

local core = require "raft.core"
local input = require "raft.internal.support.input"

local served = {}

local FILE = "/served"

local function text_of(options, now)
  return ("%.0f %s %s\n"):format(now.number, now.hash, options.machine)
end

--- Returns whether the file has held this version at an earlier start.
---@param options table the options of raft.node
---@param now { number: integer, hash: string? }
---@return boolean
function served.has_held(options, now)
  return input.read(options.dir .. FILE) == text_of(options, now)
end

--- Notes that the file holds this version.
---@param options table the options of raft.node
---@param now { number: integer, hash: string? }
function served.note(options, now)
  if not served.has_held(options, now) then
    os.remove(options.dir .. FILE)
    core.file_store(options.dir .. FILE, text_of(options, now), false)
  end
end

return served
