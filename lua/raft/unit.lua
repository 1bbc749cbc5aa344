-- SPDX-License-Identifier: MIT
--
-- unit.lua - raft.unit: a machine for a test that is written in straight lines.
--
--   local locks = raft.unit "locks.lua"
--   assert(locks:propose { "acquire", "door", "ann", "10min" })
--   locks:advance "10min"
--   assert(locks:state().held.door == nil)
--
-- The machine runs on a simulated member (unit/member.lua). Its mistakes, and
-- those in the arguments, raise an error at the test's line.

local arguments = require "raft.internal.harness.unit.arguments"
local backend_state = require "raft.internal.harness.backend.state"
local findings = require "raft.internal.harness.unit.findings"
local keys = require "raft.internal.client.common.keys"
local member = require "raft.internal.harness.unit.member"
local quantity = require "raft.internal.support.quantity"
local scenario_machine = require "raft.internal.harness.scenario.machine"
local tables = require "raft.internal.support.tables"
local upgrade_trial =
  require "raft.internal.harness.scenario.result.upgrade_trial"
local user_line = require "raft.internal.support.user_code.user_line"

---@class raft.Unit
---@field member raft.unit.Member? nil once it is closed
---@field ended string? why it is closed
---@field broken_state string? the encoded state that has broken an invariant
---@field dir string? of the test's file
---@field caller string
---@field is_quiet boolean?
---@field machine table that in force, as scenario/machine.lua describes one
---@field findings raft.unit.Findings
local Unit = {}

---@class raft.unit.Call
---@field unit raft.Unit
---@field call Call
local Call = {}

-- ---- running ----------------------------------------------------------------

local function member_of(self, where)
  if not self.member then
    user_line.raise(("%s: %s"):format(where, self.ended))
  end
  return self.member --[[@as raft.unit.Member]]
end

local function close(self, why)
  if self.member then
    self.member.handle:close()
    self.member, self.ended = nil, why
  end
end

local function conclude(self, where, ok, ...)
  local failure = nil
  if not ok then
    failure = ...
  end
  if not self.is_quiet then
    self.findings:print()
  end
  local mistakes = self.findings:mistakes(failure)
  if failure then
    if where ~= "unit:upgrade" then -- the member still has the old state
      self.broken_state = self.member:broken_state()
    end
    close(self, "the machine has failed before: " .. failure)
  end
  if mistakes then
    user_line.raise(where .. ": " .. mistakes)
  end
  return ...
end

-- Runs job(member) in the member's coroutine, and returns its results.
local function run(self, where, job)
  local unit_member = member_of(self, where)
  return conclude(self, where, unit_member:run(function()
    return job(unit_member)
  end))
end

-- ---- calls ------------------------------------------------------------------

local SCHEMAS = {
  propose = { caller = { "string" }, key = { "string" },
              wait = { "duration" } },
  query = { caller = { "string" }, wait = { "duration" } },
}

-- The back end gives every failure a detail, a real client only some.
local function as_client(...)
  local ok, message, code, detail = ...
  if not ok and not (detail and detail.refused) then
    return nil, message, code, nil
  end
  return ...
end

-- Checks the arguments of a call, and returns the job that starts it.
local function sender(self, where, verb, value, options)
  local o = arguments.options(where, options, SCHEMAS[verb])
  local name = arguments.caller(where, o.caller or self.caller)
  local problem = o.key and keys.problem(o.key, o.wait)
  if problem then
    user_line.raise(where .. ": " .. problem)
  end
  arguments.value(where, value)
  local number = member_of(self, where):caller_for(name)
  if not number then
    user_line.raise(where .. ": expected at most 64 callers with open calls")
  end
  return function(unit_member)
    return unit_member:send(number, name, verb, value,
      { key = o.key, wait = options and options.wait })
  end
end

local function request(self, where, verb, value, options)
  local send = sender(self, where, verb, value, options)
  return as_client(run(self, where, function(unit_member)
    return send(unit_member):try()
  end))
end

