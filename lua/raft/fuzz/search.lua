-- SPDX-License-Identifier: MIT
--
-- search.lua - looks for a sequence of calls after which a machine fails.
--
-- The search is a fuzzer. It runs the machine without a cluster, in rounds:
--
--   1. Restore a rare state from the corpus (search/corpus.lua).
--   2. Draw a call, and take its arguments from that state (search/guide.lua).
--   3. Play the call, and check the invariants (run/runner.lua).
--   4. Describe what it has changed, as features (search/features.lua).
--   5. If a feature is new, add a snapshot of the state to the corpus.
--   6. Repeat steps 2 to 5 a few times (search/guided.lua).
--
-- Say that a bug needs hold, pay and refund for one seat. The first hold makes
-- a row with the status "held". That is a new feature, so later rounds begin
-- there, and pass that seat to pay. The status "paid" is new again, so a round
-- from that state only has to draw refund.
--
-- The option search_calls selects an older search (search/random.lua).
--
-- This file decides when a search ends. No budget affects the choice of steps,
-- so a seed and a count of steps repeat a search.

local Commands = require "raft.fuzz.generate.commands"
local Guided = require "raft.fuzz.search.guided"
local Runner = require "raft.fuzz.run.runner"
local core = require "raft.core"
local coverage = require "raft.coverage"
local failures = require "raft.fuzz.run.failures"
local random = require "raft.fuzz.search.random"
local subject = require "raft.machine.subject"

local search = {}

local SECOND = 1000000
local CLOCK_EVERY = 16 -- steps
local WORK = 8500000 -- the default budget; see run/work.lua
local LINES_WORK = 300000
-- Work does not include the time in C functions, such as string.rep.
local BACKSTOP_US = 40 * SECOND

---@alias raft.fuzz.Limit fun(calls: integer, is_stale: boolean?): string?

--- What random.new and Guided.new return.
---@class raft.fuzz.Search
---@field player raft.fuzz.Player
---@field play_round fun(self: raft.fuzz.Search)
---@field features integer how many it has found
---@field is_too_large boolean? see raft.fuzz.Guide

---@class raft.fuzz.SearchResult
---@field calls integer how many steps were played
---@field seconds number of CPU time
---@field ended "failure"|"interrupt"|"steps"|"time"|"work"|"stale"
---@field interrupted true?
---@field is_too_large true? the state could not guide the search

-- Returns a function that tells why the search must end, if it must.
local function new_limit(runner, start)
  local given, shown, spent = runner.options, 0, 0
  local steps_max = given.search_calls or given.search_steps
  local is_default = not steps_max and not given.search
  local time_us = is_default and BACKSTOP_US or given.search
  return function(calls, is_stale)
    if calls % CLOCK_EVERY == 0 or is_default then
      spent = os.clock() - start
      if given.progress and spent >= shown then
        shown = spent + 0.5
        given.progress(("searching for %.0f s: %d calls"):format(spent, calls))
      end
    end
    if core.sim_interrupted() then
      return "interrupt"
    elseif steps_max and calls >= steps_max then
      return "steps"
    elseif is_default and runner.work >= WORK then
      return "work"
    elseif is_default and is_stale then
      return "stale"
    elseif time_us and spent * SECOND >= time_us then
      return "time"
    end
  end
end

---@param after_round fun(player: raft.fuzz.Player, features: integer)
---@return raft.fuzz.SearchResult
---@return raft.fuzz.Player
local function run(runner, kind, after_round)
  local start = os.clock()
  local commands = Commands.new(runner.path, runner.options)
  local made = kind.new(runner, commands, new_limit(runner, start))
  local player = made.player
  runner.is_searched, runner.last_seed = true, commands.generator:draw()
  repeat
    made:play_round()
    after_round(player, made.features)
  until runner.failure or player.ended or not runner.steps[1]
  commands:close()
  return { calls = player.calls, seconds = os.clock() - start,
    ended = runner.failure and "failure" or player.ended or "stale",
    is_too_large = made.is_too_large or nil,
    interrupted = core.sim_interrupted() or nil }, player
