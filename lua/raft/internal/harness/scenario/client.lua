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
--
-- Keys, waits, locks, leases, jobs, watches and mirrors run the code of
-- raft.client: see client/tasks.lua.

local arguments = require "raft.internal.harness.scenario.arguments"
local calls = require "raft.internal.harness.scenario.client.calls"
local evidence = require "raft.internal.harness.scenario.evidence"
local job = require "raft.internal.client.common.job"
local keys = require "raft.internal.client.common.keys"
local freshness = require "raft.internal.client.common.freshness"
local lease = require "raft.internal.client.common.lease"
local wait_queue = require "raft.internal.client.common.wait_queue"
local lock = require "raft.internal.client.common.lock"
local messages = require "raft.internal.support.messages"
local methods = require "raft.internal.client.common.methods"
local mirror = require "raft.internal.client.common.mirror"
local script_steps = require "raft.internal.harness.scenario.steps"
local steps = require "raft.internal.client.common.steps"
local tables = require "raft.internal.support.tables"
local tasks = require "raft.internal.harness.scenario.client.tasks"
local user_line = require "raft.internal.support.user_code.user_line"

---@class ClientOptions
---@field session boolean? whether the client has a session, so that its
--- commands are applied exactly once; default: true
---@field only boolean? whether the client contacts only the member that was
--- passed to cluster:client; default: false
---@field timeout string? the timeout of each call; default: "3s"
---@field caller string? the [name](docs/reference/callers.md#callers-in-tests)
--- that a certificate would give the client

---@class QueryOptions
---@field read raft.ReadKind? the [kind of read](docs/reference/reads.md):
--- "linear", "lease", "follower" or "stale"; default: "linear"
---@field max_age string? how old the data of a stale read may be, such as
--- "100ms"
---@field timeout string? timeout of this call; default: the client's
---@field index integer? a stale read needs this log index applied
---@field wait string? how long the query may wait. The timeout counts on top.

---@class ProposeOptions
---@field timeout string? timeout of each request; default: the client's
---@field wait string? how long a command of a service may wait to be ready
---@field key string? an idempotency key. It needs luaraft's own members.

---@class Client
---@field handle raft.core.Sim see ClusterParts
---@field cluster Cluster
---@field number integer
---@field caller string its name, or ""
---@field processes Processes
---@field calls table<integer, Call> calls that have not ended, by number
---@field errors table why commands have failed, see scenario/evidence.lua
---@field timeout_us integer|false the default timeout; false: the back end's
---@field answered_by integer|false the member that has answered its latest
--- call, if the back end tells
---@field ties Ties? see scenario/recorder.lua
---@field shared table what the tasks of raft.client keep for each client
local Client = {}

local scenario_client = { Client = Client, Call = calls.Call }

local TIMEOUT_US = 3 * 1000 * 1000 -- the default of the back ends

-- ---- options ---------------------------------------------------------------

local NO_PLACE = 1000000 -- an error level at which Lua adds no file and line

-- The options are those of raft.client, but no member tells a command's index.
local SCHEMAS = { propose = tables.copy(methods.by_name.propose.schema),
  query = methods.by_name.query.schema }
SCHEMAS.propose.index = nil
local CLIENT = { caller = { "any" }, only = { "boolean" },
  session = { "boolean" }, timeout = SCHEMAS.query.timeout }

local function checked(ok, result)
  return ok and result or user_line.raise(result)
end

local function read_options(where, verb, options)
  if not SCHEMAS[verb] then
    user_line.raise(where .. ": " .. select(2,
      messages.expected('"propose" or "query"', verb)))
  end
  local method = { name = verb, where = where, schema = SCHEMAS[verb],
    defaults = {} }
  return checked(pcall(methods.check_options, method,
    options == nil and {} or options, NO_PLACE))
end

-- Other services and programs have neither keys nor luaraft's services.
local function need_luaraft(self, where)
  local kind = self.handle.kind
  if kind == "program" or kind == "service" then
    self.cluster:not_applicable(where .. " needs members of luaraft")
  end
end

local function note_missing_lease(self)
  local kind, cluster = self.handle.kind, self.cluster
  if kind == "simulator" or kind == "processes" then
    script_steps.miss(cluster, { place = user_line.place() or cluster.place,
      name = 'read = "lease"' }, "idle_step", "is an ordinary read, since"
      .. ' leases are off; set sim_options = { lease = "200ms" }')
  end
end

local function check_caller(self, where, name)
  if type(name) ~= "string" or #name > 63 or name:find "%c" then
    user_line.raise(where .. ": option caller: "
      .. select(2, messages.expected("a name of at most 63 bytes", name)))
  elseif name ~= "" then
    need_luaraft(self, where .. ": the option caller")
  end
end

---@return Request
local function request_of(self, where, verb, value, options)
  local o = read_options(where, verb, options)
  local process = self.processes:check_stop(where)
  process.has_called, process.where = true, "client"
  if o.read == "lease" and not self.cluster.has_leases then
    note_missing_lease(self)
  end
  if o.key then
    need_luaraft(self, where .. ": the option key")
  end
  return { verb = verb, value = value, max_age = o.max_age,
    kind = o.max_age and "bounded" or calls.READS[o.read] or "write",
    timeout = o.timeout, wait = o.wait, index = o.index, key = o.key,
    sent = evidence.note_call(self.cluster, verb == "propose", value),
    read = o.read or "linear" }
end

-- ---- clients ---------------------------------------------------------------

-- Returns the steps of a command that may wait, which takes several requests.
-- Returns nil for any other request.
local function steps_of(self, request)
  if request.verb == "propose" and request.wait then
    local command = tasks.copy(request.value)
    return function(task)
      return steps.propose(task, command, { wait = request.wait,
        timeout = request.timeout, process = self,
        key = request.key })
    end
  end
end

-- Goes on with a request that a closed index has refused, as raft.client does.
local function outlast_index(task, request, ends)
  if request.verb == "propose" then
    return steps.outlast_index(task, tasks.copy(request.value),
      { timeout = request.timeout, process = task.owner, key = request.key },
      ends)
  end
  local left = math.max(1, ends - task:now())
  local wait = math.min(request.wait or 0, left - 1)
  return steps.query(task, request.value, { read = request.read, wait = wait,
    timeout = left - wait, max_age = request.max_age, index = request.index })
end

local function try(self, where, verb, value, options)
  local request = request_of(self, where, verb, value, options)
  local body = steps_of(self, request)
  if body then
    return tasks.run(self, body, where)
  end
  local ends = tasks.now(self) + (request.wait or 0)
    + (request.timeout or self.shared.timeout_us)
  local call = calls.start(self, where, request)
  local _, _, code, detail = call:try()
  if not wait_queue.has_met_index(code, detail)
     or request.key and keys.problem(request.key, true) then
    return call:try()
  end
  return tasks.run(self, function(task)
    return outlast_index(task, request, ends)
  end, where)
end

local function result_of(where, ok, result, code)
  if not ok then
    user_line.raise(("%s: %s (%s)"):format(where, tostring(result),
      tostring(code)))
  end
  return result
end

--- Like 'try', but returns a call at once. It is not repeated if a closed index
--- refuses it.
---@param verb "propose"|"query"
---@param value any
---@param options QueryOptions|ProposeOptions|nil
---@return Call call
function Client:start(verb, value, options)
  local request = request_of(self, "client:start", verb, value, options)
  local body = steps_of(self, request)
  local call = body and tasks.start(self, nil, body)
    or calls.start(self, "client:start", request)
  call.verb = verb
  local place = user_line.place()
  if place then
    table.insert(self.cluster.steps.started, { call = call, place = place })
  end
  return user_line.wrap("call", call)
end

--- Like 'propose' or 'query', but a failure raises no error.
---@param verb "propose"|"query"
---@param value any
---@param options QueryOptions|ProposeOptions|nil
---@return true? ok
---@return any result what the machine returned
---@return string? code
---@return table? detail has the leader's id in 'leader', if it is known
function Client:try(verb, value, options)
  return try(self, "client:try", verb, value, options)
end

--- Proposes a command, and returns the machine's answer. A failure raises an
--- error.
---@param value any
---@param options ProposeOptions?
---@return any result
function Client:propose(value, options)
  local where = "client:propose"
  return (result_of(where, try(self, where, "propose", value, options)))
end

--- Sends a query, and returns the machine's answer. A failure raises an error.
---@param value any
---@param options QueryOptions?
---@return any result
function Client:query(value, options)
  local where = "client:query"
  return (result_of(where, try(self, where, "query", value, options)))
end

--- Waits for the lock 'name' of raft.services, which then renews itself.
---@param name string
---@param options raft.client.LockOptions?
---@return raft.Lock? lock
---@return string? message
---@return string? code "not_ready": the wait has ended
function Client:lock(name, options)
  self.processes:check_stop("client:lock")
  need_luaraft(self, "client:lock")
  local held
  local client = self --[[@as raft.Client]] -- it has what a lock uses
  local call = lock.start(client, name, options, function(new_lock)
    held = new_lock
  end, tasks) --[[@as Call]]
  local ok, message, code = call:try()
  if not ok then
    return nil, message, code
  end
  return held
end

--- Calls fn(event) for each event of a service's 'topic', once and in order.
---@param topic string
---@param options raft.client.WatchOptions|function|nil
---@param fn raft.client.OnEvent?
---@return Call
function Client:watch(topic, options, fn)
  self.processes:check_stop("client:watch")
  need_luaraft(self, "client:watch")
  local call = tasks.start(self, nil, steps.of_watch(topic, options, fn))
  call.verb = "watch"
  return user_line.wrap("call", call)
end

--- Gets a lease of a service, which renews itself.
---@param options raft.client.LeaseOptions?
---@return raft.Lease? lease
---@return string? message
---@return string? code
function Client:lease(options)
  self.processes:check_stop("client:lease")
  need_luaraft(self, "client:lease")
  local new_lock, message, code = lease.grant(self, options, tasks)
  return new_lock, message, code
end

--- Waits for the oldest free job of a queue, which then renews itself.
---@param queue string the queue's name
---@param options raft.client.TakeOptions?
---@return raft.Job? job
---@return string? message
---@return string? code "not_ready": the wait has ended
function Client:take(queue, options)
  self.processes:check_stop("client:take")
  need_luaraft(self, "client:take")
  local taken, message, code = job.take(self, queue, options, tasks)
  return taken, message, code
end

---@class ScenarioMirror: Call, raft.client.MirrorMethods

--- Calls fn(items, changes) with a copy of the store's keys with a prefix.
---@param prefix string|{ collection: string } the beginning of the keys, or
--- the name of a collection
---@param options raft.client.MirrorOptions|raft.client.OnMirror|nil
---@param fn raft.client.OnMirror?
---@return ScenarioMirror
function Client:mirror(prefix, options, fn)
  self.processes:check_stop("client:mirror")
  need_luaraft(self, "client:mirror")
  local body, report, copy = mirror.steps(prefix, options, fn)
  local call = tasks.start(self, nil, body, report)
  call.verb = "mirror"
  return freshness.extend(user_line.wrap("call", call), copy, self, tasks)
end

local METHODS = { start = Client.start, try = Client.try, lock = Client.lock,
  propose = Client.propose, query = Client.query, watch = Client.watch,
  lease = Client.lease, take = Client.take, mirror = Client.mirror }
user_line.check_calls("client", METHODS)
local strict = user_line.strict("a client", METHODS)

function Client.__index(self, key)
  return METHODS[key] or strict(self, key)
end

--- Collects the finished calls of all clients and wakes the scenario coroutines
--- that wait for them.
---@param clients (Client|WorkerHandle)[]
function scenario_client.collect(clients)
  for _, client in ipairs(clients) do
    if getmetatable(client) == Client then
      calls.collect(client --[[@as Client]])
    else
      client:collect()
    end
  end
end

--- Creates a client.
---@param cluster Cluster
---@param home integer? the member that the client asks first
---@param options ClientOptions?
---@return Client
function scenario_client.new(cluster, home, options)
  local where = "cluster:client"
  options = arguments.options(where, options, CLIENT)
  local timeout_us = options.timeout or cluster.client_timeout_us or nil
  if options.only and not home then
    user_line.raise(where
      .. ": option only: expected a member before it, got none")
  end
  if #cluster.clients >= 64 then
    cluster:not_applicable(where .. ": expected at most 64 clients, got 65")
  end
  local client = setmetatable({
    handle = cluster.handle, processes = cluster.processes, calls = {},
    timeout_us = timeout_us or false, answered_by = false,
    shared = { timeout_us = timeout_us or TIMEOUT_US, watched_locks = 0 },
    ties = cluster.ties, errors = cluster.errors, cluster = cluster,
    caller = options.caller or "",
  }, Client)
  check_caller(client, where, client.caller)
  client.number = cluster.handle:client(options.session ~= false, home,
    options.only or false, client.caller:match ".+")
  cluster.clients[#cluster.clients + 1] = client
  return user_line.wrap("client", client)
end

return scenario_client