local function new_call(self, where, verb, value, options)
  local call = run(self, where, sender(self, where, verb, value, options))
  return setmetatable({ unit = self, call = call }, Call)
end

--- Sends a command, and returns what client:propose would.
---@param command any
---@param options raft.unit.CallOptions?
---@return true? ok
---@return any result the machine's answer; on failure: the error message
---@return any code
---@return table? detail
function Unit:propose(command, options)
  return request(self, "unit:propose", "propose", command, options)
end

--- Sends a query, and returns what client:query would.
---@param query any
---@param options raft.unit.CallOptions?
---@return true? ok
---@return any result the machine's answer; on failure: the error message
---@return string? code
---@return table? detail
function Unit:query(query, options)
  return request(self, "unit:query", "query", query, options)
end

--- Like unit:propose, but returns a call at once, while the command waits.
---@param command any
---@param options raft.unit.CallOptions?
---@return raft.unit.Call call
function Unit:send_propose(command, options)
  return new_call(self, "unit:send_propose", "propose", command, options)
end

--- Like unit:query, but returns a call at once, while the query waits.
---@param query any
---@param options raft.unit.CallOptions?
---@return raft.unit.Call call
function Unit:send_query(query, options)
  return new_call(self, "unit:send_query", "query", query, options)
end

--- Returns whether the call has ended.
---@return boolean
function Call:is_done()
  return self.call:is_done()
end

--- Lets time pass until the call has ended, and returns its results.
---@return true? ok
---@return any result the machine's answer; on failure: the error message
---@return any code
---@return table? detail
function Call:wait()
  return as_client(run(self.unit, "call:wait", function()
    return self.call:try()
  end))
end

--- Ends the call with the code "cancelled". A command leaves its wait queue.
---@return boolean was_active
function Call:cancel()
  return run(self.unit, "call:cancel", function()
    return self.call:cancel()
  end)
end

local EVENTS = { after = { "string", default = "0-0" }, prefix = { "string" },
  caller = { "string" } }

--- Returns the events of a service's topic, as client:watch delivers them.
---@param topic string a topic of the service
---@param options raft.unit.EventOptions?
---@return raft.client.Event[] events
function Unit:events(topic, options)
  local where, list = "unit:events", {}
  local o = arguments.options(where, options, EVENTS)
  repeat
    local ok, answer, code = request(self, where, "query",
      { "events", topic, o.after, o.prefix }, { caller = o.caller })
    if not ok then
      user_line.raise(("%s: %s (%s)"):format(where, answer, code))
    elseif type(answer) ~= "table" or not answer.events then
      user_line.raise(where .. ": expected a machine made with raft.service")
    end
    tables.append(list, answer.events)
    o.after = answer.position
  until not answer.more
  return list
end

-- ---- time, state ------------------------------------------------------------

--- Lets time pass. Every timer that is due by its end has fired on return.
--- Ticks come exactly when the machine wants them, and at the end of this call.
---@param duration string such as "10min"
function Unit:advance(duration)
  local us, message = quantity.duration(duration)
  if not us then
    user_line.raise("unit:advance: " .. message)
  end
  run(self, "unit:advance", function(unit_member)
    unit_member:pass(us + select(2, unit_member:clock()))
    unit_member:tick()
  end)
end

--- Returns the machine's clock, in microseconds since 1970. Each log entry
--- advances that clock by a microsecond, and an upgrade by a millisecond.
---@return integer time
function Unit:time()
  local wall, lead = member_of(self, "unit:time"):clock()
  return wall + lead
end

local SEED = { seed = { "whole", min = 1, max = 2 ^ 31 - 1, required = true } }

--- Decides what entry.random returns from now on, whatever calls came before.
--- This lasts until a restart.
---@param seed integer from 1 to 2^31 - 1
function Unit:seed(seed)
  local o = arguments.options("unit:seed", { seed = seed }, SEED)
  member_of(self, "unit:seed"):seed(o.seed)
end

