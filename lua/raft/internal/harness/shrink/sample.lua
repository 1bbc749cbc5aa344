-- SPDX-License-Identifier: MIT
--
-- sample.lua - a shrinking step for long runs, which tries random subsets of
-- the actions with new timings.
--
-- Most failures need only a few actions, but these must be timed right, for
-- example a membership change just before a leader's first commit. Removing a
-- row from a long run changes the timing of everything after it, so hardly any
-- row can be removed alone. Instead, each attempt here keeps a random subset of
-- the actions, gives them new times, and uses a new seed. Most attempts do not
-- reproduce the failure, but a short attempt takes less than a millisecond. An
-- attempt that does reproduce it is much smaller than the original run.

local cut = require "raft.internal.harness.shrink.cut"
local random = require "raft.internal.support.random"
local rows = require "raft.internal.harness.shrink.rows"
local tables = require "raft.internal.support.tables"

---@class Shrinker
local Shrinker = {}

-- ---- choosing the rows to keep ---------------------------------------------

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
-- …). That fraction is at least 1 / 2^PARTS.
local PARTS = 5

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
        local one_in = 2 ^ drawn:number(PARTS) / 2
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
    local kept, length = {}, math.ceil(#list / 2 ^ drawn:number(PARTS))
    local last = drawn:number(2) == 1 and #list
      or length + drawn:number(#list - length + 1) - 1
    for at = last - length + 1, last do
      kept[at] = true
    end
    return kept
  end,
}

-- ---- adjusting the chosen rows ---------------------------------------------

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
  local made, time, before = {}, 0, nil
  local halvings = drawn:number(HALVINGS)
  for at, row in ipairs(list) do
    if kept[at] then
      local pause = before and row.at - before or math.min(row.at, FIRST_US)
      time = math.floor(time + pause / 2 ^ (drawn:number(halvings) - 1))
      before = row.at
      local copy = to_leader(tables.copy(row))
      copy.at, copy.after = time, nil
      made[#made + 1] = copy
    end
  end
  return made, time
end

-- ---- trying the sampled schedules ------------------------------------------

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

local function is_smaller(made, best)
  return #made.schedule < #best.schedule
    and rows.count_of(made, rows.is_action)
      < rows.count_of(best, rows.is_action)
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
      actions = cut.without(best, rows.is_decision)
      is_calm = not best.fault_rates or #actions.schedule == #best.schedule
    end
    ---@cast actions Schedule
    if #actions.schedule <= FEW then
      break
    end
    number = number + 1
    self:try(draw(actions, number, is_calm), is_smaller)
  until self.events >= ends or self:is_spent()
  return self.best ~= first
end

return Shrinker
