-- SPDX-License-Identifier: MIT
--
-- shorten.lua - searches for a smaller failing run with the workload running:
-- without the nemesis, with fewer clients, or for a shorter time.
--
-- Each such change alters all that the clients do afterwards. So a candidate
-- that passes is tried again with other seeds.

local cut = require "raft.internal.harness.shrink.cut"
local rows = require "raft.internal.harness.shrink.rows"
local tables = require "raft.internal.support.tables"

local shorten = {}

local SEEDS = 40 -- for one candidate, at most
local CANDIDATE_SHARE = 1 / 10 -- of the budget
local SHORTEST_US = 20000

-- Runs a candidate with the recorded random decisions, and then with other
-- seeds. Those runs drop the recorded decisions: with an odd seed no message is
-- lost or delayed, and an even seed draws new losses and delays.
local function try(search, changes)
  local candidate = tables.copy(search.best, changes)
  local ends = math.min(search.events + search.budget * CANDIDATE_SHARE,
    search.budget)
  for seed = 0, SEEDS do
    if search.events >= ends then
      return false
    end
    local attempt = candidate
    if seed > 0 then
      attempt = cut.without(candidate, rows.is_decision)
      if seed % 2 == 0 then
        attempt = cut.redrawn(attempt)
      end
      attempt.seed = seed
    end
    local name, made, events = search.run(attempt)
    search.runs, search.events = search.runs + 1, search.events + events
    if name then
      -- The recording of a replay has no fault rates of its own.
      made.fault_rates = candidate.fault_rates
      search.best = made
      return true
    end
  end
  return false
end

--- Shortens a failing run of a workload.
---@param options table the options of the scenario
---@param first Schedule with 'live'
---@param run fun(schedule: Schedule): string?, Schedule?, integer as for
--- shrink.run
---@param budget integer simulator events
---@return Schedule best
---@return integer runs
function shorten.run(options, first, run, budget)
  local search = { best = first, run = run, runs = 0, events = 0,
                   budget = budget }
  if options.nemesis then
    try(search, { faults = false })
  end
  local clients = options.workload and options.concurrency or 0
  for count = 1, math.min(clients - 1, 3) do
    if try(search, { concurrency = count }) then
      break
    end
  end
  local us = options.duration / 2
  while us >= SHORTEST_US
        and try(search, { duration = ("%.0fms"):format(us / 1000) }) do
    us = us / 2
  end
  return search.best, search.runs
end

return shorten