--- Returns a copy of the state, as cluster:state does. After a command or a
--- timer has broken an invariant, it returns the state that broke it.
---@return any state
function Unit:state()
  if self.broken_state then
    return backend_state.decode(self.broken_state)
  end
  local ok, state = member_of(self, "unit:state"):state()
  if not ok then
    user_line.raise("unit:state: " .. state)
  end
  return state
end

-- ---- life cycle -------------------------------------------------------------

--- Takes a snapshot, ends the member's process, and starts a new one, which
--- restores that snapshot. A machine without snapshots replays its log.
function Unit:restart()
  -- The second way loads the machine once more, which takes milliseconds.
  local has_snapshots = member_of(self, "unit:restart"):state()
    or scenario_machine.snapshots_of(self.machine)()
  local problem = run(self, "unit:restart", function(unit_member)
    unit_member:tick()
    local why = has_snapshots and unit_member:snapshot()
    if not why then
      unit_member:restart()
    end
    return why
  end)
  if problem then
    user_line.raise("unit:restart: " .. problem)
  end
end

local UPGRADE = { machine_options = { "any" }, renames = { "renames" },
  variables = { "variables" } }

--- Changes the machine's code, as admin:upgrade does. If that fails, it raises
--- an error, and the old code goes on. It prints the warnings of a real upgrade
--- as remarks. `allow = { "migrate" }` hides them.
---@param machine string a Lua file or a module
---@param options raft.unit.UpgradeOptions?
function Unit:upgrade(machine, options)
  local where = "unit:upgrade"
  local path = arguments.machine(where, machine, self.dir)
  local o = arguments.options(where, options, UPGRADE)
  arguments.value(where .. ": option machine_options", o.machine_options)
  local versions = member_of(self, where).cluster.versions
  versions.records[path] = nil -- only a first upgrade would keep the old state
  local ok, message = run(self, where, function(unit_member)
    local is_done, why = unit_member.cluster:upgrade(path, o)
    if is_done then
      self.machine = { machine = path, sandbox = self.machine.sandbox,
        options = o.machine_options or self.machine.options }
    end
    return is_done, why
  end)
  if not ok then
    user_line.raise(where .. ": " .. message)
  elseif versions.records[path].before then
    self.findings:remark(upgrade_trial.run(versions, versions.records[path],
      member_of(self, where).cluster.handle:entries()))
  end
end

--- Frees the machine. The garbage collector does that too.
function Unit:close()
  close(self, "expected an open machine, got a closed one")
end

local function finish_class(name, class)
  user_line.check_calls(name, class)
  local methods = tables.copy(class)
  class.__index, class.__metatable = methods, name
end

finish_class("unit", Unit)
finish_class("call", Call)
Unit.__close = Unit.close

local OPEN = {
  allow = { "table" },
  caller = { "string", default = "" },
  instructions = { "whole", min = 1000, default = 10000000 },
  machine_options = { "any" },
  memory = { "size" },
  quiet = { "boolean" },
  sandbox = { "boolean" },
  seed = { "whole", default = 1 },
  strict = { "boolean" },
  time = { "any", default = "2026-01-01" },
}

local unit = {}

--- raft.unit: starts a machine for a test, on one simulated member.
---@param machine string a module, or a Lua file beside the calling file or in
--- the current directory
---@param options raft.unit.Options?
---@return raft.Unit unit
function unit.open(machine, options)
  local where = "raft.unit"
  local dir = (user_line.file() or ""):match "^.*/"
  local path = arguments.machine(where, machine, dir)
  local o = arguments.options(where, options, OPEN)
  local time = arguments.time(where, o.time)
  arguments.value(where .. ": option machine_options", o.machine_options)
  local self = setmetatable({ dir = dir, is_quiet = o.quiet,
    caller = arguments.caller(where, o.caller) }, Unit)
  self.machine = { machine = path, options = o.machine_options,
    sandbox = o.sandbox, memory = o.memory, instructions = o.instructions }
  self.member = member.new(self.machine, o.seed, time)
  self.findings = findings.new(self.member.handle, o.allow or {}, o.strict)
  run(self, where, function(unit_member) unit_member:start() end)
  return self
end

return unit
