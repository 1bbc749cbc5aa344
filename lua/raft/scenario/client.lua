-- SPDX-License-Identifier: MIT
--
-- client.lua - a client of the cluster in a scenario.
--
--   local client = cluster:client()
--   local old = client:propose { "set", "x", 1 }       -- raises if it fails
--   local ok, x, code, detail = client:try("query", { "get", "x" })
--   local call = client:start("propose", { "set", "x", 2 })
--   cluster:crash(1)
--   print(call:wait())                                  -- or call:try()
--
-- A call suspends the calling coroutine while simulated time advances. If the
-- call fails, propose, query and wait raise an error at the user's line,
-- whereas try returns nil and the error.

local arguments = require "raft.scenario.arguments"
local core = require "raft.core"
local evidence = require "raft.scenario.evidence"
local line = require "raft.client.line"
local messages = require "raft.support.messages"
local refusal = require "raft.support.refusal"
local result_calls = require "raft.scenario.result.calls"
local user_line = require "raft.support.user_line"

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

---@class ClientOptions
---@field session boolean? true (the default): the client has a session, so its
--- commands are applied exactly once
---@field only boolean? if true, the client contacts only the member that was
--- passed to cluster:client
---@field timeout string? timeout of each call, such as "3s"

---@class QueryOptions
---@field read string? "linear" (the default), "lease", "follower" or "stale"
---@field max_age string? maximum age of the data that a stale read may see,
--- "100ms"
---@field timeout string? timeout of this call
---@field index integer? a stale read needs this log index applied
---@field wait string? how long the query may wait; the timeout counts on top

---@class Call a call that was started and may have ended
---@field client Client
---@field verb string the method that started it
---@field waiting Process[]
---@field results table? the return values, as from table.pack; nil until the
--- call ends
local Call = { __metatable = "call" }

---@class Client
---@field handle raft.core.Sim see ClusterParts
---@field cluster Cluster
---@field number integer
---@field processes Processes
---@field calls table<integer, Call> calls that have not ended, by number
---@field errors table why commands have failed, see scenario/evidence.lua
local Client = {}

local scenario_client = { Client = Client, Call = Call }

-- ---- options ---------------------------------------------------------------

local VERBS = {
  propose = { "timeout" },
  query = { "index", "max_age", "read", "timeout", "wait" },
}
local ALIASES = { deadline = { alias = "timeout" } }
local READS = { linear = "read", stale = "stale", lease = "lease",
                follower = "follower" }

-- ---- calls -----------------------------------------------------------------

-- Converts raft.core's record of a finished call to the list of values that
-- Call:try returns: true and the result, or else nil, message, code and detail.
local function results_of(done)
  if done.ok then
    local result
    if #done.bytes > 0 then
      result = select(2, core.decode(done.bytes))
    end
    return { true, result, n = 2 }
  end
  local message = done.message
  if done.code == "apply_failed" and #done.bytes > 0 then
    message = tostring(select(2, core.decode(done.bytes)))
  elseif message == "" then
    message = core.errors[done.code] and core.errors[done.code].text
      or done.code
  end
  local text, own = refusal.of_service(message, done.code)
  if own then
    return { nil, text, own, { refused = true }, n = 4 }
  end
  return { nil, message, done.code, { leader = done.leader }, n = 4 }
end

local function finish(call, results)
  call.results = results
  if call.counted then
    result_calls.finish(call.counted, call.client.handle:now(), results)
  end
  if not results[1] and call.verb == "propose" then
    evidence.count_error(call.client.errors, results[2], results[3])
  end
  for _, process in ipairs(call.waiting) do
    call.client.processes:wake(process)
  end
  call.waiting = {}
end

--- Returns whether the call has ended.
---@return boolean
function Call:is_done()
  return self.results ~= nil
end

