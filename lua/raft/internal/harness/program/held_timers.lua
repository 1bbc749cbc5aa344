-- SPDX-License-Identifier: MIT
--
-- held_timers.lua - makes the timers of a process wait, for the simulator's
-- action "hold_timers". Its clock goes on, so the timers are only late.

local held_timers = {}

-- A shorter timer is no timeout: it defers work, such as a batch.
local HELD_MIN_US = 5000
local HELD_US = 3600 * 1000000 -- longer than any run

--- Notes when the timers that a turn has set are due, and how long they are.
---@param process ProgramProcess
function held_timers.note(process)
  for _, timer in next, process.timers do
    if not timer.due then
      timer.due = timer.time
      timer.can_wait = timer.time - process.now >= HELD_MIN_US
    end
  end
end

--- Puts the timers off, or gives them their own times again.
---@param process ProgramProcess
---@param is_held boolean
function held_timers.update(process, is_held)
  for _, timer in next, process.timers do
    timer.time = timer.due
    if is_held and timer.can_wait then
      timer.time = timer.due + HELD_US
    end
  end
end

return held_timers