end

--- Searches with the checks of lint, up to the runner's first failure.
---@param runner raft.fuzz.Runner
---@return raft.fuzz.SearchResult
function search.run(runner)
  local kind = runner.options.search_calls and random or Guided
  local known, waiting = coverage.summary(runner.lines), {}
  local due = kind.REPLAY_EVERY
  -- Counting takes a quarter of the time.
  runner.counts_lines = not known or known.ran < known.lines
  runner.stops_at_errors = true
  return (run(runner, kind, function(player)
    if not runner.failure and runner:take_news() then
      table.insert(waiting, runner.steps)
    end
    -- At first most rounds are new, and their replays would stall the search.
    while waiting[1] and not runner.failure and player.ended ~= "interrupt"
      and (player.ended or player.calls >= due) do
      runner:replay(table.remove(waiting, 1))
      due = player.calls + kind.REPLAY_EVERY
    end
  end))
end

---@class raft.fuzz.SearchOptions
---@field machine string a module name or the path of a Lua file
---@field machine_options any?
---@field sandbox boolean
---@field seed integer
---@field search integer? microseconds of CPU time, replacing the default budget
---@field search_steps integer? a count of steps, replacing the default budget
---@field strict boolean? any failure ends it, and not only a broken invariant
---@field progress fun(text: string)?

---@class raft.fuzz.SearchReport: raft.fuzz.SearchResult
---@field runner raft.fuzz.Runner closed; it has the failure and its steps
---@field handlers raft.fuzz.Handlers
---@field remarks raft.fuzz.Failure[] the other failures, with their 'calls'
---@field succeeded table<string, table<string, true>> by noun and name
---@field line_hits raft.coverage.File[] of the sequences that showed most

-- Counting lines would slow every call. So only the rounds in which a handler
-- first succeeded are counted, and then the latest that showed a new feature.
local function lines_of(searched, firsts, novel)
  local runner = Runner.new(searched.path, searched.options)
  while (firsts[1] or novel[1]) and runner.work < LINES_WORK do
    runner:reset()
    for _, step in ipairs(table.remove(firsts) or table.remove(novel)) do
      if runner.work < LINES_WORK then
        runner:play(step)
      end
    end
  end
  runner:close()
  return runner.lines
end

--- Searches without the costly checks of lint, for luaraft sim.
---@param given raft.fuzz.SearchOptions
---@return raft.fuzz.SearchReport
function search.machine(given)
  local runner = Runner.new(assert(subject.find(given.machine)), given)
  local remarks, is_known, firsts, novel, most = {}, {}, {}, {}, 0
  runner.counts_lines, runner.stops_at_errors = false, given.strict
  local report, player = run(runner, Guided, function(player, features)
    for _, note in ipairs(runner.handle and runner.handle:notes() or {}) do
      if note.noun == "timer" then
        player.succeeded.timer[note.name] = true
        runner:reach(note.key)
      end
    end
    if runner.is_new or features > most then
      table.insert(runner.is_new and firsts or novel, runner.steps)
      runner.is_new, most = false, math.max(most, features)
    end
    local failure = runner.failure
    if given.strict or failure and failure.kind == "invariant" then
      return
    end
    local found = runner.handle and failures.of(runner.handle, true)
    for _, one in ipairs(found and found[1] and found or { failure }) do
      if not is_known[one.key] then
        remarks[#remarks + 1], is_known[one.key] = one, true
        one.calls = player.calls
      end
    end
    runner.failure = nil
  end)
  ---@cast report raft.fuzz.SearchReport
  runner:close()
  report.line_hits = runner.failure and {} or lines_of(runner, firsts, novel)
  report.runner, report.handlers = runner, player.commands.handlers
  report.remarks, report.succeeded = remarks, player.succeeded
  return report
end

return search
