-- SPDX-License-Identifier: MIT
--
-- guided.lua - chooses and plays the steps of a search.
--
-- A short round returns to a rare state, and goes on with arguments from that
-- state (guide.lua).
--
-- A long round plays a random sequence on a new state, which it never reads.
-- With an even mix, calls undo each other. So some rounds ration a few
-- commands, some repeat calls, and time passes at different rates.
--
-- The option search_calls plays only long rounds. Users keep its seeds, so the
-- random draws of a long round must never change.

local Guide = require "raft.fuzz.search.guide"
local work = require "raft.fuzz.run.work"

local rounds = {}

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
local BRANCHES, TRUNK = { 3, 6, 12 }, 12 -- successes in a short round
local REFUSAL = 0.34 -- what a refusal counts among those
local TRUNK_ODDS = 12 -- of a short round on a new state
local BUILT_IN_ODDS = 8 -- of a short round that calls built-in services too
-- Long rounds get one of so many steps, and more if reading the state is slow.
local LONG_EVERY, BYTES_PER_STEP = 24, 1000
-- A search is stale after so many steps without a new sign.
local STALE_STEPS, STALE_STEPS_PER_SIGN = 1200, 45
local GUIDE_STEPS = 100000 -- then a new guide begins, which bounds the memory

---@class raft.fuzz.Drawn
---@field value any a command or a question
---@field caller string?
---@field is_question boolean?
---@field is_generated boolean?
---@field message string? the error of the machine's generator

---@class raft.fuzz.Rounds
---@field runner raft.fuzz.Runner
---@field commands raft.fuzz.Commands
---@field waiters table[] of this round: the 'command', 'ticket' and 'caller'
---@field quotas table<table, integer> successes left in this round, by handler
---@field haste integer how many of 32 steps of this round let time pass
---@field rounds integer every second one queries the guards that refuse
---@field calls integer
---@field guide raft.fuzz.Guide
---@field own raft.machine.Handler[]? the commands that are not built in
---@field is_long boolean? this round
---@field long_calls integer
---@field news integer the guide's count of signs
---@field news_at integer 'calls' when that last changed
---@field guide_at integer 'calls' when the guide was made
---@field has_memory boolean see Commands:has_memory
---@field is_stale boolean?
---@field succeeded table<string, table<string, true>> by noun and name
---@field limit fun(calls: integer, is_stale: boolean?): string?
---@field ended string? what 'limit' has returned

local function number(self, bound)
  return self.commands.generator:number(bound)
end

local function has_room(self)
  return #self.runner.steps < STEPS_MAX and not self.runner.failure
    and not self.ended
end

local function count_call(self)
  self.calls = self.calls + 1
  if self.news ~= self.guide.news then
    self.news, self.news_at = self.guide.news, self.calls
  end
  self.is_stale = not (self.guide.is_too_large or self.has_memory)
    and self.calls - self.news_at
      > STALE_STEPS + STALE_STEPS_PER_SIGN * self.news
  if self.commands.source then
    work.charge(self.runner, 0, self.commands.source)
  end
  self.ended = self.limit(self.calls, self.is_stale)
end

-- ---- steps ------------------------------------------------------------------

local function draw_jump(self)
  local runner = self.runner
  local us = self.commands:pick(JUMPS) * number(self, 5)
  local way = runner.wanted and number(self, self.is_long and 2 or 8) or 2
  if way > 5 then -- timers that are set next will interleave with this one
    us = math.ceil(runner:until_tick() / 1e5 * number(self, 99)) * 1000
  elseif way ~= 2 then -- just past the next timer
    us = runner:until_tick()
  end
  local step = runner:step("advance", math.min(us, JUMP_MAX))
  if not runner.options.search_calls then
    step.from_entry = true -- as in a cluster, no timer may run early
  end
  return step
end

local function draw_query(self)
  local question = self.commands:question()
  local commands, caller = self.commands, self.commands:caller()
  local handler = commands.handlers:find(question, "question")
  if handler and not self.is_long and not commands.asked then
    question = self.guide.parameters:fill(handler, question)
  end
  local step = self.runner:step("query", question, caller)
  step.is_generated = commands.asked and true
  return step
end

---@return raft.fuzz.Drawn
local function draw_rationed(self)
  local commands, value, message, is_question = self.commands, nil, nil, nil
  for _ = 1, DRAWS_MAX do
    value, message, is_question = commands:draw()
    if is_question or (self.quotas[commands.handlers:find(value)] or 1) > 0 then
      break
    end
  end
  return { value = value, message = message, is_question = is_question,
    is_generated = commands.is_generated }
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
    local step = self.runner:step("propose", value, waiter.caller)
    step.is_generated = waiter.is_generated
    return step
  elseif kind > (self.is_long and 25 or 27) and kind <= 28 then
    return draw_query(self)
  end
  local drawn = self.is_long and draw_rationed(self) or self.guide:draw()
  local value = drawn.value
  local handler = not drawn.is_question and commands.handlers:find(value)
  if handler and handler.has_guard and number(self, 2) == 1 then
    value = { "line.try", value }
  end
  if drawn.message then
    count_call(self)
    self.runner:fail("commands", "commands() raised: " .. drawn.message)
  end
  local step = self.runner:step(drawn.is_question and "query" or "propose",
    value, self.is_long and commands:caller() or drawn.caller)
  step.is_generated = drawn.is_generated
  return step
