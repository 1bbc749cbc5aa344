-- SPDX-License-Identifier: MIT
--
-- runner.lua - plays steps on a bare machine, and runs every check.
-- A strategy (lint/strategies.lua, search.lua) only chooses the steps.
--
-- Each entry gets the index, time and random number that raft.unit would give
-- it, and ticks come as they do there (core/replica/requests/ticks.c). So most
-- failures can be saved as a spec that uses raft.unit (save/spec.lua).
--
-- Failures and lost wakes are looked for after each entry. A thorough sequence
-- runs on a newly loaded machine, and also collects all warnings. Lint's
-- sequences are thorough, and the rounds of the search are not. Runner:finish
-- compares the log on other instances (compare.lua). That is slow, so unless
-- the caller insists, it does so only if the sequence has reached something
-- new.

local Reads = require "raft.internal.fuzz.compare.reads"
local bare = require "raft.machine.bare"
local compare = require "raft.internal.fuzz.compare"
local coverage = require "raft.coverage"
local explain = require "raft.internal.fuzz.compare.explain"
local failures = require "raft.internal.fuzz.run.failures"
local random = require "raft.internal.support.random"
local restore = require "raft.internal.fuzz.compare.restore"
local warnings = require "raft.internal.member.watcher.warnings"
local work = require "raft.internal.fuzz.run.work"

---@class raft.fuzz.Step
---@field verb "propose"|"query"|"advance"|"probe" a method of raft.unit. A
--- probe is a query that only compares a restored machine with its original.
---@field value any the command, the query, or microseconds
---@field caller string?
---@field seed integer as for unit:seed
---@field from_entry boolean? an advance counts from the last entry's time.
--- That is ahead of the clock, so in raft.unit a timer may run a little early.
---@field is_generated boolean? the machine's generator has made the value
---@field bits string? the random bits from which it did
---@field is_ok boolean? in a search: the command has succeeded
---@field answer any of that command
---@field edge number? in a search: the number or count that made it an edge

---@class raft.fuzz.Mode
---@field counts_lines boolean? for coverage
---@field stops_at_errors boolean? a Lua error is a failure, and no warning
---@field drains_ticks boolean? all ticks that are due run before the next step,
--- as in raft.unit. Otherwise steps come between the ticks of a long job.

---@class raft.fuzz.Runner
---@field mode raft.fuzz.Mode
---@field path string from subject.find
---@field options raft.lint.Options|raft.fuzz.SearchOptions
---@field lines raft.coverage.File[] the hits of the closed instances
---@field notes table[] of the closed instances
---@field reached table<any, true> lines, and what strategies add
---@field is_new boolean? this sequence has added to 'reached'
---@field has_succeeded boolean? any command of any sequence
---@field has_memory boolean? its generator keeps variables, see
--- generate/memory.lua
---@field has_ticks boolean?
---@field has_signals boolean? its queries may wait; nil: not looked up yet
---@field is_busy boolean? it has wanted more ticks at once than it got
---@field was_busy boolean? in any sequence
---@field has_snapshots boolean? nil: not tried yet
---@field is_stateless boolean? there is neither digest() nor snapshot()
---@field logs table<string, table[]> the first log with a note, by its key
---@field last_seed integer of the latest new step
---@field is_thorough boolean?
---@field steps raft.fuzz.Step[] of this sequence
---@field log table[] its entries
---@field results table[] of those entries
---@field reads raft.fuzz.Reads
---@field handle raft.core.Machine
---@field image string[]? a snapshot of the new machine
---@field failure raft.fuzz.Failure?
---@field index integer of the last entry
---@field time integer of the last entry; it may be ahead of 'wall'
---@field wall integer the member's clock
---@field counted integer the time that the next tick will report
---@field tick_at integer? the count at which the machine wants that tick
---@field seed integer of the current step
---@field seeded integer the index of the last entry before that step
---@field work number see run/work.lua
local Runner = {}
Runner.__index = Runner

local START = 1767225600000000 -- raft.unit's default time
local OWN_ENTRIES = 4 -- with which the log of raft.unit begins
local JUMPS_MAX = 20 -- in one step, so that a periodic timer cannot hog a run
local TICKS_MAX = 10000 -- at one instant, as in raft.unit
local TICKS_BRIEF = 100 -- the same, without drains_ticks
local INSTRUCTIONS_MAX = 10000000 -- more count as an infinite loop
local SEED_MAX = 2147483647

---@param path string from subject.find
---@param options raft.lint.Options|raft.fuzz.SearchOptions
---@param mode raft.fuzz.Mode?
---@return raft.fuzz.Runner
function Runner.new(path, options, mode)
  return setmetatable({ path = path, options = options, mode = mode or {},
    lines = {}, notes = {}, logs = {}, reached = {}, is_new = true, work = 0,
    last_seed = random.new(options.seed):draw() }, Runner)
