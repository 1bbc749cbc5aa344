-- SPDX-License-Identifier: MIT
--
-- work.lua - counts a runner's work.
--
-- A budget in seconds would end a search at another step on each host, so its
-- result would not repeat. The search's default budget and the shrinker's
-- budgets therefore count work, which is estimated from the steps, the
-- instructions and the sizes of values. A million units take about a second.

local work = { STEP = 100, ENTRY = 100, LOAD = 50000 }

local RESTORE = 1200
local BYTES_PER_UNIT, INSTRUCTIONS_PER_UNIT = 20, 70
-- Each Lua counts instructions differently, so only a slow call pays for them.
local FREE_INSTRUCTIONS = 20000

-- The fixed charges cover a usual call, state and service. Each value or
-- handler beyond those costs 'each'.
local SIZES = {
  call = { usual = 12, each = 50 }, -- values of a call that is drawn or played
  read = { usual = 150, each = 2.5 }, -- values of a state that is read
  scan = { usual = 150, each = 0.7 }, -- the same, to take arguments from them
  round = { usual = 20, each = 15 }, -- handlers, which each restore sets up
}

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

--- Charges for work that grows with a size.
---@param runner raft.fuzz.Runner
---@param kind "call"|"read"|"scan"|"round"
---@param size integer
function work.charge_size(runner, kind, size)
  runner.work = runner.work
    + math.max(0, size - SIZES[kind].usual) * SIZES[kind].each
end

--- Returns how many values a call consists of.
---@param value any
---@return integer
function work.size_of(value)
  local size = 1
  if type(value) == "table" then
    for _, item in next, value do
      size = size + work.size_of(item)
    end
  end
  return size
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
