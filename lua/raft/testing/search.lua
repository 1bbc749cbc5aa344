-- SPDX-License-Identifier: MIT
--
-- search.lua - looks for a sequence of calls after which a machine fails.
--
-- Each round plays one random sequence on a new state. With an even mix, calls
-- undo each other and states stay shallow. So rounds differ: some ration a few
-- commands, some repeat calls, and time passes at different rates.
--
-- The clock only ends the search, so a seed and a count of calls repeat it.

local Commands = require "raft.testing.calls.commands"
local core = require "raft.core"
local coverage = require "raft.coverage"

local search = {}

local STEPS_MAX = 400 -- of a sequence; an invariant costs more as a state grows
local LENGTHS = { 25, 50, 100, STEPS_MAX }
local QUOTAS = { 0, 2, 6, STEPS_MAX, STEPS_MAX, STEPS_MAX }
local DRAWS_MAX = 6 -- for a command within its quota; a generator may insist
local REPEATS = { 1, 1, 2, 4, 8, 64 }
local REPEAT_ODDS = 12
local SECOND = 1000000
local JUMPS = { 1000, SECOND, SECOND, 60 * SECOND, 3600 * SECOND,
  86400 * SECOND }
local JUMP_MAX = 50 * 86400 * SECOND -- STEPS_MAX of them fit raft.unit's clock
local CLOCK_EVERY = 16 -- calls

---@class raft.testing.Search
---@field runner raft.testing.Runner
---@field commands raft.lint.Commands
---@field waiters table[] of this round: the 'command', 'ticket' and 'caller'
---@field quotas table<table, integer> successes left in this round, by handler
---@field haste integer how many of 32 steps of this round let time pass
---@field rounds integer every second one queries the guards that refuse
---@field calls integer
---@field calls_max number
---@field check_clock fun() may lower calls_max

local function number(self, bound)
  return self.commands.generator:number(bound)
end

local function is_over(self)
  return self.runner.failure or self.calls >= self.calls_max
    or core.sim_interrupted()
end

local function has_room(self)
  return #self.runner.steps < STEPS_MAX and not is_over(self)
end

-- ---- steps ------------------------------------------------------------------

local function draw_jump(self)
  local runner = self.runner
  local us = self.commands:pick(JUMPS) * number(self, 5)
  if runner.wanted and number(self, 2) == 1 then -- just past the next timer
    us = runner:until_tick()
  end
  return self.runner:step("advance", math.min(us, JUMP_MAX))
end

local function draw_query(self)
  local question = self.commands:question()
  return self.runner:step("query", question, self.commands:caller())
end

