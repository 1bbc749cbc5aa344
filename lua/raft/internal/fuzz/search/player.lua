-- SPDX-License-Identifier: MIT
--
-- player.lua - makes the steps of the search, and plays them on a runner.
--
-- Guided and random rounds choose their calls differently, but both need a
-- client that behaves like a real one. So the player remembers which commands
-- wait in a queue, retries or abandons them, and sends the queries with which a
-- client waits. It also counts each step against the budget, and each success
-- for the summary.

local refusal = require "raft.internal.support.refusal"
local work = require "raft.internal.fuzz.run.work"

---@class raft.fuzz.Drawn
---@field value any a command or a query
---@field caller string?
---@field is_query boolean?
---@field bits string? from which the machine's generator has made it
---@field message string? the error of the machine's generator

---@class raft.fuzz.Player
---@field runner raft.fuzz.Runner
---@field commands raft.fuzz.Commands
---@field waiters table[] of this round: the 'command', 'ticket' and 'caller'
---@field successes table<table, integer> of this round, by handler
---@field rounds integer every second one queries the guards that refuse
---@field calls integer
---@field succeeded table<string, table<string, integer>> by noun and name
---@field refusals table<string, integer> by their code
---@field limit fun(calls: integer): string? is called after each step
---@field ended string? what 'limit' has returned
local Player = {}
Player.__index = Player

--- The most steps of a sequence. An invariant costs more as a state grows.
Player.STEPS_MAX = 400

local SECOND = 1000000
local PAUSES = { 1000, SECOND, SECOND, 60 * SECOND, 3600 * SECOND,
  86400 * SECOND }
--- The longest pause. STEPS_MAX of them fit raft.unit's clock.
Player.PAUSE_MAX = 50 * 86400 * SECOND

---@param runner raft.fuzz.Runner
---@param commands raft.fuzz.Commands
---@param limit fun(calls: integer): string? tells why the search must end
---@return raft.fuzz.Player
function Player.new(runner, commands, limit)
  return setmetatable({ runner = runner, commands = commands, limit = limit,
    calls = 0, rounds = 0, refusals = {},
    succeeded = { command = {}, query = {}, timer = {} } }, Player)
end

