-- SPDX-License-Identifier: MIT
--
-- search.lua - looks for a sequence of calls after which a machine fails.
--
-- This file decides when a search ends, and search/rounds.lua chooses its
-- steps. No budget affects that choice, so a seed and a count of steps repeat
-- a search.

local Commands = require "raft.fuzz.generate.commands"
local Runner = require "raft.fuzz.run.runner"
local core = require "raft.core"
local coverage = require "raft.coverage"
local failures = require "raft.fuzz.run.failures"
local rounds = require "raft.fuzz.search.guided"
local subject = require "raft.machine.subject"

local search = {}

local SECOND = 1000000
local CLOCK_EVERY = 16 -- steps
local WORK = 8500000 -- the default budget; see run/work.lua
local LINES_WORK = 300000
-- Work does not include the time in C functions, such as string.rep.
local BACKSTOP_US = 40 * SECOND
local REPLAY_EVERY = 500 -- steps, which take about as long as a thorough replay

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

---@param after_round fun(state: raft.fuzz.Rounds)
---@return raft.fuzz.SearchResult
---@return raft.fuzz.Rounds
local function run(runner, after_round)
  local start = os.clock()
  local commands = Commands.new(runner.path, runner.options)
  local state = rounds.new(runner, commands, new_limit(runner, start))
  runner.is_searched, runner.last_seed = true, commands.generator:draw()
  repeat
    rounds.play(state)
    after_round(state)
  until runner.failure or state.ended or not runner.steps[1]
  commands:close()
  return { calls = state.calls, seconds = os.clock() - start,
    ended = runner.failure and "failure" or state.ended or "stale",
    is_too_large = state.guide.is_too_large or nil,
    interrupted = core.sim_interrupted() or nil }, state
end

--- Searches with the checks of lint, up to the runner's first failure.
---@param runner raft.fuzz.Runner
---@return raft.fuzz.SearchResult
function search.run(runner)
  local known, waiting, due = coverage.summary(runner.lines), {}, REPLAY_EVERY
  -- Counting takes a quarter of the time.
  runner.counts_lines = not known or known.ran < known.lines
  runner.stops_at_errors = true
  return (run(runner, function(state)
    if not runner.failure and runner:take_news() then
      table.insert(waiting, runner.steps)
    end
    -- At first most rounds are new, and their replays would stall the search.
    while waiting[1] and not runner.failure and state.ended ~= "interrupt"
      and (state.ended or state.calls >= due or runner.options.search_calls) do
      runner:replay(table.remove(waiting, 1))
      due = state.calls + REPLAY_EVERY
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
-- first succeeded are counted, and then the latest that showed a new sign.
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
  local remarks, is_known, firsts, novel, news = {}, {}, {}, {}, 0
  runner.counts_lines, runner.stops_at_errors = false, given.strict
  local report, state = run(runner, function(state)
    for _, note in ipairs(runner.handle and runner.handle:notes() or {}) do
      if note.noun == "timer" then
        state.succeeded.timer[note.name] = true
        runner:reach(note.key)
      end
    end
    if runner.is_new or state.guide.news > news then
      table.insert(runner.is_new and firsts or novel, runner.steps)
      runner.is_new, news = false, math.max(news, state.guide.news)
    end
    local failure = runner.failure
    if given.strict or failure and failure.kind == "invariant" then
      return
    end
    local found = runner.handle and failures.of(runner.handle, true)
    for _, one in ipairs(found and found[1] and found or { failure }) do
      if not is_known[one.key] then
        remarks[#remarks + 1], is_known[one.key] = one, true
        one.calls = state.calls
      end
    end
    runner.failure = nil
  end)
  ---@cast report raft.fuzz.SearchReport
  runner:close()
  report.line_hits = runner.failure and {} or lines_of(runner, firsts, novel)
  report.runner, report.handlers = runner, state.commands.handlers
  report.remarks, report.succeeded = remarks, state.succeeded
  return report
end

return search
