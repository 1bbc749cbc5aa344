-- SPDX-License-Identifier: MIT
--
-- clients.lua - runs the clients of a workload and checks their results.
--
-- workload/kinds.lua says which operations a workload has. Each client repeats
-- them and writes them to the history of the cluster. After all faults have
-- ended, workload/final.lua reads all keys.
--
-- As in Jepsen, the history identifies a client by a "process" number. A
-- process may have only one unfinished operation, and an operation with an
-- unknown outcome never finishes. So its client continues under a new number.
--
-- A workload object keeps no per-run state, so it can be reused for many runs.
-- maelstrom/clients.lua replaces some methods, and uses their arguments "_".

local Run = require "raft.internal.harness.workload.run"
local check_evidence = require "raft.internal.checker.evidence"
local checkers = require "raft.internal.checker.checkers"
local cycle = require "raft.internal.harness.nemesis.cycle"
local final = require "raft.internal.harness.workload.final"
local history = require "raft.history"
local judges = require "raft.internal.harness.workload.judge"
local promises = require "raft.internal.checker.promises"
local objects = require "raft.internal.checker.promises.objects"
local optimistic = require "raft.internal.harness.workload.optimistic"
local refusal = require "raft.internal.support.refusal"
local transactions = require "raft.internal.checker.transactions"

---@class BuiltInWorkload: Workload
---@field name string such as "register"
---@field kind table the workload's definition in workload/kinds.lua
---@field options table the validated options
---@field weights table<string, integer> how often each operation is chosen
---@field total integer the sum of the weights
---@field concurrency integer
---@field machine string
---@field is_maelstrom boolean? not public: workload.maelstrom has made it
---@field is_custom boolean? workload.custom has made it
local Workload = { names_machine = true } -- see traits.lua
Workload.__index = Workload

-- ---- state of a run --------------------------------------------------------

-- Maps each cluster to its WorkloadRun objects, by workload name.
local runs = setmetatable({}, { __mode = "k" })

---@class WorkloadPart a workload that shares its cluster with others
---@field name string its name in that cluster, such as "set"; a repeated kind
--- gets its position in the list appended, as in "set2"
---@field sub_machine string? the name of its machine in raft.machines.rooms,
--- which combines several machines into one; nil: all parts use one machine
---@field initial any the initial state of its model

-- Returns the state of a workload in a cluster and creates it if necessary.
-- 'as' is the WorkloadPart, or nil if the cluster has only this workload.
function Workload:run_of(cluster, as)
  local name = as and as.name or self.name
  runs[cluster] = runs[cluster] or {}
  runs[cluster][name] = runs[cluster][name] or Run.new(name)
  return runs[cluster][name]
end

-- ---- operations ------------------------------------------------------------

-- Members measure the age of their data with their own clocks, which may drift
-- from the clock of the history. So the history's check lets a stale read see
-- data that is slightly older than the option max_age allows.
local CLOCK_FACTOR, CLOCK_MARGIN_US = 17 / 16, 1000

-- Returns the maximum age of the data that a read may see, or nil if no such
-- bound applies.
local function max_age_of(self, process, operation)
  return operation.query and process ~= judges.FINAL
    and self.options.max_age or nil
end

-- Returns the options for a query. If the workload makes stale reads with a
-- max_age, the reads of the client "final" are linearizable instead, so that
-- they see all acknowledged writes. So are those of a workload with promises,
-- whose clients "final-N" ask for the member's own state.
local function read_options(self, process)
  local o = self.options
  if (o.max_age or o.promises) and process == judges.FINAL then
    return { read = "linear" }
  elseif o.promises and type(process) == "string" then
    return { read = "stale" }
  end
  return { read = o.read,
           max_age = o.max_age and ("%.0fus"):format(o.max_age) }
end

function Workload:call(client, process, operation, as)
  if operation.http then
    return self.kind.try_http(client.cluster, operation.http,
      self.options.timeout)
  elseif self.kind.is_optimistic and client.handle.kind ~= "service" then
    return optimistic.run(client, operation.command[2],
      read_options(self, process))
  end
  local verb = operation.query and "query" or "propose"
  local value = operation.query or operation.command
  if as and as.sub_machine then
    value = { as.sub_machine, value }
  end
  return client:try(verb, value,
    operation.query and read_options(self, process) or nil)
end

local function raised(self, operation, message)
  error(("workload %s: expected an answer to %s, got an error of the"
    .. " machine: %s"):format(self.name, operation.f, tostring(message)), 0)
end

--- Extracts the value to record in the history from an operation's result.
---@param f string the operation
---@param result any
---@param input any the value of the operation
function Workload:observe(f, result, input)
  local see = self.kind.seen[f]
  return see and see(result, input)
