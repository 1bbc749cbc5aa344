-- SPDX-License-Identifier: MIT
--
-- retype.lua - corrects the guesses of handlers.lua by asking the machine.
--
-- A name such as 'account' does not tell a type. So before a test, a spare copy
-- of the service gets random calls. If a handler accepts none, other types are
-- tried for its arguments. The errors of these trials reach no report.

local Handlers = require "raft.internal.fuzz.generate.handlers"
local Runner = require "raft.internal.fuzz.run.runner"
local core = require "raft.core"
local refusal = require "raft.internal.support.refusal"
local tables = require "raft.internal.support.tables"

local retype = {}

local CALLS_MAX, WORK_MAX = 2000, 600000 -- see run/work.lua
local FIRST_SHARE = 0.2 -- of both; these calls use only the first guesses
local FIRST_TRIES = 8 -- and so do the first calls of each handler
local SEQUENCE_CALLS, PAUSE_ODDS, PAUSE_MAX_US = 100, 12, 86400 * 1000000

local known = {} -- the latest result for each machine, which all seeds share

---@class raft.fuzz.Retyped
---@field types integer[]? by parameter, a position in TYPES of handlers.lua;
--- 0: the first guess
---@field may_fit boolean? the state may be why the first guesses were refused

---@class raft.fuzz.Suspect: raft.fuzz.Retyped
---@field noun "command"|"query"
---@field handler raft.machine.Handler has accepted no first guess so far
---@field tries integer

-- Lists the author's handlers whose arguments are guessed.
---@return raft.fuzz.Suspect[]
local function suspects_of(commands)
  local suspects = {}
  for _, noun in ipairs { "command", "query" } do
    for _, handler in ipairs(commands.handlers[noun]) do
      if handler.parameters[1] and not handler.types
         and not tables.contains(commands.open or {}, handler.name) then
        table.insert(suspects, { noun = noun, handler = handler, tries = 0 })
      end
    end
  end
  return suspects
end

-- After a success, only types that come earlier in TYPES are tried.
local function draw_types(commands, suspect, by_name)
  local types, generator = {}, commands.generator
  for i, name in ipairs(suspect.handler.parameters) do
    local best = suspect.types and suspect.types[i]
    if generator:number(2) == 1 then
      types[i] = best or by_name[name] or 0
    elseif best then
      types[i] = generator:number(best + 1) - 1
    else
      types[i] = commands:pick(Handlers.LIKELY_TYPES)
    end
  end
  return types
end

-- Returns whether the call has succeeded, and else whether it was well-formed.
local function call(commands, runner, noun, value)
  local caller = commands:caller()
  local ok, answer = runner:play(runner:step(
    noun == "command" and "propose" or "query", value, caller))
  if ok and noun == "command" then
    commands:note(value, answer, caller)
    return answer ~= false, true
  end
  local _, code = refusal.of_service(answer, "apply_failed")
  return ok, code ~= nil and code ~= "invalid"
end

-- A call may succeed only because the state has changed. So each new type must
-- prove necessary: just before, the same call must fail with the first guess in
-- its place. Returns whether the first guesses have succeeded.
local function try(commands, runner, suspect, types, by_name)
  local handler, noun, changed = suspect.handler, suspect.noun, {}
  handler.retyped = nil
  local first = commands:invent(noun, { handler })
  handler.retyped = { types = types }
  local value = commands:invent(noun, { handler })
  handler.retyped = suspect
  for i, position in ipairs(types or {}) do
    if position > 0 then
      table.insert(changed, i + 1)
    end
  end
  for _, at in ipairs(changed) do
    if call(commands, runner, noun, tables.copy(value, { [at] = first[at] }))
    then
      return not changed[2]
    end
  end
  local ok, is_valid = call(commands, runner, noun, value)
  if not changed[1] then
    suspect.may_fit = suspect.may_fit or is_valid
    return ok
  elseif ok then
    suspect.types = types
    for i, name in ipairs(handler.parameters) do
      by_name[name] = types[i]
    end
  end
  return false
end

-- Returns the suspects that refuse a call on a new state. In a used state, the
-- few guessed names may all be taken, so that a value of another type would
-- succeed only because it is still free.
local function refusing_at_once(commands, runner)
  local suspects = {}
  for _, suspect in ipairs(suspects_of(commands)) do
    if runner.work < WORK_MAX then
      runner:reset()
      commands:forget()
      if try(commands, runner, suspect) then
        suspect.handler.retyped = nil
      else
        table.insert(suspects, suspect)
      end
    end
  end
  return suspects
end

-- Returns the suspects that remain, with the types that have succeeded.
local function run_trials(commands, runner)
  local suspects, by_name = refusing_at_once(commands, runner), {}
  local generator, user_commands = commands.generator, commands:user_commands()
  for calls = 0, CALLS_MAX - 1, 2 do
    local share = math.max(calls / CALLS_MAX, runner.work / WORK_MAX)
    if not suspects[1] or share >= 1 then
      break
    elseif calls % SEQUENCE_CALLS == 0 or runner.failure then
      runner:reset()
      commands:forget()
      if runner.failure then
        break
      end
    elseif runner.tick_at and generator:number(PAUSE_ODDS) == 1 then
      runner:play(runner:step("advance",
        math.min(runner:until_tick(), PAUSE_MAX_US)))
    end
    local at = generator:number(#suspects)
    suspects[at].tries = suspects[at].tries + 1
    local types = share >= FIRST_SHARE and suspects[at].tries > FIRST_TRIES
      and draw_types(commands, suspects[at], by_name) or nil
    if try(commands, runner, suspects[at], types, by_name) then
      table.remove(suspects, at).handler.retyped = nil
    end
    -- A suspect may need an earlier call.
    call(commands, runner, "command", commands:invent("command", user_commands))
  end
  runner:close()
  return suspects
end

--- Sets 'retyped' in the handlers that accept none of the first guesses.
---@param commands raft.fuzz.Commands
---@param options { sandbox: boolean?, machine_options: any }
---@param sources string the text of the machine's files
---@param new_commands function makes a generator that keeps its first guesses
function retype.correct(commands, options, sources, new_commands)
  if not suspects_of(commands)[1] then
    return
  end
  local machine = commands.subject.machine
  local key = sources .. select(2, core.encode { options.machine_options })
  if not known[machine] or known[machine].key ~= key then
    local given = { machine = machine, seed = 1, sandbox = options.sandbox,
      machine_options = options.machine_options }
    known[machine] = { key = key, suspects = run_trials(
      new_commands(machine, given), Runner.new(machine, given, {})) }
  end
  for _, suspect in ipairs(known[machine].suspects) do
    local handler = commands.handlers:find({ suspect.handler.name },
      suspect.noun)
    if handler then
      handler.retyped = suspect
    end
  end
end

return retype