-- A client that waits sends the commands of client/line.lua.
local function draw(self)
  local commands, kind = self.commands, number(self, 32)
  if kind <= self.haste then
    return draw_jump(self)
  elseif kind > 28 and self.waiters[1] then
    local waiter = table.remove(self.waiters, number(self, #self.waiters))
    local value = { "line.try", waiter.command, waiter.ticket }
    if kind == 32 then
      value = { "line.leave", waiter.ticket }
    end
    return self.runner:step("propose", value, waiter.caller)
  elseif kind > 25 and kind <= 28 then
    return draw_query(self)
  end
  local value, message, is_question, handler
  for _ = 1, DRAWS_MAX do
    value, message, is_question = commands:draw()
    handler = not is_question and commands.handlers:find(value)
    if (self.quotas[handler] or 1) > 0 then
      break
    end
  end
  if handler and handler.has_guard and number(self, 2) == 1 then
    value = { "line.try", value }
  end
  if message then
    self.calls = self.calls + 1
    self.runner:fail("commands", "commands() raised: " .. message)
  end
  return self.runner:step(is_question and "query" or "propose", value,
    commands:caller())
end

local function note_success(self, step, answer)
  local command, name = step.value, nil
  if self.commands.handlers.command[1] and type(command) == "table" then
    name = command[1]
  end
  if name == "line.try" and answer.ticket then
    table.insert(self.waiters,
      { command = command[2], ticket = answer.ticket, caller = step.caller })
  elseif name == "line.try" then
    self.commands:note(command[2], answer.result, step.caller)
  elseif name ~= "line.leave" then
    self.commands:note(command, answer, step.caller)
    local handler = self.commands.handlers:find(command)
    self.runner:reach(handler)
    self.runner.has_succeeded = true
    if self.quotas[handler] then
      self.quotas[handler] = self.quotas[handler] - 1
    end
  end
end

-- Returns the query with which a client waits after this command, if any. Its
-- guard may then need a wake.
local function wait_after(self, command, ok, answer)
  local handlers = self.commands.handlers
  local handler = handlers:find(command)
  if not ok and handler and handler.has_guard then
    return { "ready", command }
  elseif ok and handlers.command[1] and type(command) == "table"
     and command[1] == "line.try" and answer.ticket then
    return { "line.turn", answer.ticket }
  end
end

local function play(self, step)
  if not has_room(self) then
    return
  end
  local ok, answer = self.runner:play(step)
  self.calls = self.calls + 1
  if ok and step.verb == "propose" then
    note_success(self, step, answer)
  elseif ok and step.verb == "query" then
    self.runner:reach(self.commands.handlers:find(step.value, "question"))
  end
  if self.calls % CLOCK_EVERY == 0 then
    self.check_clock()
  end
  if step.verb == "propose" and self.rounds % 2 == 0 then
    local query = wait_after(self, step.value, ok, answer)
    if query then
      play(self, self.runner:step("query", query, step.caller))
    end
  end
  return ok
end

-- ---- rounds -----------------------------------------------------------------

-- Repeats one of the steps so far, mostly a recent one, while it succeeds.
local function repeat_step(self)
  local steps = self.runner.steps
  local step = steps[#steps + 1 - number(self, number(self, #steps))]
  local count = self.commands:pick(REPEATS)
  for _ = 1, math.floor(count / 8) do -- a deep branch may have to wake these
    play(self, draw_query(self))
  end
  for _ = 1, count do
    if not play(self, self.runner:step(step.verb, step.value, step.caller))
       or step.verb ~= "propose" then
      return
    end
  end
end

local function run_round(self)
  local commands = self.commands
  self.runner:reset()
  commands:forget()
  self.rounds = self.rounds + 1
  self.waiters, self.quotas = {}, {}
  if number(self, 2) == 1 then
    for _, handler in ipairs(commands.handlers.command) do
      self.quotas[handler] = commands:pick(QUOTAS)
    end
  end
  self.haste = commands:pick { 0, 1, 1, 4 }
  local length, has_repeats = commands:pick(LENGTHS), number(self, 3) == 1
  for _ = 1, length do
    if not has_room(self) then
      return
    elseif has_repeats and self.runner.steps[1]
       and number(self, REPEAT_ODDS) == 1 then
      repeat_step(self)
    else
      play(self, draw(self))
    end
  end
end

--- Searches until the time or the calls are spent, or the runner fails.
---@param runner raft.testing.Runner
---@return { calls: integer, seconds: number, interrupted: true? }
function search.run(runner)
  local given, start, shown = runner.options, os.clock(), 0
  local progress = given.progress or function() end
  local self = { runner = runner, calls = 0, rounds = 0,
    commands = Commands.new(runner.path, given),
    calls_max = given.search_calls or math.huge }
  local known = coverage.summary(runner.lines)
  -- Counting takes a quarter of the time.
  runner.counts_lines = not known or known.ran < known.lines
  runner.stops_at_errors = true
  runner.last_seed = self.commands.generator:draw()
  function self.check_clock()
    local spent = os.clock() - start
    if given.search and spent * SECOND >= given.search then
      self.calls_max = self.calls
    elseif spent >= shown then
      shown = shown + 0.5
      progress(("searching for %.0f s: %d calls"):format(spent, self.calls))
    end
  end
  repeat
    run_round(self)
    runner:finish()
  until is_over(self) or not self.runner.steps[1]
  self.commands:close()
  return { calls = self.calls, seconds = os.clock() - start,
    interrupted = core.sim_interrupted() or nil }
end

return search
