-- SPDX-License-Identifier: MIT
--
-- strategies.lua - chooses the steps of lint's three sequences.
--
-- 'even' plays random commands and queries without a pause. 'timed' adds pauses
-- and queries that wait, to test timers and wakes. 'repeats' sends the same
-- command many times, to see whether the state grows. Each starts on a new
-- machine. The runner checks the steps, and keeps a failure in runner.failure.

local core = require "raft.core"
local refusal = require "raft.internal.support.refusal"
local schedules = require "raft.internal.fuzz.lint.schedules"
local semantics = require "raft.machine.semantics"
local version = require "raft.internal.member.upgrade.version"

local strategies = {}

local QUERY_EVERY = 3 -- commands
local JUMP_EVERY = 4 -- commands
local JUMP_MAX = 3600 * 1000 * 1000
local JUMP_IDLE = 1000 * 1000 -- a machine without timers may read the time
local AWAITED_TICKS = 2000 -- more than the minutes of a day
local PROBES = 100
local SAMPLES = 12 -- commands that are repeated
local REPEATS = 40
local WATCHERS = 8 -- queries that may wait while a command is repeated

---@class raft.fuzz.Tally
---@field commands raft.fuzz.Step[]
---@field errors integer commands that have failed, other than by a refusal
---@field first_error { index: integer, text: string }?
---@field succeeded integer the position of the last success in 'commands'
---@field refusal string? of the command after that
---@field is_answered boolean? a query has succeeded
---@field first_answer any or the error of the first query
---@field worst { instructions: integer, index: integer? }

local function play(runner, verb, value, caller)
  return runner:play(runner:step(verb, value, caller))
end

local function propose(runner, commands, tally)
  local command, message = commands:next()
  if message then
    return runner:fail("commands", "commands() raised: " .. message)
  end
  local step = runner:step("propose", command, commands:caller())
  local index = #runner.log + 1
  table.insert(tally.commands, step)
  local ok, answer = runner:play(step)
  local result = runner.results[index]
  if not result then
    return
  elseif ok then
    commands:note(command, answer, step.caller)
    tally.succeeded, tally.refusal = #tally.commands, nil
    runner.has_succeeded = true
  else
    tally.refusal = tally.refusal or tostring(answer)
    local _, code = refusal.of_service(answer, result.status)
    if not code or code == "invalid" then
      tally.errors = tally.errors + 1
      tally.first_error = tally.first_error
        or { index = index, text = tostring(answer) }
    end
  end
  if result.instructions > tally.worst.instructions then
    tally.worst = { instructions = result.instructions, index = index }
  end
end

local function can_wait(runner)
  if runner.has_signals == nil then
    runner.has_signals = semantics.has_signals(
      version.decode(runner.handle:code()))
  end
  return runner.has_signals
end

-- Plays a query, and then variants that may wait. A query usually waits while
-- its last argument is the current answer, or a field of it.
local function watch(runner, commands)
  local query = commands:query()
  local caller = commands:caller()
  local ok, answer = play(runner, "query", query, caller)
  if not ok or type(query) ~= "table" or #query == 0
     or not can_wait(runner) then
    return
  end
  local known = {}
  for _, value in pairs(type(answer) == "table" and answer or { answer }) do
    if value and type(value) ~= "table" then
      known[#known + 1] = value
    end
  end
  table.sort(known, function(a, b) return tostring(a) < tostring(b) end)
  for i = 1, math.min(#known, 4) do
    local copy = {}
    for at = 1, math.max(1, #query - 1) do
      copy[at] = query[at]
    end
    copy[#copy + 1] = known[i]
    play(runner, "query", copy, caller)
  end
end

---@return raft.fuzz.Tally
local function mix(runner, commands, has_time, after_command)
  local tally = { commands = {}, errors = 0, succeeded = 0,
    worst = { instructions = 0 } }
  runner:reset(true)
  commands:forget()
  while not runner.failure and #tally.commands < runner.options.commands do
    propose(runner, commands, tally)
    if runner.failure then
      break
    end
    after_command(tally, tally.commands[#tally.commands])
    if not has_time() then
      break
    end
  end
  return tally
end

--- Plays an even mix of commands and some queries. No time passes.
---@param runner raft.fuzz.Runner
---@param commands raft.fuzz.Commands
---@param has_time fun(): boolean false ends the sequence early
---@return raft.fuzz.Tally
function strategies.even(runner, commands, has_time)
  local tally = mix(runner, commands, has_time, function(tally)
    if #tally.commands % QUERY_EVERY == 0 then
      local value = commands:reading(runner.handle:notes())
        or commands:query()
      local ok, answer = play(runner, "query", value, commands:caller())
      tally.is_answered = tally.is_answered or ok
      tally.first_answer = tally.first_answer or answer
    end
  end)
  for _, word in ipairs(commands.vocabulary.words) do
    play(runner, "probe", { word }, commands:caller())
    play(runner, "probe", word, commands:caller())
  end
  for _ = 1, PROBES do
    local value = commands:query()
    play(runner, "probe", value, commands:caller())
  end
  return tally
end

local function jump(runner, us)
  local step = runner:step("advance", us)
  step.from_entry = true
  runner:play(step)
end

-- Goes from tick to tick, until each recurring timer has run.
local function await_timers(runner, has_time)
  local last = #runner.log + AWAITED_TICKS
  while not runner.failure and runner.tick_at and #runner.log < last
    and schedules.awaited(runner.handle:notes())[1] and has_time() do
    jump(runner, math.max(runner:until_tick(), 1))
  end
end

--- Plays an even mix of commands, while queries wait and timers fire.
---@param runner raft.fuzz.Runner
---@param commands raft.fuzz.Commands
---@param has_time fun(): boolean
---@return raft.fuzz.Tally
function strategies.timed(runner, commands, has_time)
  local tally = mix(runner, commands, has_time, function(tally, step)
    if #tally.commands % JUMP_EVERY == 0 then
      local us = runner.tick_at and runner:until_tick() or JUMP_IDLE
      jump(runner, math.min(us, JUMP_MAX))
    end
    local handler = commands.handlers:find(step.value)
    if handler and handler.has_guard then
      play(runner, "query", { "ready", step.value }, step.caller)
    end
    watch(runner, commands)
  end)
  await_timers(runner, has_time)
  return tally
end

-- The events of a service do not count, because its topics have limits.
local function size_of(runner)
  local _, state = core.decode(runner.handle:view "state" or "")
  if type(state) == "table" and type(state._service) == "table" then
    state._service.topics = nil
    return #select(2, core.encode(state))
  end
  return #table.concat(runner:snapshot() or {})
end

--- Repeats each of about a dozen commands.
---@param runner raft.fuzz.Runner
---@param commands raft.fuzz.Commands
---@param has_time fun(): boolean
---@param steps raft.fuzz.Step[] from which the commands are taken
---@return number bytes the least growth of the state for one repetition
function strategies.repeats(runner, commands, has_time, steps)
  local least = math.huge
  runner:reset(true)
  for at = 1, #steps, math.max(1, math.floor(#steps / SAMPLES)) do
    play(runner, "propose", steps[at].value, steps[at].caller) -- may insert
    for _ = 1, WATCHERS do
      watch(runner, commands)
    end
    local before = not runner.failure and size_of(runner)
    for _ = 1, REPEATS do
      play(runner, "propose", steps[at].value, steps[at].caller)
    end
    if runner.failure then
      return 0
    end
    least = math.min(least, (size_of(runner) - before) / REPEATS)
    if least < 1 and not has_time() then
      break
    end
  end
  return least
end

return strategies