end

--- Returns whether a service's refusal stands for the result nil.
---@param f string the operation
---@param code string the code that the service chose
---@return boolean
function Workload:is_answer(f, code)
  return self.is_custom == true and self.kind.refusals[f] == code
end

--- Performs one operation and records it.
---@return boolean? ok false: it was not applied; nil: unknown
---@return any seen the value recorded in the history, or the error code
---@return string? message of the error
function Workload:perform(cluster, client, process, operation, as)
  local record = cluster:history()
  local number = record:invoke(process,
    as and as.name .. "." .. operation.f or operation.f, operation.key,
    operation.value, cluster:now())
  local age = max_age_of(self, process, operation)
  if age then
    record:allow_age(number, age * CLOCK_FACTOR + CLOCK_MARGIN_US)
  end
  local ok, result, code, detail = self:call(client, process, operation, as)
  local is_refused = self.is_custom and detail and detail.refused
  if is_refused and self:is_answer(operation.f, code) then
    ok, result = true, nil
  end
  if ok then
    local seen = self:observe(operation.f, result, operation.value)
    record:ok(number, seen, cluster:now(), client.answered_by or nil)
    if operation.on_ok then
      operation.on_ok(seen)
    end
    return true, seen
  elseif code == "apply_failed" then
    raised(self, operation, result)
  elseif operation.query or operation.is_read or is_refused
         or refusal.is_certain(code) then
    record:fail(number, cluster:now(), code)
    if is_refused then
      result = result .. "; if that means nil, use the option refusals"
    end
    return false, code, result
  end
  record:info(number, cluster:now(), code)
  return nil, code, result
end

function Workload:generate(draw, run, _)
  local at = draw(self.total)
  for _, word in ipairs(self.kind.words) do
    at = at - self.weights[word]
    if at <= 0 then
      return self.kind.operations[word](draw, run, self.options)
    end
  end
end

local function draw_from(cluster)
  return function (bound)
    return cluster:random(bound)
  end
end

-- A service may keep a promise such as read-your-writes only at one member. A
-- client that is given its member stays there after a timeout.
function Workload:client_of(cluster, _)
  local home
  for _, name in ipairs(self.options.promises or {}) do
    if cluster.handle.kind == "service" and not promises.FINAL[name] then
      home = #cluster.clients % cluster.member_count + 1
    end
  end
  return cluster:client(home, { session = self.options.session,
    timeout = ("%.0fus"):format(self.options.timeout) })
end

function Workload:pause_us(cluster, _, _)
  return cycle.draw(cluster, { 1, 2 * self.options.pause })
end

--- Repeats operations until the duration of the scenario is over.
---@param cluster Cluster
---@param process integer the client's number in the history, from 1
---@param as WorkloadPart?
function Workload:client(cluster, process, as)
  local run, draw = self:run_of(cluster, as), draw_from(cluster)
  local client, client_state = self:client_of(cluster, process),
    { due = cluster:now() }
  run.clients = run.clients + 1
  while cluster:is_running() do
    local operation = self:generate(draw, run, client_state)
    if self:perform(cluster, client, process, operation, as) == nil then
      process = history.next_process(process)
    end
    cluster:sleep(("%.0fus"):format(self:pause_us(cluster, run, client_state)))
  end
end

