-- SPDX-License-Identifier: MIT
--
-- sleep.lua - lets time pass in a driven run, and skips what is idle.
--
-- A machine's timers may be hours away, and simulating each heartbeat until
-- then would take most of a run. So a sleep proceeds in slices, and asks the
-- leader after each when the next timer is due. With "leap", the simulator
-- skips the time until shortly before that. With "jump", the wall clocks skip
-- the rest of the sleep, but only once no timer is set.
--
-- A sleep ends early if a repeating timer causes too many ticks, or after 65
-- minutes if no timer is set and the rest cannot be skipped.

local timers = require "raft.internal.fuzz.save.timers"

local sleep = {}

-- A sleep ends early after so many ticks, as a timer that repeats causes them.
local TICKS_MAX = 2000
-- Without a timer, only entry.time tells a machine of a longer sleep.
local IDLE_MAX_US = 65 * 60 * 1000000
local SLICE_MAX_US = 60 * 1000000
local COMMIT_US = 50000 -- usually enough for the tick after a leap
local HASTY_US = 25 * 3600 * 1000000 -- only the search sleeps longer
local OVERTIME, OVERTIME_MAX_US = 10, 100 * 86400 * 1000000

local function leader_status(cluster)
  return cluster:status(cluster:leader() or 1)
end

-- Members need this long to confirm that their clocks have all jumped: more
-- than RAFT_IDLE_PROBE_US.
local CONFIRM_US = 6 * 1000000

-- Lets time pass without its heartbeats.
local function jump(cluster, us)
  for id = 1, cluster.member_count do
    cluster.handle:jump(id, us - CONFIRM_US)
  end
  cluster:sleep(CONFIRM_US .. "us")
end

-- Returns a time in which no timer is due. next_tick_us counts from the last
-- tick, whose age core/replica/requests/ticks.c limits. A leader with a timer
-- ticks each minute, and an invariant may be broken at just one of those ticks.
local function quiet_us(status, is_hasty)
  local tick_us = status.next_tick_us
  if status.role ~= "leader" or status.applied ~= status.last then
    return 0
  elseif not tick_us then
    return math.huge
  end
  return math.min(tick_us - math.ceil(math.max(tick_us / 8, 1e6)),
    is_hasty and tick_us or SLICE_MAX_US)
end

---@param self DriveRun
---@param us integer
---@param way string|false|nil "jump" or "leap": see DriveStep
---@param is_hasty boolean? a leap may skip the ticks of each minute
function sleep.run(self, us, way, is_hasty)
  local cluster = self.cluster
  local first, slept = leader_status(cluster).commit or 0, 0
  local longest = SLICE_MAX_US
  while slept < us do
    local slice = math.min(us - slept, slept + 1000000, longest)
    cluster:sleep(("%.0fus"):format(slice))
    slept = slept + slice
    self:check_runaway()
    local status = leader_status(cluster)
    -- The last seconds are simulated, so that the members become idle.
    local quiet = math.min(quiet_us(status, is_hasty), us - slept - CONFIRM_US)
    local is_idle = quiet_us(status) == math.huge
    if way == "jump" and quiet > 0 and is_idle then
      return jump(cluster, us - slept)
    elseif (status.commit or 0) - first > TICKS_MAX
       or slept >= IDLE_MAX_US and not status.next_tick_us
         and not (way == "leap" and is_idle) then
      self.report.texts[#self.report.steps] = ("ends after %.0f s"):format(
        slept / 1e6)
      return
    elseif way == "leap" and quiet > 0 then
      cluster.handle:leap(quiet)
      self.report.leapt_us = self.report.leapt_us + quiet
      slept, longest = slept + quiet, COMMIT_US
    elseif way == "leap" then
      longest = 1000000
    end
  end
end

--- Notes in the current step which timers have fired, for a saved failure.
---@param self DriveRun
---@param has_drained any see timers.fired
function sleep.count_timers(self, has_drained)
  local handle = self.cluster.handle
  if self.options.steps and handle.kind == "simulator" then
    self.current.timers = timers.fired(handle:notes(), has_drained)
  end
end

--- Sleeps in the simulator. A saved sleep may last longer than 'us', because an
--- edit may have made its timers longer.
---@param self DriveRun
---@param us integer
---@param step DriveStep
function sleep.simulate(self, us, step)
  local cluster = self.cluster
  local had_timer = leader_status(cluster).next_tick_us
  sleep.run(self, us, step[3], self.is_saved and us > HASTY_US)
  if step.fired then
    timers.await(self.script, step.fired, function()
      return cluster.handle:notes(), cluster.handle:view(cluster:leader() or 1),
        leader_status(cluster).next_tick_us
    end, function(more) sleep.run(self, more, "leap", true) end)
  end
  local tick_us = leader_status(cluster).next_tick_us
  sleep.count_timers(self, had_timer and not tick_us)
  if step.prolong and tick_us then
    sleep.run(self, math.min(math.max(OVERTIME * us, tick_us + CONFIRM_US),
      OVERTIME_MAX_US), "leap", true)
  end
end

return sleep
