-- SPDX-License-Identifier: MIT
--
-- search.lua - looks for a sequence of calls after which a machine fails.
--
-- Each round plays one random sequence on a new state. With an even mix, calls
-- undo each other and states stay shallow. So rounds differ: some ration a few
-- commands, some repeat calls, and time passes at different rates.
--
-- Looking for warnings is slow. So only a round that has reached something new
-- is played a second time for them.
--
-- The clock only ends the search, so a seed and a count of calls repeat it.

local Commands = require "raft.lint.commands"
local Player = require "raft.lint.search.player"
local core = require "raft.core"
local shrink = require "raft.lint.search.shrink"
local spec = require "raft.lint.search.spec"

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
local SEED_MAX = 2147483647
local CLOCK_EVERY = 16 -- calls

---@class raft.search.Search
---@field player raft.search.Player
---@field commands raft.lint.Commands
---@field steps raft.search.Step[] of this round
---@field waiters table[] of this round: the 'command', 'ticket' and 'caller'
---@field quotas table<table, integer> successes left in this round, by handler
---@field haste integer how many of 32 steps of this round let time pass
---@field reached table<any, true> lines, and handlers that have succeeded
---@field is_new boolean? this round has added to 'reached'
---@field offset integer of the seeds
---@field calls integer
---@field calls_max number
---@field check_clock fun() may lower calls_max
---@field message string? the error of the machine's generator

local function number(self, bound)
  return self.commands.generator:number(bound)
end

local function is_over(self)
  return self.player.failure or self.message or self.calls >= self.calls_max
    or core.sim_interrupted()
end

local function reach(self, key)
  if key and not self.reached[key] then
    self.reached[key], self.is_new = true, true
  end
end

local function has_room(self)
  return #self.steps < STEPS_MAX and not is_over(self)
end

-- ---- steps ------------------------------------------------------------------

-- No two steps of a round have one seed, or their random ids would be equal.
local function new_step(self, verb, value, caller)
  return { verb = verb, value = value, caller = caller,
    seed = (self.offset + self.calls) % SEED_MAX + 1 }
end

local function draw_jump(self)
  local player = self.player
  local us = self.commands:pick(JUMPS) * number(self, 5)
  if player.wanted and number(self, 2) == 1 then -- just past the next timer
    us = math.ceil((player.wanted - player.counted) / 1000) * 1000
  end
  return new_step(self, "advance", math.min(us, JUMP_MAX))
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
    return new_step(self, "propose", value, waiter.caller)
  elseif kind > 25 and kind <= 28 then
    local question = commands:question()
    return new_step(self, "query", question, commands:caller())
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
  self.message = message
  return new_step(self, is_question and "query" or "propose", value,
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
    reach(self, handler)
    if self.quotas[handler] then
      self.quotas[handler] = self.quotas[handler] - 1
    end
  end
end

local function play(self, step)
  if not has_room(self) then
    return
  end
  local ok, answer = self.player:play(step)
  self.steps[#self.steps + 1], self.calls = step, self.calls + 1
  if ok and step.verb == "propose" then
    note_success(self, step, answer)
  elseif ok and step.verb == "query" then
    reach(self, self.commands.handlers:find(step.value, "question"))
  end
  if self.calls % CLOCK_EVERY == 0 then
    self.check_clock()
  end
  return ok
end

-- ---- rounds -----------------------------------------------------------------

-- Repeats one of the steps so far, mostly a recent one, while it succeeds.
local function repeat_step(self)
  local steps = self.steps
  local step = steps[#steps + 1 - number(self, number(self, #steps))]
  for _ = 1, self.commands:pick(REPEATS) do
    if not play(self, new_step(self, step.verb, step.value, step.caller))
       or step.verb ~= "propose" then
      return
    end
  end
end

local function run_round(self)
  local commands = self.commands
  self.player:reset()
  commands:forget()
  self.steps, self.waiters, self.quotas = {}, {}, {}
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
    elseif has_repeats and self.steps[1] and number(self, REPEAT_ODDS) == 1 then
      repeat_step(self)
    else
      play(self, draw(self))
    end
  end
end

local function maybe_look_for_warnings(self, drive)
  local player = self.player
  for _, file in ipairs(player.handle:lines()) do
    for place in pairs(file.hits) do
      reach(self, file.name .. place)
    end
  end
  if self.is_new and not player.failure then
    self.is_new = false
    player:reset(true)
    for _, step in ipairs(self.steps) do
      if not player.failure then
        player:play(step)
      end
    end
    drive.watchers:note(player.handle:notes())
    player:close()
  end
end

local function report_failure(self, drive, progress)
  local player, handlers = self.player, self.commands.handlers
  local first = player.failure
  local steps = shrink.run(player, self.steps, handlers, progress)
  local failure = player.failure or first
  drive:found(failure.kind, failure.text)
  local finding = drive.finding
  finding.traceback, finding.calls = failure.traceback, #steps
  finding.spec, finding.is_confirmed = spec.of(player, steps, handlers, failure)
end

--- Searches until the time or the calls are spent, or sets drive.finding.
---@param drive raft.lint.Drive
---@return { calls: integer, seconds: number, interrupted: true? }
function search.run(drive)
  local given, start, shown = drive.options, os.clock(), 0
  local progress = given.progress or function() end
  local self = { player = Player.new(drive), calls = 0, reached = {},
    commands = Commands.new(drive.path, given),
    calls_max = given.search_calls or math.huge }
  self.offset = self.commands.generator:draw()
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
    maybe_look_for_warnings(self, drive)
  until is_over(self) or not self.steps[1]
  local result = { calls = self.calls, seconds = os.clock() - start,
    interrupted = core.sim_interrupted() or nil }
  if self.message then
    result.calls = self.calls + 1
    drive:found("commands", "commands() raised: " .. self.message)
  elseif self.player.failure then
    report_failure(self, drive, progress)
  end
  self.player:close()
  self.commands:close()
  return result
end

return search
