-- SPDX-License-Identifier: MIT
--
-- chance.lua - steps of the shrinker that deal with random decisions. The
-- shrinker searches for a smaller schedule that fails in the same way;
-- self.best is the smallest one so far.
--
-- In a run with thousands of random decisions (lost messages, delays), removing
-- one of them changes everything that follows. So these steps discard the
-- recorded decisions and replay only the actions, either without random faults
-- and delays or with newly generated ones. To keep such runs similar to each
-- other, the steps set the simulator option bits_by_time. It derives the
-- members' random numbers from the simulated time, so that they do not depend
-- on how many numbers were generated before.

local cut = require "raft.internal.harness.shrink.cut"
local rows = require "raft.internal.harness.shrink.rows"
local chances = require "raft.internal.harness.schedule.chances"
local tables = require "raft.internal.support.tables"

local count_of, is_action, is_decision = rows.count_of, rows.is_action,
  rows.is_decision

---@class Shrinker
local Shrinker = {}

--- Returns a copy of a schedule that keeps its actions (crashes, requests), but
--- chooses message losses and delays anew when it runs.
---@param candidate Schedule
---@return Schedule
function Shrinker.drawn(candidate)
  local other = cut.without(candidate, is_decision)
  other.redraw = true
  return other
end

-- ---- without random decisions ---------------------------------------------

-- Fixed message and sync latencies to try in runs that have no random delays:
-- the defaults, slow messages, slow disks, or both slow.
local CALM = {
  {}, { delay_min_us = 1600 }, { sync_min_us = 1500 },
  { delay_min_us = 1600, sync_min_us = 1500 },
  { delay_min_us = 5000 }, { sync_min_us = 10000 },
}

local MANY = 60 -- the most random decisions worth removing one at a time

--- Returns whether the smallest failing schedule has too many random decisions
--- to shrink it by removing them one at a time.
---@return boolean
function Shrinker:has_many_decisions()
  return count_of(self.best, is_decision) > MANY
end

--- Tries to reproduce the failure with all random decisions (lost messages,
--- delays, …) removed from the schedule. If that does not work, removes only
--- the decisions that are delays.
---@param seeds integer how many other seeds to try for each smaller schedule
function Shrinker:calm_down(seeds)
  for _, is_dropped in ipairs { is_decision, function (row)
    return row[1] == "delay"
  end } do
    for _, calm in ipairs(CALM) do
      local candidate = cut.without(self.best, is_dropped)
      tables.update(candidate.sim_options, calm)
      candidate.sim_options.bits_by_time = 1
      if #candidate.schedule < #self.best.schedule
         and self:try_seeds(candidate, seeds) then
        return
      end
    end
  end
end

-- ---- restricting faults to time windows -----------------------------------

local WINDOW_MIN_US = 100000
local PARTS = { 16, 8, 4, 2 }
local PLACES = 8
local MOST_SEEDS = 2000
-- How many simulator events Shrinker:try_windows may spend on one window
-- length.
Shrinker.WINDOW_EVENTS = 1000000

local function is_shorter(made, best)
  return made.sim_options.duration_us * 4 < best.sim_options.duration_us * 3
    and #made.schedule <= #best.schedule
end

-- Chooses the losses and delays for attempt 'number' of Shrinker:try_windows.
-- Even-numbered attempts get new random ones, if the schedule has fault rates.
-- All other attempts get fixed latencies, because many failures are just as
-- likely when all messages take the same time.
local function set_chance(candidate, number)
  candidate.sim_options.bits_by_time = 1
  candidate.redraw = candidate.fault_rates and number % 2 == 0 or nil
  if not candidate.redraw then
    tables.update(candidate.sim_options,
      CALM[math.floor(number / 2) % #CALM + 1])
  end
end

--- Tries to reproduce the failure with only the actions of one time window.
--- About half of the attempts use the window at the end of the run, which
--- usually contains the cause. Some attempts lower the snapshot threshold, so
--- that the shorter run still writes enough data to trigger a snapshot.
---@param part integer each window covers 1/part of the run's duration
---@param events integer how many simulator events all attempts together may use
---@return boolean has_found
function Shrinker:try_windows(part, events)
  local whole = self.best.sim_options.duration_us
  local length = math.floor(whole / part)
  local ends = self.events + events
  local windows = {}
  for place = 0, PLACES - 1 do
    windows[place] = cut.without(cut.window(self.best,
      math.floor((whole - length) * (PLACES - 1 - place) / (PLACES - 1)),
      length), is_decision)
  end
  for number = 1, MOST_SEEDS do
    local pair = math.floor(number / 2)
    local place = pair % 2 == 0 and 0 or math.floor(pair / 2) % PLACES
    local candidate = cut.copy(windows[place])
    local limits = candidate.sim_options.limits
    if limits and limits.snapshot_bytes and number % 3 == 0 then
      limits.snapshot_bytes = math.ceil(limits.snapshot_bytes / 8)
    end
    set_chance(candidate, number)
    candidate.seed = number
    if self:try(candidate, is_shorter) then
      return true
    elseif self.events >= ends or self:is_spent() then
      return false
    end
  end
  return false
end

--- Narrows the run to a shorter time window that still fails. Repeats the
--- narrowing until no such window is found, or the schedule has at most MANY
--- random decisions.
---@param events integer the budget of simulator events for each window length
function Shrinker:narrow(events)
  local is_narrower
  repeat
    is_narrower = false
    for _, part in ipairs(PARTS) do
      if not is_narrower and not self:is_spent()
         and (self.best.sim_options.duration_us or 0) / part
           >= WINDOW_MIN_US then
        is_narrower = self:try_windows(part, events)
      end
    end
  until not is_narrower or not self:has_many_decisions()
end

-- ---- fault rates ----------------------------------------------------------

-- Tries to switch off each kind of random fault or delay in turn.
function Shrinker:lower_rates()
  for _, name in ipairs(chances.names) do
    local best = self.best
    local calm = chances.calmest(name, best.sim_options)
    local rates = tables.copy(best.fault_rates)
    if calm and (rates[name] or 0) > calm then
      rates[name] = calm
      local candidate = Shrinker.drawn(best)
      candidate.fault_rates = rates
      self:try_seeds(candidate, self:seeds())
    end
  end
end

-- Tries to remove actions, such as crashes and requests, from the schedule.
-- Each attempt chooses message losses and delays anew.
function Shrinker:thin_out()
  self.is_drawing = true
  self:drop_classes(rows.client_of)
  self:drop_classes(rows.action_of)
  self:lower_rates()
  self:drop_chunks(is_action)
  self:lower_rates()
  self.is_drawing = false
end

return Shrinker