--- Waits until the call has ended.
---@return true? ok
---@return any result or, if ok is nil, the message
---@return string? code
---@return table? detail has the leader's id in 'leader', if it is known
function Call:try()
  local processes = self.client.processes
  if not self.results then
    local process = processes:current("call:try")
    self.waiting[#self.waiting + 1] = process
    processes:wait("call:try")
  end
  return unpack(self.results, 1, self.results.n)
end

--- Waits until the call has ended. Raises an error if it failed.
---@return any result
function Call:wait()
  local ok, result, code = self:try()
  if not ok then
    user_line.raise(("client:%s: %s (%s)"):format(self.verb, tostring(result),
      tostring(code)))
  end
  return result
end

local CALL = { is_done = Call.is_done, try = Call.try, wait = Call.wait }
user_line.check_calls("call", CALL)

local strict_call = user_line.strict("a call", CALL)

function Call.__index(_, key)
  if CALL[key] or key == "results" then
    return CALL[key]
  end
  return strict_call(nil, key)
end

-- ---- clients ---------------------------------------------------------------

-- Returns raft.core's name for this kind of call, and the maximum age of the
-- data that a stale read may see.
local function kind_of(where, verb, given)
  if verb ~= "query" then
    return "write"
  end
  local kind = READS[given.read or "linear"]
  local age = arguments.read_duration(where, "max_age", given.max_age)
  if not kind then
    user_line.raise(where .. ": option read: " .. select(2,
      messages.expected("one of linear, lease, follower, stale", given.read)))
  elseif age and (kind ~= "stale" or age < 1) then
    user_line.raise(where .. ": option max_age: expected "
      .. (kind == "stale" and "a time above 0" or 'read = "stale" with it'))
  elseif given.index ~= nil and (kind ~= "stale"
     or type(given.index) ~= "number" or given.index % 1 ~= 0
     or given.index < 0 or given.index >= 2 ^ 53) then
    user_line.raise(where .. ": option index: expected "
      .. (kind == "stale" and "a whole number" or 'read = "stale" with it'))
  end
  return age and "bounded" or kind, age
end

local function start(self, where, verb, value, given)
  given = arguments.check_keys(where, given, VERBS[verb], ALIASES)
  self.processes:check_stop(where)
  local kind, age = kind_of(where, verb, given)
  local ok, bytes = core.encode(value)
  if not ok then
    user_line.raise(("%s: the command cannot be sent: %s"):format(where,
      tostring(bytes)))
  end
  local call = setmetatable({ client = self, verb = verb, waiting = {},
    counted = result_calls.begin(self.cluster, verb, value) or false }, Call)
  local number, message, code = self.handle:invoke(self.number, kind, bytes,
    arguments.read_duration(where, "timeout", given.timeout)
      or self.deadline or nil, age,
    arguments.read_duration(where, "wait", given.wait), given.index)
  if number then
    self.calls[number] = call
  else
    finish(call, { nil, message, code, {}, n = 4 })
  end
  if self.ties then
    self.ties:made(self.number, call)
  end
  return call
end

local function check_verb(where, verb)
  if VERBS[verb] then
    return verb
  end
  user_line.raise(where .. ": " .. select(2,
    messages.expected('"propose" or "query"', verb)))
end

-- Proposes a command that may wait until it is ready. That takes several calls.
local function propose_waiting(self, where, command, given)
  given = arguments.check_keys(where, given, { "timeout", "wait" }, ALIASES)
  local function try(verb, value, wait_us)
    return start(self, where, verb, value, { timeout = given.timeout,
      wait = wait_us and ("%.0fus"):format(wait_us) }):try()
  end
  return line.propose({
    now = function() return self.handle:now() end,
    propose = function(value) return try("propose", value) end,
    query = function(value, wait_us) return try("query", value, wait_us) end,
    sleep = function(us) self.cluster:sleep(("%.0fus"):format(us)) end,
  }, command, arguments.read_duration(where, "wait", given.wait) or 0)
end

--- Starts a call without waiting for it.
---@param verb "propose"|"query"
---@param value any the command or query
---@param given QueryOptions?
---@return Call call has the methods wait(), try() and is_done()
function Client:start(verb, value, given)
  return user_line.wrap("call", start(self, "client:start",
    check_verb("client:start", verb), value, given))
end

--- Makes a call and waits until it has ended.
---@param verb "propose"|"query"
---@param value any the command or query
---@param given QueryOptions?
---@return true? ok
---@return any result or, if ok is nil, the message
---@return string? code
---@return table? detail has the leader's id in 'leader', if it is known
function Client:try(verb, value, given)
  if verb == "propose" and type(given) == "table" and given.wait then
    return propose_waiting(self, "client:try", value, given)
  end
  local call = start(self, "client:try", check_verb("client:try", verb),
    value, given)
  return call:try()
end

--- Proposes a command and waits until it is applied.
---@param value any the command
---@param given { timeout: string?, wait: string? }?
---@return any result what the machine returned; raises if the call fails
function Client:propose(value, given)
  if type(given) == "table" and given.wait then
    local ok, result, code = propose_waiting(self, "client:propose", value,
      given)
    if not ok then
      user_line.raise(("client:propose: %s (%s)"):format(result, code))
    end
    return result
  end
  local call = start(self, "client:propose", "propose", value, given)
  return (call:wait())
end

--- Sends a query and waits for the answer.
---@param value any the query
---@param given QueryOptions?
---@return any result what the machine returned; raises if the call fails
function Client:query(value, given)
  local call = start(self, "client:query", "query", value, given)
  return (call:wait())
end

local METHODS = { start = Client.start, try = Client.try,
                  propose = Client.propose, query = Client.query }
user_line.check_calls("client", METHODS)
local strict = user_line.strict("a client", METHODS)

function Client.__index(self, key)
  return METHODS[key] or strict(self, key)
end

--- Collects the finished calls of all clients and wakes the scenario coroutines
--- that wait for them.
---@param clients Client[]
---@return boolean any whether a call had finished
function scenario_client.collect(clients)
  local any = false
  for _, client in ipairs(clients) do
    local done = client.handle:take(client.number)
    while done do
      local call = client.calls[done.number]
      client.calls[done.number] = nil
      if call then
        finish(call, results_of(done))
      end
      any = true
      done = client.handle:take(client.number)
    end
  end
  return any
end

--- Creates a client.
---@param cluster Cluster
---@param home integer? the member that the client asks first
---@param given ClientOptions?
---@return Client
function scenario_client.new(cluster, home, given)
  local where = "cluster:client"
  given = arguments.check_keys(where, given, { "only", "session", "timeout" },
    ALIASES)
  local deadline = arguments.read_duration(where, "timeout", given.timeout)
  for _, name in ipairs { "only", "session" } do
    if given[name] ~= nil and type(given[name]) ~= "boolean" then
      user_line.raise(("%s: option %s: %s"):format(where, name,
        select(2, messages.expected("true or false", given[name]))))
    end
  end
  if given.only and not home then
    user_line.raise(where
      .. ": option only: expected a member before it, got none")
  end
  if #cluster.clients >= 64 then
    cluster:not_applicable(where .. ": expected at most 64 clients, got 65")
  end
  local client = setmetatable({
    handle = cluster.handle, processes = cluster.processes, calls = {},
    deadline = deadline or false, -- false: the default of the simulator
    ties = cluster.ties, errors = cluster.errors, cluster = cluster,
    number = cluster.handle:client(given.session ~= false, home,
      given.only or false),
  }, Client)
  cluster.clients[#cluster.clients + 1] = client
  return user_line.wrap("client", client)
end

return scenario_client
