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
-- the duration, with fresh random decisions.

local chances = require "raft.internal.harness.schedule.chances"
local chunks = require "raft.internal.support.chunks"
local cut = require "raft.internal.harness.shrink.cut"
local members = require "raft.internal.harness.shrink.members"
local random = require "raft.internal.support.random"
local rows = require "raft.internal.harness.shrink.rows"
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

local function has_fewer_rows(candidate, best)
  return #candidate.schedule < #best.schedule
end

local function has_fewer_actions(candidate, best)
  return count_of(candidate, is_action) < count_of(best, is_action)
end

--- Removes the rows selected by 'is_dropped' from the smallest failing schedule
--- so far, and keeps the result if it still fails.
---@param is_dropped fun(row: table): boolean
---@return boolean is_kept
function Shrinker:try_without(is_dropped)
  local candidate = cut.without(self.best, is_dropped)
  if self.is_drawing then
    return self:try_seeds(cut.redrawn(candidate), self:seeds(),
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

-- ---- without random decisions -----------------------------------------------

-- In a run with thousands of random decisions (lost messages, delays), removing
-- one of them changes everything that follows. So the next steps discard the
-- recorded decisions and replay only the actions, either without random faults
-- and delays or with newly generated ones. To keep such runs similar to each
-- other, the steps set the simulator option bits_by_time. It derives the
-- members' random numbers from the simulated time, so that they do not depend
-- on how many numbers were generated before.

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
local WINDOW_EVENTS = 1000000

local function is_shorter(candidate, best)
  return candidate.sim_options.duration_us * 4
      < best.sim_options.duration_us * 3
    and #candidate.schedule <= #best.schedule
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
      local candidate = cut.redrawn(best)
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

-- ---- random subsets of the actions ------------------------------------------

-- Most failures need only a few actions, but these must be timed right, for
-- example a membership change just before a leader's first commit. Removing a
-- row from a long run changes the timing of everything after it, so hardly any
-- row can be removed alone. Instead, each attempt here keeps a random subset of
-- the actions, gives them new times, and uses a new seed. Most attempts do not
-- reproduce the failure, but a short attempt takes less than a millisecond. An
-- attempt that does reproduce it is much smaller than the original run.

-- Groups the indexes of schedule rows by their action, such as "crash".
local function by_kind(list)
  local kinds, order = {}, {}
  for at, row in ipairs(list) do
    local name = row[1] == "invoke" and "invoke " .. row[3] or row[1]
    if not kinds[name] then
      kinds[name] = {}
      order[#order + 1] = kinds[name]
    end
    table.insert(kinds[name], at)
  end
  return order
end

local FEW = 6
-- Some functions below keep a random fraction of the schedule's rows (1/2, 1/4,
-- …). That fraction is at least 1 / 2^DEPTH.
local DEPTH = 5

-- Ways to choose the schedule rows to keep. Each takes the rows and a random
-- number generator, and returns a set of row numbers.
local KEEP = {
  -- Keeps a few rows. Each kind of action is equally likely, because otherwise
  -- client requests would dominate, and most failures do not need them.
  function (list, drawn)
    local kinds, kept = by_kind(list), {}
    for _ = 1, drawn:number(FEW) do
      local kind = kinds[drawn:number(#kinds)]
      kept[kind[drawn:number(#kind)]] = true
    end
    return kept
  end,
  -- Keeps some rows of each kind of action, but drops up to about half of the
  -- kinds entirely.
  function (list, drawn)
    local kept, lost = {}, drawn:number(50)
    for _, kind in ipairs(by_kind(list)) do
      if drawn:number(100) > lost then
        local one_in = 2 ^ drawn:number(DEPTH) / 2
        for _, at in ipairs(kind) do
          kept[at] = drawn:number(one_in) == 1 or nil
        end
      end
    end
    return kept
  end,
  -- Keeps a contiguous range of rows. Half of the time this is the end of the
  -- run, which usually contains the cause.
  function (list, drawn)
    local kept, length = {}, math.ceil(#list / 2 ^ drawn:number(DEPTH))
    local last = drawn:number(2) == 1 and #list
      or length + drawn:number(#list - length + 1) - 1
    for at = last - length + 1, last do
      kept[at] = true
    end
    return kept
  end,
}

-- Redirects an admin request to whichever member leads in the new run, since
-- that may not be the leader of the recorded run.
local function to_leader(row)
  if row[1] == "set_members" or row[1] == "transfer"
     or row[1] == "set_self" then
    row[2] = 0
  end
  return row
end

local FIRST_US = 1000000 -- latest time of the first action
local HALVINGS = 8

-- Copies the rows whose numbers are in the set 'kept', and shortens each pause
-- between them by halving it a random number of times, possibly zero. Returns
-- the copies and the time of the last one.
local function hurry(list, kept, drawn)
  local copies, time, before = {}, 0, nil
  local halvings = drawn:number(HALVINGS)
  for at, row in ipairs(list) do
    if kept[at] then
      local pause = before and row.at - before or math.min(row.at, FIRST_US)
      time = math.floor(time + pause / 2 ^ (drawn:number(halvings) - 1))
      before = row.at
      local copy = to_leader(tables.copy(row))
      copy.at, copy.after = time, nil
      copies[#copies + 1] = copy
    end
  end
  return copies, time
end

-- Values to try for the minimum latency of a message or a disk sync.
local SLOWEST_US = { 0, 2000, 10000 }

local function draw(actions, number, is_calm)
  local drawn, candidate = random.new(number), cut.copy(actions)
  local options = candidate.sim_options
  local keep = KEEP[drawn:number(#KEEP)]
  local last
  candidate.schedule, last = hurry(actions.schedule,
    keep(actions.schedule, drawn), drawn)
  candidate.seed, options.duration_us, options.clients = number, last + 1000, 0
  options.bits_by_time = 1
  candidate.redraw = not is_calm and drawn:number(2) == 1 or nil
  if not candidate.redraw then
    options.delay_min_us = SLOWEST_US[drawn:number(#SLOWEST_US)]
    options.sync_min_us = SLOWEST_US[drawn:number(#SLOWEST_US)]
  end
  return candidate
end

local function has_fewer_of_both(candidate, best)
  return #candidate.schedule < #best.schedule
    and count_of(candidate, is_action) < count_of(best, is_action)
end

-- The search gives up when it has spent a budget of simulator events without
-- finding a smaller failing schedule. The budget is RUNS times the events of
-- the smallest failing schedule so far, but at most EVENTS.
local EVENTS, RUNS = 2000000, 400

--- Tries random subsets of the schedule's actions until at most FEW actions are
--- left, or the budget is spent without finding a smaller failing schedule.
---@return boolean has_found
function Shrinker:pick_some()
  local number, ends = 0, 0
  local first, best, actions, is_calm = self.best, nil, nil, nil
  repeat
    if best ~= self.best then
      best = self.best
      ends = self.events + math.min(EVENTS, RUNS * (self.cost + 1))
      actions = cut.without(best, is_decision)
      is_calm = not best.fault_rates or #actions.schedule == #best.schedule
    end
    ---@cast actions Schedule
    if #actions.schedule <= FEW then
      break
    end
    number = number + 1
    self:try(draw(actions, number, is_calm), has_fewer_of_both)
  until self.events >= ends or self:is_spent()
  return self.best ~= first
end

-- ---- the order of the steps -------------------------------------------------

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
      self:narrow(WINDOW_EVENTS)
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
    self:narrow(WINDOW_EVENTS / 4)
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
---@param options ShrinkOptions?
---@return Schedule? smallest nil: the schedule does not fail
---@return table|string info the 'name' of the failure, the number of 'runs'
--- tried, and the schedule's length at the start ('before') and at the end
--- ('rows'). After nil, it is a message.
function shrink.run(schedule, run, options)
  schedule = saved.guard(saved.convert(schedule))
  local self = setmetatable({ run = run, runs = 1, best = schedule,
                              budget = options and options.runs or 20000,
                              events_budget = options and options.events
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
