-- SPDX-License-Identifier: MIT
--
-- shorten.lua - searches for fewer faults and a shorter workload that still
-- fail on real processes.
--
-- Unlike the simulator's shrinker, this one cannot trust a run that passes, and
-- each run takes seconds. So it tries each candidate more than once, within a
-- budget of runs. The runs that have led to the result would overstate how
-- often it fails, so fresh ones measure that.

local calls_of = require("raft.internal.harness.nemesis.schedule").calls_of
local chunks = require "raft.internal.support.chunks"
local quantity = require "raft.internal.support.quantity"
local tables = require "raft.internal.support.tables"
local time_text = require("raft.internal.harness.schedule.source").time_text

local shorten = {}

local TRIES = 2 -- of a candidate, if the whole schedule fails at once
local MEASURE_SHARE = 1 / 4 -- of the budget
local MARGIN_US = 1000 * 1000 -- workload before and after the faults

-- ---- candidates ------------------------------------------------------------

local function without(plan, first, last)
  local faults = {}
  for i, fault in ipairs(plan.faults) do
    faults[#faults + 1] = (i < first or i > last) and fault or nil
  end
  return tables.copy(plan, { faults = faults })
end

-- Returns the times of the first and the last call.
local function span_of(plan)
  local first, last = math.huge, 0
  for _, fault in ipairs(plan.faults) do
    for _, call in ipairs(calls_of(fault)) do
      local us = assert(quantity.duration(call.at))
      first, last = math.min(first, us), math.max(last, us)
    end
  end
  return math.min(first, last), last
end

local function moved(call, by)
  return tables.copy(call, { at = time_text(quantity.duration(call.at) - by) })
end

local function earlier(plan, by)
  local faults = {}
  for i, fault in ipairs(plan.faults) do
    faults[i] = fault.at and moved(fault, by) or tables.copy(fault)
    for k, call in ipairs(fault.at and {} or fault) do
      faults[i][k] = moved(call, by)
    end
  end
  return tables.copy(plan,
    { faults = faults, duration_us = plan.duration_us - by })
end

-- ---- the search ------------------------------------------------------------

-- Runs a candidate until it fails, and keeps it if it does. Returns how many
-- runs that took.
local function try(search, candidate, tries)
  for count = 1, math.min(tries or search.tries, search.left) do
    search.left = search.left - 1
    if search.fails(candidate) then
      search.best = candidate
      search.on_better(candidate)
      return count
    end
  end
end

-- Later faults go first, since they may follow the failure.
local function drop_faults(search)
  local function count() return #search.best.faults end
  if count() == 0 or try(search, without(search.best, 1, count()), 1) then
    return
  end
  chunks.halve(chunks.backward, count, function(first, last)
    local candidate = without(search.best, first, last)
    return candidate.faults[1] and try(search, candidate)
  end)
end

local function drop_time(search)
  local first, last = span_of(search.best)
  if search.best.duration_us >= last + 2 * MARGIN_US then
    try(search, tables.copy(search.best, { duration_us = last + MARGIN_US }))
  end
  if first >= 2 * MARGIN_US then
    try(search, earlier(search.best, first - MARGIN_US))
  end
end

---@class Shortened
---@field best FaultSchedule the original, if nothing shorter has failed
---@field runs integer all runs
---@field measured integer how many runs have measured the rate of 'best'
---@field failed integer how many of those have failed

--- Shortens a schedule that has failed.
---@param plan FaultSchedule
---@param options { runs: integer, fails: (fun(plan: FaultSchedule): boolean),
--- on_better: fun(plan: FaultSchedule) } 'runs' is the budget. fails(plan) runs
--- a schedule once, and returns whether it fails like the original.
---@return Shortened
function shorten.run(plan, options)
  local measured = math.ceil(options.runs * MEASURE_SHARE)
  local search = { best = plan, left = options.runs - measured,
    fails = options.fails, on_better = options.on_better }
  local count = try(search, plan, search.left)
  if not count then
    measured = options.runs
  else
    search.tries = TRIES * count
    local reserved = plan.duration_us < 2 * MARGIN_US and 0
      or math.min(TRIES, search.left) -- for drop_time
    search.left = search.left - reserved
    drop_faults(search)
    search.left = search.left + reserved
    drop_time(search)
  end
  local failed = 0
  for _ = 1, math.ceil(options.runs * MEASURE_SHARE) do
    failed = failed + (options.fails(search.best) and 1 or 0)
  end
  return { best = search.best, runs = options.runs - search.left,
           measured = measured, failed = failed }
end

return shorten
