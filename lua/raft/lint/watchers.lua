-- SPDX-License-Identifier: MIT
--
-- watchers.lua - the warnings of the instances that lint has had watched
-- (machine/watch.lua).

local printable = require "raft.support.printable"
local warnings = require "raft.sim.warnings"

---@class raft.lint.Watchers
---@field handles raft.core.Machine[] the first one gets all commands first
---@field notes table[] of the tests that have no instance here
local Watchers = {}
Watchers.__index = Watchers

---@return raft.lint.Watchers
function Watchers.new()
  return setmetatable({ handles = {}, notes = {} }, Watchers)
end

--- Has an instance watched from now on.
---@param handle raft.core.Machine
function Watchers:add(handle)
  handle:watch()
  self.handles[#self.handles + 1] = handle
end

--- Adds notes, such as those of a simulated cluster.
---@param notes table[]?
function Watchers:note(notes)
  warnings.merge(self.notes, notes)
end

--- Describes the first invariant that an instance has broken.
---@param handle raft.core.Machine
---@return string? text
---@return string? traceback
function Watchers.broken(handle)
  local text = handle:broken()
  if text then
    local note = warnings.broken(handle:notes())
    return printable.line(text), note and note.traceback
  end
end

--- Returns all warnings. The instances must still be open.
---@param finding table? has ended the tests before all handlers had a chance
---@return raft.Warning[]
---@return integer raised the first instance's commands with a Lua error
---@return { place: string, text: string }[] remarks
function Watchers:conclude(finding)
  local notes, raised = {}, 0
  for i, handle in ipairs(self.handles) do
    -- These instances apply the same commands, which count once.
    warnings.merge(notes, handle:notes(), math.max)
    if i == 1 then
      raised = warnings.count_raised(notes)
    end
  end
  warnings.merge(notes, self.notes)
  if not finding then
    return warnings.of_all(notes, true), raised, warnings.remarks(notes)
  elseif finding.kind == "diverges" then
    warnings.blame_suspects(notes)
  end
  return warnings.of(notes), raised, warnings.remarks(notes)
end

return Watchers
