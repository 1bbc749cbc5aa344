-- SPDX-License-Identifier: MIT
--
-- timers.lua - keeps a saved pause long enough for its timers.
--
-- A failure may need a timer to fire during a pause. If an edit makes that
-- timer longer, a pause of fixed length would miss it, and the test would pass.
-- So a saved pause records how often each timer had fired by its end, and lasts
-- until those counts are reached again.

local core = require "raft.core"
local ordered = require "raft.ordered"
local private = require "raft.machine.private"

local timers = {}

-- The timers of a plain machine have no names. This one stands for them all.
local PLAIN = "next_tick"
local SLEEPS_MAX, LEFT_MAX_US = 100, 100 * 86400 * 1000000
-- A leader counts from its last tick, which may be an eighth of the time ago.
local NEAR_US, LATE_US = 8 * 1000000, 100000

--- Counts the timers that have fired since the start.
---@param notes table[] of the machine's watcher
---@param has_drained any a pause began with a timer, and ended without any
---@return table<string, integer>? fired by kind; nil: none
function timers.fired(notes, has_drained)
  local counts = {}
  for _, note in ipairs(notes) do
    if note.noun == "timer" and note.outcome == "ok" then
      counts[note.name] = note.count
    end
  end
  return next(counts) and counts or has_drained and { [PLAIN] = 1 } or nil
end

-- Returns a timer that is set and has not fired often enough, and its time.
local function awaited(fired, notes, bytes, tick_us)
  local counts = timers.fired(notes) or {}
  for kind, count in ordered.pairs(fired) do
    local left = tick_us and (counts[kind] or 0) < count
      and (kind == PLAIN and tick_us
        or bytes and private.time_left(select(2, core.decode(bytes)), kind))
    if left then
      return kind, math.max(left, 0)
    end
  end
end

--- Prolongs a pause. A timer that a fix has cancelled is not awaited.
---@param script raft.fuzz.Script it is out of date if a timer takes too long
---@param fired table<string, integer> from timers.fired
---@param look fun(): table[], string?, integer? returns the notes, the encoded
--- state, and the time until the next tick
---@param sleep fun(us: integer)
function timers.await(script, fired, look, sleep)
  for count = 0, SLEEPS_MAX do
    local kind, left = awaited(fired, look())
    if not kind then
      return
    elseif count == SLEEPS_MAX or left > LEFT_MAX_US then
      script.outdated = script.outdated
        or ("the timer %s no longer fires in its pause"):format(kind)
      return
    end
    sleep(left > NEAR_US and math.ceil(left * 7 / 8) or left + LATE_US)
  end
end

return timers
