-- SPDX-License-Identifier: MIT
--
-- work.lua - counts a runner's work. Unlike time, work is the same on each
-- host. A million units take about a second.

local work = { STEP = 100, ENTRY = 100, LOAD = 50000 }

local RESTORE = 1200
local BYTES_PER_UNIT, INSTRUCTIONS_PER_UNIT = 20, 70
-- Each Lua counts instructions differently, so only a slow call pays for them.
local FREE_INSTRUCTIONS = 20000

local charged = setmetatable({}, { __mode = "k" }) -- instructions, by instance

--- Adds units, and what the machine has run since the last charge.
---@param runner raft.fuzz.Runner
---@param units number
---@param handle raft.core.Machine? another instance than the runner's
function work.charge(runner, units, handle)
  handle = handle or runner.handle
  local executed = handle:executed()
  local excess = executed - (charged[handle] or 0) - FREE_INSTRUCTIONS
  runner.work = runner.work + units
    + math.max(0, excess) / INSTRUCTIONS_PER_UNIT
  charged[handle] = executed
end

--- Restores the runner's machine, and charges for that.
---@param runner raft.fuzz.Runner
---@param image string[]
---@return true? ok
function work.restore(runner, image)
  local units = RESTORE
  for _, piece in ipairs(image) do
    units = units + #piece / BYTES_PER_UNIT
  end
  work.charge(runner, units)
  return (runner.handle:restore(image))
end

return work