end

--- Opens an instance. Without a sandbox, Lua's libraries behave differently for
--- each number, to expose nondeterminism.
---@param number integer
---@param is_counted boolean? its lines count as covered
---@param version raft.machine.BareVersion?
---@return raft.core.Machine? handle
---@return string? message
function Runner:open(number, is_counted, version)
  local handle, message = bare.open({ machine = self.path,
    sandbox = self.options.sandbox, options = self.options.machine_options,
    instructions = INSTRUCTIONS_MAX, memory = 256 * 1024 * 1024,
    unsteady = self.options.seed * 1000 + number,
    lines = is_counted and self.mode.counts_lines }, version)
  return handle, message
end

--- Keeps notes. Several instances apply the same entries, which count once.
---@param notes table[]?
function Runner:note(notes)
  warnings.merge(self.notes, notes, math.max)
  for _, note in ipairs(notes or {}) do
    self.logs[note.key] = self.logs[note.key] or self.log
  end
end

--- Ends the sequence, unless it has failed already.
---@param kind string
---@param text string
function Runner:fail(kind, text)
  self.failure = self.failure or { kind = kind, key = kind, text = text }
end

--- Returns the failure that the checks inside an instance have noted.
---@param handle raft.core.Machine
---@return raft.fuzz.Failure?
function Runner:failure_of(handle)
  return failures.first(handle, self.mode.stops_at_errors)
end

--- Looks for a failure after a query.
---@param step raft.fuzz.Step
---@param status string?
---@param answer any
function Runner:check_query(step, status, answer)
  if not status then
    self.image = nil
    self:fail("halts", ("asked %s: %s"):format(explain.show(step.value),
      bare.reason(answer)))
  end
  self.failure = self.failure or self:failure_of(self.handle)
end

local function check_entry(self, entry, results)
  local ok, value = results[1].status == "ok", results[1].value
  self.failure = self:failure_of(self.handle)
  if results.next_tick_error or entry.elapsed and not ok then
    self:fail("tick", "a tick fails after this command: "
      .. tostring(results.next_tick_error or value))
  end
  self.reads:check_wakes(entry, results.woken)
end