end

local function reach(self, noun, call)
  local handler = self.commands.handlers:find(call, noun)
  if handler then
    self.runner:reach(handler)
    self.succeeded[noun][handler.name] = true
  end
  return handler
end

local function note_success(self, step, answer)
  local command, name = step.value, nil
  if self.commands.handlers.command[1] and type(command) == "table" then
    name = command[1]
  end
  if name == "line.try" and answer.ticket then
    table.insert(self.waiters, { command = command[2], ticket = answer.ticket,
      caller = step.caller, is_generated = step.is_generated })
  elseif name == "line.try" then
    self.commands:note(command[2], answer.result, step.caller)
    self.succeeded.command[command[2][1]] = true
  elseif name ~= "line.leave" then
    self.commands:note(command, answer, step.caller)
    local handler = reach(self, "command", command)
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
  if ok and step.verb == "propose" then
    step.is_ok, step.answer = true, answer
    note_success(self, step, answer)
  elseif ok and step.verb == "query" then
    reach(self, "question", step.value)
  end
  if not self.is_long and step.verb ~= "query" then
    -- The many shapes of built-in services would crowd out the author's.
    self.guide:observe(step, ok, self.commands.mix == self.own)
  end
  count_call(self)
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
  if step.is_generated and not self.runner.options.search_calls then
    return -- the machine may rely on its generator for unique ids
  end
  local count = self.commands:pick(REPEATS)
  for _ = 1, math.floor(count / 8) do -- a deep branch may have to wake these
    play(self, draw_query(self))
  end
  for _ = 1, count do
    local again = self.runner:step(step.verb, step.value, step.caller)
    again.is_generated, again.from_entry = step.is_generated, step.from_entry
    if not play(self, again) or step.verb ~= "propose" then
      return
    end
  end
end

local function play_long(self)
  local commands = self.commands
  self.runner:reset()
  if self.has_memory then
    commands:restart()
    self.runner.work = self.runner.work + work.LOAD
  elseif number(self, 2) == 1 then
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

local function note_steps(self)
  for _, step in ipairs(self.runner.steps) do
    if step.is_ok then
      note_success(self, step, step.answer)
    end
  end
end

local function play_short(self)
  local commands, left = self.commands, TRUNK
  if number(self, BUILT_IN_ODDS) > 1 then
    commands.mix = self.own
  end
  if self.guide:begin(number(self, TRUNK_ODDS) > 1) then
    left = commands:pick(BRANCHES)
  end
  note_steps(self)
  self.haste = commands:pick { 0, 1, 2, 6 }
  while left > 0 and has_room(self) do
    left = left - (play(self, draw(self)) and 1 or REFUSAL)
  end
end

-- A short round skips some of a generator's calls. A generator with variables
-- would then be out of step with the machine.
local function is_long_due(self)
  if self.runner.options.search_calls or self.has_memory then
    return true
  elseif self.is_stale then
    return self.long_calls * 3 <= self.calls
  end
  return (self.long_calls + LENGTHS[2]) * LONG_EVERY
    < self.calls + self.guide.bytes / BYTES_PER_STEP
    or self.guide.is_too_large and self.news == 0
end

-- Some generators change their variables only after a command has succeeded.
-- Such a generator may have sent the ids of an earlier round.
local function shows_memory(self)
  local commands = self.commands
  if self.has_memory or not commands.source
     or self.runner.options.search_calls then
    return false
  end
  return commands:has_memory(function()
    commands:restart()
    note_steps(self)
  end)
end

--- Plays one round. The runner then has its steps, and perhaps a failure.
---@param self raft.fuzz.Rounds
function rounds.play(self)
  local before = self.calls
  self.commands:forget()
  self.rounds, self.waiters, self.quotas = self.rounds + 1, {}, {}
  if self.calls - self.guide_at > GUIDE_STEPS then
    self.guide, self.guide_at = Guide.new(self.runner, self.commands), before
  end
  self.is_long = is_long_due(self)
  if self.is_long then
    play_long(self)
    self.long_calls = self.long_calls + self.calls - before
  else
    play_short(self)
  end
  if self.runner.failure and shows_memory(self) then
    self.has_memory = true
    return rounds.play(self) -- in place of the failed round
  end
  if self.calls == before and self.runner.steps[1] then
    count_call(self) -- a return that always fails must use up the budget too
  end
end

---@param runner raft.fuzz.Runner
---@param commands raft.fuzz.Commands
---@param limit fun(calls: integer, is_stale: boolean?): string? after each step
---@return raft.fuzz.Rounds
function rounds.new(runner, commands, limit)
  return { runner = runner, commands = commands, limit = limit, calls = 0,
    long_calls = 0, rounds = 0, news = 0, news_at = 0, guide_at = 0,
    has_memory = not runner.options.search_calls and commands:has_memory(),
    own = commands:own(), guide = Guide.new(runner, commands),
    succeeded = { command = {}, question = {}, timer = {} } }
end

return rounds
