-- SPDX-License-Identifier: MIT
--
-- cycle.lua - what all nemeses have in common: an action that is repeated,
-- with pauses in between.

local active_faults = require "raft.internal.harness.nemesis.active"
local quantity = require "raft.internal.support.quantity"
local unused = require "raft.internal.harness.nemesis.unused"

---@class NemesisParts
---@field act fun(cluster: Cluster, ends: integer?) causes and ends the fault
---@field pause integer[] the minimum and maximum time between the starts of two
--- actions, in microseconds
---@field has_trigger boolean? its action waits for a line
---@field unused string? the message about an option without effect
---@field inner Nemesis[]? the nemeses that it combines
---@field label string? its name in the doubt that it has never struck
---@field fault table? its key in ActiveFaults.struck
---@field is_mix boolean? chance decides which of 'inner' act
---@field hides_parts boolean? the user has not chosen 'inner'
---@field custom table? its options, if nemesis.custom has made it
---@field tour_options table? if nemesis.tour has made it
---@field prepare fun(cluster: Cluster)? checks and registers a fault before the
--- first round, since its turn may never come
---@field lack fun(cluster: Cluster, is_mixed: boolean?): string? returns why
--- the nemesis can never act in this cluster, or nil if it can

---@class Nemesis: NemesisParts
local Nemesis = {}
Nemesis.__index = Nemesis

local cycle = { Nemesis = Nemesis }

local PAUSE_MIN_US = 1000 -- so that time passes between two faults
-- cluster:random accepts bounds only up to about 2^31. So if a time range is at
-- least this long, cycle.draw picks from it in steps of a millisecond instead
-- of a microsecond.
local FINE_US = 2 ^ 30

-- ---- times ----------------------------------------------------------------

--- Converts a duration ("2s") or a range ({ "1s", "2s" }) to a pair of minimum
--- and maximum, in microseconds.
---@param where string name of the called function, for the message
---@param name string name of the option
---@param value string|string[]
---@param level integer stack level at which to report an error, as in error()
---@return integer[]
function cycle.read_time(where, name, value, level)
  local list = type(value) == "table" and value or { value, value }
  local least, message = quantity.duration(list[1])
  local most, other = quantity.duration(list[2])
  if least and most and least <= most then
    return { least, most }
  end
  error(("%s: %s: %s"):format(where, name, message or other
    or ("expected the shorter time first, got %s before %s"):format(list[1],
      list[2])), level + 2)
end

--- Chooses a random duration in the range { least, most }, based on the seed.
---@param cluster Cluster
---@param time integer[] microseconds
---@return integer us
function cycle.draw(cluster, time)
  local span = time[2] - time[1]
  local unit = span < FINE_US and 1 or 1000
  return span == 0 and time[1]
    or time[1] + (cluster:random(math.floor(span / unit) + 1) - 1) * unit
end

local draw = cycle.draw

--- Sleeps for 'us' microseconds, but for at least one millisecond.
---@param cluster Cluster
---@param us integer
function cycle.sleep(cluster, us)
  cluster:sleep(("%.0fus"):format(math.max(us, PAUSE_MIN_US)))
end

local sleep = cycle.sleep

-- ---- what every nemesis does ----------------------------------------------

--- Creates a nemesis.
---@param parts NemesisParts
---@return Nemesis
function cycle.new(parts)
  for _, one in ipairs(parts.inner or {}) do
    parts.has_trigger = parts.has_trigger or one.has_trigger
  end
  return setmetatable(parts, Nemesis) --[[@as Nemesis]]
end

--- Injects the fault once, and ends it.
---@param cluster Cluster
---@param ends integer? a fault that waits for a line gives up at this time
function Nemesis:once(cluster, ends)
  self.act(cluster, ends)
end

--- Injects the fault repeatedly. The time from the start of one fault to the
--- start of the next is drawn from the range self.pause.
---@param cluster Cluster
---@param ends integer? no fault begins after this time; nil: until the duration
--- of the scenario is over
---@param count integer? the maximum number of faults
function Nemesis:rounds(cluster, ends, count)
  local began = cluster:now()
  while cluster:is_running() and (not count or count > 0) do
    local at = began + draw(cluster, self.pause)
    sleep(cluster, at - cluster:now())
    began = cluster:now()
    if not cluster:is_running() or (ends and began >= ends) then
      return
    end
    -- What a fault draws depends on the state of the members.
    cluster.generator:apart(self.once, self, cluster, ends)
    count = count and count - 1
  end
end

local function prepare(nemesis, cluster)
  if nemesis.prepare then
    nemesis.prepare(cluster)
  end
  for _, one in ipairs(nemesis.inner or {}) do
    prepare(one, cluster)
  end
end

--- Runs this nemesis for a scenario; see Nemesis:rounds for the parameters. If
--- the nemesis could never act in this cluster, the run ends as not applicable.
---@param cluster Cluster
---@param ends integer?
---@param count integer?
function Nemesis:run(cluster, ends, count)
  active_faults.of(cluster) -- sets the time at which the nemesis began
  unused.report(self)
  local lack = self.lack(cluster)
  if lack then
    cluster:not_applicable(lack)
  end
  prepare(self, cluster)
  cluster.first_nemesis = cluster.first_nemesis or self
  self:rounds(cluster, ends, count)
end

return cycle