--- Reads all keys, after the faults have ended and the clients have stopped.
---@param cluster Cluster
---@param as WorkloadPart?
function Workload:finish(cluster, as)
  local awaited, wants_replicas = {}, false
  for _, name in ipairs(self.options.promises or {}) do
    if promises.FINAL[name] then
      awaited[#awaited + 1] = name
    end
    wants_replicas = wants_replicas or name == "replicas-agree"
  end
  local may_lag = awaited[1] ~= nil
  if self.kind.has_transactions then
    may_lag = cluster.handle:isolation() ~= "strict-serializable"
  end
  if self.options.final_delay then
    cycle.sleep(cluster, self.options.final_delay)
  end
  final.run(cluster, { name = self.name, drains = self.kind.drains,
    operations = self.kind.final(self:run_of(cluster, as), draw_from(cluster)),
    wants_replicas = wants_replicas,
    converge = may_lag and self.options.converge or 0,
    perform = function (client, process, operation)
      return self:perform(cluster, client, process, operation, as)
    end,
    has_converged = function ()
      local whole = cluster:history()
      local record = as and Workload.part_of(whole, as) or whole
      if self.kind.has_transactions then
        return not transactions.has_lost(record)
      end
      return checkers.promises.judge(record,
        { model = self.kind.model, promises = awaited }) == true
    end })
end

-- With this in place of chance, a transaction writes, and a transfer is small.
local function draw_second(bound)
  if type(bound) == "table" then
    return bound[2] or bound[1]
  end
  return math.min(bound, 2)
end

--- Returns a function that makes further commands which store something.
---@param cluster Cluster
---@return (fun(): table)? writer nil: the option mix has no such operation
function Workload:writer(cluster)
  local run, words = self:run_of(cluster), {}
  for _, word in ipairs(self.kind.words) do
    local writes = run.may_write[word]
    if type(self.kind.model) == "string" or not self.is_custom then
      writes = check_evidence.ROLES[word] == "write"
    end
    if writes and self.weights[word] > 0 then
      table.insert(words, word)
    end
  end
  if not words[1] or run.has_http then
    return nil
  end
  -- The state may allow only one of a user's commands, so each try draws anew.
  return function ()
    local generate = self.kind.operations[cluster:random(words)]
    return generate(draw_second, run, self.options).command
  end
end

-- ---- checks ----------------------------------------------------------------

--- Extracts the operations of one workload from a history that several
-- workloads share.
---@param whole History
---@param as { name: string, model: string|table|nil }|WorkloadPart
---@return History
function Workload.part_of(whole, as)
  local head, numbers = as.name .. ".", {}
  local part = history.new { model = as.model, initial = as.initial }
  part.was_sorted, part.isolation = whole.was_sorted, whole.isolation
  part.has_two_orders = whole.has_two_orders
  for _, event in ipairs(whole:events()) do
    local number = numbers[event.operation]
    if event.type == "invoke" and event.f:sub(1, #head) == head then
      numbers[event.operation] = part:invoke(event.process,
        event.f:sub(#head + 1), event.key, event.value, event.time)
      part.operations[numbers[event.operation]].line
        = whole.operations[event.operation].line
      if event.age then
        part:allow_age(numbers[event.operation], event.age)
      end
    elseif event.type == "ok" and number then
      part:ok(number, event.value, event.time, event.member)
    elseif number then
      part[event.type](part, number, event.time, event.reason)
    end
  end
  return part
end

-- Final reads that were interrupted may have seen replicas before they agreed.
local function without_final_reads(operations)
  local list = {}
  for _, operation in ipairs(operations) do
    if not objects.is_final(operation.process) then
      list[#list + 1] = operation
    end
  end
  return list
end

local STATES = 2000000 -- the default limit of a search for linearizability

-- Checks the invariant of the workload (workload/judge.lua), and then its
-- history. With the option 'promises', checks only these.
local function by_model(self, record, is_cut_short)
  local claim = { model = self.kind.model, states = self.options.states,
    promises = self.options.promises }
  if not self.kind.has_transactions then
    claim.states = claim.states or STATES
  end
  local invariant = not (self.is_custom or claim.promises) and judges[self.name]
  if invariant then
    local ok, message, detail = invariant(record.operations, self.kind)
    if ok == false or ok == nil and not is_cut_short then
      -- Of a wrong sum, only the search can say when it went wrong.
      return false, message, detail or record:check(claim)
    end
  elseif claim.promises and is_cut_short then
    record = { operations = without_final_reads(record.operations) }
  end
  return checkers.find(claim.model, claim.promises).judge(record, claim)
end

--- Checks a history with the workload's model, and then with the user's judge.
---@param whole History
---@param as WorkloadPart?
---@return boolean? ok nil: it could not be decided within the limits
---@return string? message
---@return table? detail what history:check() returned
function Workload:judge(whole, as)
  local record = as and Workload.part_of(whole, as) or whole
  local name = as and as.name or self.name
  if not record.operations[1] and whole.is_cut_short then
    return true
  elseif not record.operations[1] then
    return false, name .. ": expected operations to check, got none"
  end
  local ok, message, detail = true, nil, nil ---@type boolean?, string?, table?
  if self.kind.model then
    ok, message, detail = by_model(self, record, whole.is_cut_short)
    message = message and name .. ": " .. message
  end
  if ok and not (detail or self.kind.judge) then
    return true
  elseif ok == false or not self.kind.judge or whole.is_cut_short then
    return ok, message, detail
  end
  local is_accepted, why, own_detail = self.kind.judge(record)
  whole.odd_verdict = whole.odd_verdict or record.odd_verdict
  if not is_accepted then
    return is_accepted, name .. ": " .. why, own_detail
  end
  return ok, message, detail or own_detail
end

--- Checks the history of an interrupted run (history.is_cut_short), in which
--- a user's own judge might miss the final reads.
Workload.judge_so_far = Workload.judge

return Workload
