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
-- This file decides when a search ends. No budget affects the choice of steps,
-- so a seed and a count of steps repeat a search. If a restart may lose some of
-- the machine's state, the rounds that first reached a handler or a line
-- finally get the comparisons of compare.lua.

local Commands = require "raft.internal.fuzz.generate.commands"
local Guided = require "raft.internal.fuzz.search.guided"
local Runner = require "raft.internal.fuzz.run.runner"
local core = require "raft.core"
local subject = require "raft.machine.subject"
local warnings = require "raft.internal.member.watcher.warnings"

local search = {}

local SECOND = 1000000
local CLOCK_EVERY = 16 -- steps
local WORK = 9500000 -- the default budget; see run/work.lua
local LINES_WORK = 300000
-- Work does not include the time in C functions, such as string.rep.
local BACKSTOP_US = 40 * SECOND

---@alias raft.fuzz.Limit fun(calls: integer, is_stale: boolean?): string?

---@class raft.fuzz.SearchOptions
---@field machine string a module name or the path of a Lua file
---@field machine_options any?
---@field sandbox boolean
---@field seed integer
---@field search integer? microseconds of CPU time, replacing the default budget
---@field search_steps integer? a count of steps, replacing the default budget
---@field progress fun(text: string)?

---@class raft.fuzz.SearchResult
---@field calls integer how many steps were played
---@field seconds number of CPU time
---@field ended "failure"|"interrupt"|"steps"|"time"|"work"|"stale"
---@field interrupted true?
---@field is_too_large true? the state could not guide the search

---@class raft.fuzz.Searched
---@field runner raft.fuzz.Runner closed; it has the last round and its failure
---@field remark string? why it has left out a large state
---@field succeeded table<string, table<string, integer>> by noun and name
---@field refusals table<string, integer> by their code
---@field invariants integer how many were checked
---@field warnings raft.Warning[] from the comparisons at its end
---@field line_hits raft.coverage.File[] empty after a failure

-- Returns a function that tells why the search must end, if it must.
local function new_limit(runner, start)
  local options, shown, spent = runner.options, 0, 0
  local steps_max = options.search_steps
  local is_default = not steps_max and not options.search
  local time_us = is_default and BACKSTOP_US or options.search
  return function(calls, is_stale)
    if calls % CLOCK_EVERY == 0 or is_default then
      spent = os.clock() - start
      if options.progress and spent >= shown then
        shown = spent + 0.5
        options.progress(("searching for %.0f s: %d calls"):format(spent,
          calls))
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

-- Returns whether a restart may lose some of the machine, because it has no
-- rollback, or makes its own snapshots.
local function may_lose_state(runner)
  local handle = runner:open(1)
  if not handle then
    return false -- the first round reports it
  end
  local keeps_all = handle:status().keeps_all
  handle:close()
  return not keeps_all
end

-- Keeps the rounds in which a handler first succeeded or a counted line first
-- ran, and those with a new feature.
local function keep_new(self, features)
  local runner = self.runner
  for _, note in ipairs(runner.handle and runner.handle:notes() or {}) do
    if note.noun == "timer" then
      self.player:count_successes("timer", note.name, note.count)
      runner:reach(note.key)
    end
  end
  if self.compares and not runner.failure then
    runner:reach_code()
  end
  if runner:take_is_new() then
    table.insert(self.firsts, runner.steps)
  elseif features > self.features then
    table.insert(self.novel, runner.steps)
  end
  self.features = math.max(self.features, features)
end

local function count_lines(self)
  local firsts, novel, searched = self.firsts, self.novel, self.runner
  local runner = Runner.new(searched.path, searched.options,
    { counts_lines = true })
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

-- One copy of a machine cannot show that members would differ. So the rounds
-- that ran a new line get the comparisons and warnings of lint.
local function compare_copies(self)
  local runner = self.runner
  for _, steps in ipairs(self.firsts) do
    if runner.failure or core.sim_interrupted() then
      return
    end
    runner:replay(steps)
    if runner.failure and runner.failure.is_unchecked then
      runner.failure = nil -- see maybe_drop_edges
    end
  end
end

-- Edges make large states on purpose, for which a correct invariant may be too
-- slow. Such a round is judged by its other steps.
local function maybe_drop_edges(self, edges)
  local failure = self.runner.failure
  local others = edges and failure and failure.is_unchecked
    and edges:give_up(self.runner.steps)
  if others then
    self.remark = self.remark or ("the search left out a large state that its"
      .. " edges made, since " .. failure.text)
    self.runner:reset()
    for _, step in ipairs(others) do
      self.runner:play(step)
    end
  end
end

--- Searches until a failure stops it, or the budget is spent.
---@param options raft.fuzz.SearchOptions
---@return raft.fuzz.SearchResult
---@return raft.fuzz.Searched
function search.run(options)
  local start = os.clock()
  local runner = Runner.new(assert(subject.find(options.machine)), options,
    { stops_at_errors = true, drains_ticks = true })
  local compares = may_lose_state(runner)
  runner.mode.counts_lines = compares -- which takes a quarter of the time
  local commands = Commands.new(runner.path, options)
  local guided = Guided.new(runner, commands, new_limit(runner, start))
  local player = guided.player
  local self = { runner = runner, player = player, firsts = {}, novel = {},
    features = 0, compares = compares }
  runner.last_seed = commands.generator:draw()
  repeat
    guided:play_round()
    keep_new(self, guided.features)
    local is_empty = not runner.steps[1]
    maybe_drop_edges(self, guided.edges)
  until runner.failure or player.ended or is_empty
  if compares then
    compare_copies(self)
  end
  local is_failed = runner.failure ~= nil
  commands:close()
  runner:close()
  return { calls = player.calls, seconds = os.clock() - start,
    ended = is_failed and "failure" or player.ended or "stale",
    is_too_large = guided.is_too_large or nil,
    interrupted = core.sim_interrupted() or nil },
    { runner = runner, remark = self.remark, succeeded = player.succeeded,
      refusals = player.refusals, invariants = commands.invariants,
      warnings = warnings.of(runner.notes),
      line_hits = not is_failed and count_lines(self) or {} }
end

return search