--- Returns a list for Commands:pick, with each name as often as its weight.
---@param weights table[] pairs of a name and a weight
---@return string[]
function Player.weighted(weights)
  local names = {}
  for _, pair in ipairs(weights) do
    for _ = 1, pair[2] do
      names[#names + 1] = pair[1]
    end
  end
  return names
end

--- Begins a round, and forgets the calls of earlier ones.
function Player:begin()
  local handlers = self.commands.handlers
  work.charge_size(self.runner, "round", #handlers.command + #handlers.query)
  self.commands:forget()
  self.rounds, self.waiters, self.successes = self.rounds + 1, {}, {}
end

--- Returns whether this round may play another step.
---@return boolean
function Player:has_room()
  return #self.runner.steps < Player.STEPS_MAX and not self.runner.failure
    and not self.ended
end

--- Counts a step against the budget.
function Player:count_call()
  self.calls = self.calls + 1
  if self.commands.source then
    work.charge(self.runner, 0, self.commands.source)
  end
  self.ended = self.limit(self.calls)
end

-- ---- making steps -----------------------------------------------------------

--- Draws the kind of the next step. Only a client that waits can retry its
--- command, or leave the wait queue.
---@param mix string[] from Player.weighted
---@return "pause"|"command"|"query"|"retry"|"leave"
function Player:draw_kind(mix)
  local kind = self.commands:pick(mix)
  if (kind == "retry" or kind == "leave") and not self.waiters[1] then
    return "command"
  end
  return kind
end

--- Makes a step that lets time pass. If a timer is set, the pause may end just
--- past it, or before it, so that the next timers interleave with that one.
---@param mix ("any"|"past_timer"|"before_timer")[] from Player.weighted
---@return raft.fuzz.Step
function Player:pause_step(mix)
  local runner, generator = self.runner, self.commands.generator
  local us = self.commands:pick(PAUSES) * generator:number(5)
  local kind = runner.tick_at and self.commands:pick(mix)
  if kind == "before_timer" then
    us = math.ceil(runner:until_tick() / 1e5 * generator:number(99)) * 1000
  elseif kind == "past_timer" then
    us = runner:until_tick()
  end
  local step = runner:step("advance", math.min(us, Player.PAUSE_MAX))
  step.from_entry = true -- no timer may run early
  return step
end

---@return raft.fuzz.Step
function Player:query_step()
  local query = self.commands:query()
  local step = self.runner:step("query", query, self.commands:caller())
  step.is_generated = self.commands.asked and true
  return step
end

--- Makes the step of a client that waits, with a command of
--- client/common/wait_queue.lua.
---@param kind string "retry" or "leave"
---@return raft.fuzz.Step
function Player:waiter_step(kind)
  local waiter = table.remove(self.waiters,
    self.commands.generator:number(#self.waiters))
  local value = { "line.try", waiter.command, waiter.ticket }
  if kind == "leave" then
    value = { "line.leave", waiter.ticket }
  end
  local step = self.runner:step("propose", value, waiter.caller)
  step.is_generated = waiter.is_generated
  return step
end

--- Makes the step of a call. Half of the commands with a guard may wait.
---@param drawn raft.fuzz.Drawn
---@return raft.fuzz.Step
function Player:call_step(drawn)
  local commands, value = self.commands, drawn.value
  local handler = not drawn.is_query and commands.handlers:find(value)
  if handler and handler.has_guard and commands.generator:number(2) == 1 then
    value = { "line.try", value }
  end
  if drawn.message then
    self:count_call()
    self.runner:fail("commands", "commands() raised: " .. drawn.message)
  end
  local step = self.runner:step(drawn.is_query and "query" or "propose",
    value, drawn.caller)
  step.bits, step.is_generated = drawn.bits, drawn.bits and true
  return step
end

-- ---- playing steps ----------------------------------------------------------

--- Counts successes of a handler, for the summary.
---@param noun "command"|"query"|"timer"
---@param name string
---@param count integer
function Player:count_successes(noun, name, count)
  self.succeeded[noun][name] = (self.succeeded[noun][name] or 0) + count
end

local function reach(self, noun, call, count)
  local handler = self.commands.handlers:find(call, noun)
  if handler then
    self.runner:reach(handler)
    self:count_successes(noun, handler.name, count)
  end
  return handler
end

-- 'count' is 0 for a step that was counted before.
local function note_success(self, step, answer, count)
  local command, name = step.value, nil
  if self.commands.handlers.command[1] and type(command) == "table" then
    name = command[1]
  end
  if name == "line.try" and answer.ticket then
    table.insert(self.waiters, { command = command[2], ticket = answer.ticket,
      caller = step.caller, is_generated = step.is_generated })
  elseif name == "line.try" then
    self.commands:note(command[2], answer.result, step.caller)
    self:count_successes("command", command[2][1], count)
  elseif name ~= "line.leave" then
    self.commands:note(command, answer, step.caller)
    local handler = reach(self, "command", command, count)
    if handler then
      self.successes[handler] = (self.successes[handler] or 0) + 1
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

--- Plays a step, if the round has room for it.
---@param step raft.fuzz.Step
---@param observe fun(step: raft.fuzz.Step, ok: boolean?)? is called after a
--- step that may change the state
---@return boolean? ok
function Player:play(step, observe)
  if not self:has_room() then
    return nil
  end
  local ok, answer = self.runner:play(step)
  work.charge_size(self.runner, "call", work.size_of(step.value))
  if ok and step.verb == "propose" then
    step.is_ok, step.answer = true, answer
    note_success(self, step, answer, 1)
  elseif ok and step.verb == "query" then
    reach(self, "query", step.value, 1)
  elseif not ok then
    local _, code = refusal.of_service(answer, "apply_failed")
    if code then
      self.refusals[code] = (self.refusals[code] or 0) + 1
    end
  end
  if observe and step.verb ~= "query" then
    observe(step, ok)
  end
  self:count_call()
  if step.verb == "propose" and self.rounds % 2 == 0 then
    local query = wait_after(self, step.value, ok, answer)
    if query then
      self:play(self.runner:step("query", query, step.caller))
    end
  end
  return ok
end

--- Notes the successes of the runner's sequence again, after a restore.
function Player:recall()
  for _, step in ipairs(self.runner.steps) do
    if step.is_ok then
      note_success(self, step, step.answer, 0)
    end
  end
end

return Player