local function apply(self, entry)
  self.reads:check_state()
  if self.failure then
    return
  end
  table.insert(self.log, entry)
  self.index, self.time = self.index + 1, math.max(self.time + 1, self.wall)
  entry.index, entry.time = self.index, self.time
  entry.random = ("%08x%08x"):format(self.seed, self.index - self.seeded)
  local results, message = self.handle:apply { entry }
  work.charge(self, work.ENTRY)
  if not results then
    self.image = nil
    return self:fail("halts", bare.reason(message))
  elseif self.is_thorough then
    results[1].instructions = self.handle:status().instructions
  end
  self.tick_at, self.results[#self.log] = results.next_tick, results[1]
  check_entry(self, entry, results)
  return results[1].status == "ok", results[1].value
end

local function tick(self)
  apply(self, { elapsed = self.counted })
  self.counted = 0
end

local function settle(self)
  local most = self.is_busy and 1 or TICKS_BRIEF
  self.is_busy = false
  for _ = 1, self.mode.drains_ticks and TICKS_MAX or most do
    if self.failure or not self.tick_at or self.counted < self.tick_at then
      return
    end
    tick(self)
  end
  self.is_busy, self.was_busy = true, true
  if self.mode.drains_ticks then
    self:fail("runaway", ("the machine has asked for %d ticks without a pause:"
      .. " does a timer always set itself to 0?"):format(TICKS_MAX))
  end
end

-- Returns how much time has passed, which may be less than 'us'.
local function advance(self, us, from_entry)
  local start, jumps = math.max(self.wall, self.time), 0
  while self.wall < start + us and not self.failure do
    local jump = start + us - self.wall
    if self.tick_at then
      jump = math.min(jump, self.tick_at - self.counted)
      self.counted = self.counted + jump
    end
    self.wall, jumps = self.wall + jump, jumps + 1
    if self.tick_at then
      tick(self)
      settle(self)
    end
    if from_entry and self.time > self.wall then -- a tick may have set a timer
      start, self.wall = start + self.time - self.wall, self.time
    end
    if jumps == JUMPS_MAX then
      us = math.max(self.wall - start, 0)
    end
  end
  return us
end

--- Returns a time that ends just past the tick that the machine wants.
---@return integer us
function Runner:until_tick()
  return math.ceil((self.tick_at - self.counted) / 1000) * 1000
end

--- Makes a step. With equal seeds, two steps would draw equal random ids.
---@param verb "propose"|"query"|"advance"|"probe"
---@param value any
---@param caller string?
---@return raft.fuzz.Step
function Runner:step(verb, value, caller)
  self.last_seed = self.last_seed % SEED_MAX + 1
  return { verb = verb, value = value, caller = caller, seed = self.last_seed }
end

--- Plays a step, unless the sequence has failed: see self.failure.
---@param step raft.fuzz.Step
---@return boolean? ok
---@return any answer for "advance", the time that has passed
function Runner:play(step)
  if self.failure then
    return nil
  end
  table.insert(self.steps, step)
  work.charge(self, work.STEP)
  self.seed, self.seeded = step.seed, self.index
  if step.verb == "probe" then
    return nil
  elseif step.verb == "advance" then
    if step.from_entry then
      self.wall = math.max(self.wall, self.time)
    end
    return true, advance(self, step.value, step.from_entry)
  elseif step.verb == "propose" then
    local ok, answer = apply(self,
      { command = step.value, client = step.caller })
    settle(self)
    return ok, answer
  end
  local status, answer = self.reads:ask(step)
  if status ~= "ok" or self.mode.stops_at_errors then
    self:check_query(step, status, answer)
  end
  return status == "ok", answer
end

--- Records what the sequence has reached, such as a handler's success.
---@param key any
function Runner:reach(key)
  if key and not self.reached[key] then
    self.reached[key], self.is_new = true, true
  end
end

--- Records the lines and the writes of this sequence as reached.
function Runner:reach_code()
  for _, file in ipairs(self.handle:lines()) do
    for place in pairs(file.hits) do
      self:reach(file.name .. place)
    end
  end
  -- Only the notes of a thorough sequence are kept.
  for _, note in ipairs(self.handle:notes()) do
    if note.kind == "written" then
      self:reach(note.key)
    end
  end
end

--- Returns whether anything new was reached since the last call.
---@return boolean?
function Runner:take_is_new()
  local is_new = self.is_new
  self.is_new = false
  return is_new
end

--- Ends a sequence. If it has reached something new, the costly checks follow.
---@param is_forced boolean? they follow in any case
---@return boolean ok
function Runner:finish(is_forced)
  if self.failure then
    return false
  end
  self:reach_code()
  local is_compared = self:take_is_new() or is_forced
  if is_compared and not self.is_thorough then
    return self:replay(self.steps)
  end
  self.reads:check_state()
  if is_compared and self.log[1] and not self.failure then
    self.failure = compare.all(self)
  end
  return not self.failure
end

--- Plays steps on a new machine, with all checks.
---@param steps raft.fuzz.Step[]
---@return boolean ok
function Runner:replay(steps)
  self:reset(true)
  for _, step in ipairs(steps) do
    self:play(step)
  end
  return self:finish(true)
end

--- Takes a snapshot, if the machine can.
---@return string[]? pieces
function Runner:snapshot()
  local ok, message, code = self.handle:snapshot()
  local pieces
  if ok then
    pieces, message = restore.pieces_of(self.handle)
  end
  if not pieces and code ~= "no_method" and self.log[1] then
    self:fail("snapshot", "a snapshot fails: " .. tostring(message))
  end
  return pieces
end

--- Begins a sequence on a new state. A restore is faster than loading.
---@param is_thorough boolean? load the machine, and look for all warnings
function Runner:reset(is_thorough)
  self.failure, self.steps, self.log, self.results = nil, {}, {}, {}
  if is_thorough or not (self.image and work.restore(self, self.image)) then
    self:close()
    local handle, message = self:open(1, true)
    if not handle then
      return self:fail("unusable", tostring(message))
    end
    self.handle = handle
    work.charge(self, work.LOAD)
    if not is_thorough then
      self.image = self:snapshot()
    end
  end
  self.handle:forget()
  self.handle:watch(not is_thorough)
  self.is_thorough, self.reads = is_thorough, Reads.new(self)
  self.has_ticks = self.handle:status().has_ticks
  self.index, self.seed, self.seeded = OWN_ENTRIES, 0, 0
  self.wall, self.time, self.counted = START + 1, START + OWN_ENTRIES - 1, 0
  self.tick_at, self.is_busy = self.has_ticks and 0 or nil, false
  settle(self)
end

--- Closes the machine, and keeps its lines and warnings.
function Runner:close()
  if self.handle then
    coverage.add(self.lines, self.handle:lines())
    if self.is_thorough then
      self:note(self.handle:notes())
    end
    self.handle:close()
    self.handle, self.image = nil, nil
  end
end

return Runner
