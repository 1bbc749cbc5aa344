-- SPDX-License-Identifier: MIT
--
-- shrink.lua - minimizes a failing schedule, so that the cause of the failure
-- is easy to see.
--
-- The shrinker repeats the run with fewer rows, members, clients and options.
-- It keeps such a candidate schedule if the run fails the same check as the
-- original. Its budget counts runs and simulator events rather than time, and
-- its random choices use fixed seeds, so the same schedule always gives the
-- same result.
--
-- A recorded random decision refers to the Nth message of some kind, so
-- removing one decision changes which messages the later decisions hit. If a
-- run has many decisions, the shrinker therefore first reduces the actions and
-- the duration, with fresh random decisions (shrink/sample.lua,
-- shrink/chance.lua).

local chance = require "raft.internal.harness.shrink.chance"
local chunks = require "raft.internal.support.chunks"
local cut = require "raft.internal.harness.shrink.cut"
local members = require "raft.internal.harness.shrink.members"
local rows = require "raft.internal.harness.shrink.rows"
local sample = require "raft.internal.harness.shrink.sample"
local saved = require "raft.internal.harness.schedule.saved"
local tables = require "raft.internal.support.tables"

local count_of, is_action, is_decision = rows.count_of, rows.is_action,
  rows.is_decision

---@class raft.shrink
local shrink = {}

---@class Shrinker
---@field run fun(schedule: Schedule): string?, Schedule?, integer?
---@field best Schedule the smallest schedule that fails
---@field name string the name of the failure
---@field runs integer
---@field events integer
---@field cost integer number of simulator events in a run of 'best'
---@field budget integer maximum number of runs
---@field events_budget integer maximum number of events in all runs together
local Shrinker = {}
Shrinker.__index = Shrinker

for _, methods in ipairs { chance, sample } do
  tables.update(Shrinker, methods)
end

-- Extends the duration of a candidate schedule, because the failure may come
-- later once actions have been removed. A schedule that ends with a fault-free
-- recovery phase (settle_us is not 0) is returned unchanged.
local function with_more_time(candidate)
  local options = candidate.sim_options
  if options.settle_us == 0 and options.duration_us then
    local extra_us = math.floor(options.duration_us / 4) + 300000
    candidate = cut.copy(candidate)
    candidate.sim_options.duration_us = options.duration_us + extra_us
  end
  return candidate
end

--- Returns whether the shrinker has used up its budget of runs or of simulator
--- events.
---@return boolean
function Shrinker:is_spent()
  return self.runs >= self.budget or self.events >= self.events_budget
end

--- Runs a candidate schedule. If it fails the same check as the original, the
--- recording of that run becomes self.best. The recording omits rows that had
--- no effect and includes any new random decisions.
---@param candidate Schedule
---@param is_smaller (fun(made: Schedule, best: Schedule): boolean)? a further
---  condition for keeping it
---@return boolean is_kept
function Shrinker:try(candidate, is_smaller)
  if self:is_spent() then
    return false
  end
  self.runs = self.runs + 1
  local tried = saved.guard(with_more_time(candidate))
  local name, recorded, events = self.run(tried)
  self.events = self.events + (events or 0)
  if name ~= self.name
     or is_smaller and not is_smaller(recorded or candidate, self.best) then
    return false
  end
  self.best = recorded or candidate
  self.best.fault_rates = candidate.fault_rates
  self.cost = events or 0
  return true
end

local EVENTS_PER_CANDIDATE = 20000

--- Returns how many seeds to try for a candidate schedule. Shorter runs get
--- more seeds.
---@return integer
function Shrinker:seeds()
  return math.max(4, math.min(40, math.floor(EVENTS_PER_CANDIDATE
    / (self.cost + 1))))
end

--- Runs a candidate schedule with several seeds, until one reproduces the
--- failure. The seed determines the members' random numbers and, if
--- candidate.redraw is set, the simulator's random decisions.
---@param candidate Schedule
---@param seeds integer
---@param is_smaller function? see Shrinker:try
---@return boolean is_kept
function Shrinker:try_seeds(candidate, seeds, is_smaller)
  if self:try(candidate, is_smaller) then
    return true
  end
  for seed = 1, seeds do
    local other = tables.copy(candidate, { seed = seed })
    if seed ~= candidate.seed and self:try(other, is_smaller) then
      return true
    end
  end
  return false
end

-- ---- removing rows from the schedule --------------------------------------

local function has_fewer_rows(made, best)
  return #made.schedule < #best.schedule
end

local function has_fewer_actions(made, best)
  return count_of(made, is_action) < count_of(best, is_action)
end

--- Removes the rows selected by 'is_dropped' from the smallest failing schedule
--- so far, and keeps the result if it still fails.
---@param is_dropped fun(row: table): boolean
---@return boolean is_kept
function Shrinker:try_without(is_dropped)
  local candidate = cut.without(self.best, is_dropped)
  if self.is_drawing then
    return self:try_seeds(chance.drawn(candidate), self:seeds(),
      has_fewer_actions)
  end
  return self:try(candidate, has_fewer_rows)
end

--- Groups the rows of the schedule into classes, such as all crashes, and tries
--- to remove each class as a whole.
---@param key_of fun(row: table): any returns the class of a row, or false for a
--- row that must stay
function Shrinker:drop_classes(key_of)
  local seen, keys = {}, {}
  for _, row in ipairs(self.best.schedule) do
    local key = key_of(row)
    if key and not seen[key] then
      seen[key] = true
      keys[#keys + 1] = key
    end
  end
  for _, key in ipairs(keys) do
    if self:is_spent() then
      return
    end
    self:try_without(function (row)
      return key_of(row) == key
    end)
  end
end

--- Tries to remove the schedule rows for which is_meant(row) is true, in
--- chunks, from halves down to single rows.
---@param is_meant fun(row: table): boolean
function Shrinker:drop_chunks(is_meant)
  chunks.halve(chunks.forward, function ()
    return self:is_spent() and 0 or count_of(self.best, is_meant)
  end, function (first, last)
    return self:try_without(rows.nth_of(is_meant, first, last))
  end)
end

-- ---- steps ----------------------------------------------------------------

function Shrinker:try_each(candidates)
  for _, make in ipairs(candidates(self.best)) do
    if self:is_spent() then
      return
    end
    local candidate = make(self.best)
    if candidate then
      self:try(candidate)
    end
  end
end

local function size_of(schedule)
  return #schedule.schedule * 1000 + schedule.members * 10
    + members.clients(schedule)
end

function Shrinker:round()
  self:try_each(cut.sooner_snapshots)
  self:drop_classes(rows.action_of)
  self:drop_chunks(is_action)
  self:drop_chunks(is_decision)
  self:try_each(members.fewer_members)
  self:try_each(members.fewer_clients)
end

function Shrinker:rounds()
  local size
  repeat
    size = size_of(self.best)
    self:round()
  until size_of(self.best) >= size or self:is_spent()
end

function Shrinker:polish()
  self:try_each(cut.plainer_options)
  for _ = 1, 3 do
    self:try_each(cut.shorter_times)
  end
  self:try_each(cut.smaller_values)
end

-- If the shrunk schedule still has more rows than this, the shrinker tries to
-- cut it down to a shorter time window and then shrinks it again.
local LONG = 25

-- Shrinking begins with Shrinker:calm_down, which tries the schedule without
-- its random decisions, under up to three other seeds. It tries fewer seeds if
-- these runs would together take more than CALM_EVENTS simulator events.
local CALM_EVENTS = 50000

function Shrinker:all()
  self:calm_down(math.min(3, math.floor(CALM_EVENTS / (self.cost + 1))))
  if self:has_many_decisions() then
    if not self:pick_some() then
      self:narrow(chance.WINDOW_EVENTS)
      self:pick_some()
    end
    self:calm_down(3)
  end
  if self.best.fault_rates and self:has_many_decisions() then
    self:thin_out()
    self:calm_down(8)
  end
  self:drop_classes(rows.kind_of)
  self:drop_classes(rows.kind_and_subject)
  self:rounds()
  if #self.best.schedule > LONG then
    self:narrow(chance.WINDOW_EVENTS / 4)
    self:rounds()
  end
  self:polish()
  self:round()
end

-- Keeps the members, the options and the actions.
function Shrinker:only_decisions()
  if self:try_seeds(cut.without(self.best, is_decision), 3) then
    return
  end
  if self.best.fault_rates and self:has_many_decisions() then
    self:lower_rates()
  end
  self:drop_classes(rows.kind_of)
  self:drop_classes(rows.kind_and_subject)
  local size
  repeat
    size = #self.best.schedule
    self:drop_chunks(is_decision)
  until #self.best.schedule >= size
  self:try_each(cut.smaller_values)
end

---@class ShrinkOptions
---@field runs integer? the most runs; default: 20000
---@field events integer? the most simulator events in all runs together;
--- default: 8000000

--- Searches for a smaller schedule that causes a failure of the same name. A
--- schedule with 'live' loses only random decisions, since the scenario's code
--- may rely on its members and options.
---@param schedule Schedule a schedule that fails
---@param run fun(schedule: Schedule): string?, Schedule?, integer? runs a
--- schedule, and returns the name of the failure, or nil. If possible, it also
--- returns the schedule as recorded in that run, and its number of events.
---@param given ShrinkOptions?
---@return Schedule? smallest nil: the schedule does not fail
---@return table|string info the 'name' of the failure, the number of 'runs'
--- tried, and the schedule's length at the start ('before') and at the end
--- ('rows'). After nil, it is a message.
function shrink.run(schedule, run, given)
  schedule = saved.guard(saved.convert(schedule))
  local self = setmetatable({ run = run, runs = 1, best = schedule,
                              budget = given and given.runs or 20000,
                              events_budget = given and given.events
                                or 8000000 },
    Shrinker)
  local before = #schedule.schedule
  local name, recorded, events = run(schedule)
  if not name then
    return nil, "expected a schedule that fails, got one that passes"
  end
  self.name, self.best, self.events = name, recorded or schedule, events or 0
  self.cost = self.events
  self.best.fault_rates = schedule.fault_rates
  if schedule.live then
    self:only_decisions()
  else
    self:all()
  end
  return saved.guard(self.best), { name = name, runs = self.runs,
    before = before, rows = #self.best.schedule }
end

return shrink
