-- SPDX-License-Identifier: MIT
--
-- recorder.lua - keeps the history of a workload together with a recorded run.
--
-- A recorded run (a schedule) lists the calls of its clients, but not which
-- operation of the workload each call was. This module adds that information
-- while a run is recorded, so that a replay has a history too, and can be
-- checked:
--
--   { at = "1.6s", "invoke", 1, "write", { "set", "register/3", 8 },
--     op = { f = "write", key = 3, value = 8, saw = "nothing" } }
--
-- 'op' has the fields f (the operation's name), key and value of the history's
-- operation. A history calls each client a "process", as Jepsen does; if the
-- client has a name such as "final" instead of a number, op.process holds it.
-- A replay normally records the machine's result as the operation's output. If
-- op.saw is "nothing", it records nil, and if op.saw is "value", it records
-- op.value. If the workload has a method observe(self, f, result), that method
-- computes the output instead. For a stale read, op.age is the maximum age of
-- the data that the read may see, in microseconds (see history:allow_age).
--
-- The Nth call of a client corresponds to its Nth "invoke" row in the schedule,
-- even if the call was refused. A failed call whose effect is uncertain has the
-- outcome "info" (unknown) in the history.
--
-- No row can stand for an operation that takes several requests, such as a
-- command that waits or is repeated. If there is one, no row gets an 'op'.

local core = require "raft.core"
local history = require "raft.history"
local refusal = require "raft.internal.support.refusal"
local traits = require "raft.internal.harness.workload.traits"

local recorder = {}

---@class Ties maps the calls of clients to the operations of a history
---@field history History
---@field calls table<integer, (table|false)[]> by client
---@field latest table<integer, table> by client: its latest link
---@field has_steps boolean? an operation has taken several requests
local Ties = {}
Ties.__index = Ties

--- Creates an empty mapping from client calls to history operations.
---@param recorded History the history that the workload writes
---@return Ties
function recorder.new(recorded)
  return setmetatable({ history = recorded, calls = {}, latest = {}, last = 0 },
    Ties)
end

-- Returns the history's newest operation, unless it has ended or has a call.
local function awaiting_call(self)
  local operations = self.history.operations
  local operation = operations[#operations]
  if operation and not operation.outcome and operation.number > self.last then
    return operation
  end
end

-- Returns whether an operation is still open although its call has failed.
local function is_retried(tie)
  local results = tie.call.results
  return results ~= nil and not results[1] and not tie.operation.outcome
end

--- Records that a lock, a watch or a command that waits begins.
function Ties:begin_steps()
  if awaiting_call(self) then
    self.has_steps = true
  end
end

--- Records a client call, and links it to the history's newest operation,
--- unless that operation has ended or already has a call.
---@param client integer number of the client
---@param call Call? nil: it is made in the background, for no operation
function Ties:made(client, call)
  local list = self.calls[client] or {}
  self.calls[client] = list
  local operation, latest = awaiting_call(self), self.latest[client]
  local tie = false ---@type table|false
  if call and operation then
    tie = { operation = operation, call = call }
    self.last, self.latest[client] = operation.number, tie
  elseif call and latest and is_retried(latest) then
    self.has_steps = true
  end
  list[#list + 1] = tie
end

-- ---- what a history takes from an answer -----------------------------------

local function is_same(left, right)
  if type(left) ~= "table" or type(right) ~= "table" then
    return left == right
  end
  local ok, bytes = core.encode(left)
  local again, others = core.encode(right)
  return ok and again and bytes == others
end

-- Where the output of an operation in the history can come from: the machine's
-- answer, nothing (the output is nil), or the operation's own input. For each
-- operation name, sources_of chooses the first source that reproduces the
-- outputs which the workload recorded for all successful calls.
local SOURCES = { "result", "nothing", "value" }

local function is_right(source, operation, result)
  local expected = result
  if source ~= "result" then
    expected = source == "value" and operation.input or nil
  end
  return is_same(operation.output, expected)
end

local function sources_of(calls)
  local wrong, sources = {}, {}
  for _, list in ipairs(calls) do
    for _, tie in ipairs(list) do
      local results = tie and tie.call.results
      if results and results[1] and tie.operation.outcome == "ok" then
        local f = tie.operation.f
        wrong[f] = wrong[f] or {}
        for _, source in ipairs(SOURCES) do
          wrong[f][source] = wrong[f][source]
            or not is_right(source, tie.operation, results[2])
        end
      end
    end
  end
  for f, wrong_sources in pairs(wrong) do
    for i = #SOURCES, 1, -1 do
      sources[f] = not wrong_sources[SOURCES[i]] and SOURCES[i] or sources[f]
    end
  end
  return sources
end

-- ---- rows ------------------------------------------------------------------

-- Calls a function for each "invoke" row (client call) of a schedule, passing
-- the row, its client, and its position among that client's rows.
local function each_invoke(rows, call)
  local counts = {}
  for _, row in ipairs(rows) do
    if row.at and row[1] == "invoke" then
      local client = row[2]
      counts[client] = (counts[client] or 0) + 1
      call(row, client, counts[client])
    end
  end
end

--- Stores in each "invoke" row of a recorded schedule, as the field 'op', the
--- history operation that the call performed.
---@param rows table[] rows of the schedule
function Ties:mark(rows)
  if self.has_steps then
    return
  end
  local calls = {} -- a list without holes
  for client = 1, 64 do
    calls[client] = self.calls[client] or {}
  end
  local sources = sources_of(calls)
  each_invoke(rows, function(row, client, at)
    local tie = calls[client][at]
    if tie then
      local operation = tie.operation
      local source, process = sources[operation.f], operation.process
      row.op = { f = operation.f, key = operation.key,
                 value = operation.input, age = operation.age,
                 process = type(process) == "string" and process or nil,
                 saw = source ~= "result" and source or nil }
    end
  end)
end

--- When a replay is itself recorded, copies each call's history operation (the
--- field 'op') from the replayed schedule to the new one.
---@param rows table[] the rows of the replayed schedule
---@param recorded table[] the rows of the new schedule
function recorder.carry(rows, recorded)
  local ops = {}
  each_invoke(rows, function(row, client, at)
    ops[client .. " " .. at] = row.op
  end)
  each_invoke(recorded, function(row, client, at)
    row.op = ops[client .. " " .. at]
  end)
end

--- Returns whether any row of a schedule names its history operation (the field
--- 'op'), which is needed to rebuild the history in a replay.
---@param rows table[]
---@return boolean
function recorder.has_operations(rows)
  for _, row in ipairs(rows) do
    if type(row) == "table" and row.op ~= nil then
      return true
    end
  end
  return false
end

-- ---- the history of a replay -----------------------------------------------

-- Lists the invocations and completions of all operations in the order in which
-- they happened. operation.youngest is the number of the last operation that
-- was invoked before this one completed, so the completion is sorted after that
-- invocation.
local function moments(rows, operations)
  local ops, counts, list = {}, {}, {}
  each_invoke(rows, function(row, client, at)
    ops[client .. " " .. at] = row.op
  end)
  for _, operation in ipairs(operations) do
    local client = operation.client
    counts[client] = (counts[client] or 0) + 1
    operation.op = ops[client .. " " .. counts[client]]
    if operation.op then
      list[#list + 1] = { at = operation.number, rank = 0, order = #list,
                          time = operation.from, operation = operation }
      list[#list + 1] = operation.to and { at = operation.youngest,
        rank = operation.to, order = #list, time = operation.to,
        is_end = true, operation = operation } or nil
    end
  end
  table.sort(list, function(a, b)
    if a.at ~= b.at then
      return a.at < b.at
    elseif a.rank ~= b.rank then
      return a.rank < b.rank
    end
    return a.order < b.order
  end)
  return list
end

local function result_of(operation)
  if #operation.result_bytes > 0 then
    return (select(2, core.decode(operation.result_bytes)))
  end
end

local function observed(op, result, workload)
  if workload.observe then
    return workload:observe(op.f, result, op.value)
  elseif op.saw then
    return op.saw == "value" and op.value or nil
  end
  return result
end

local function finish(record, moment, workload)
  local operation = moment.operation
  local number, code = operation.recorded, operation.code
  local op, result = operation.op, result_of(operation)
  local _, refused = refusal.of_service(result, code)
  if code == "ok" then
    record:ok(number, observed(op, result, workload), moment.time)
  elseif refused and traits.of(workload).records_refusals then
    if workload:is_answer(op.f, refused) then
      record:ok(number, observed(op, nil, workload), moment.time)
    else
      record:fail(number, moment.time, refused)
    end
  elseif operation.kind ~= "write" or refusal.is_certain(code) then
    record:fail(number, moment.time, code)
  else
    record:info(number, moment.time, code)
  end
end

--- Makes the history of a replay.
---@param rows table[] rows of the schedule, with 'op' in them
---@param operations table[] the simulator's client operations, see
--- simulation:operations
---@param workload Workload its clients do not run
---@return History
function recorder.of(rows, operations, workload)
  local record = history.new { model = workload.model,
                               initial = workload.initial }
  for _, moment in ipairs(moments(rows, operations)) do
    local operation = moment.operation
    if not moment.is_end then
      local op = operation.op
      local process = op.process or operation.client
      while record.running[process] do
        process = op.process and process .. "'" or history.next_process(process)
      end
      operation.recorded = record:invoke(process, op.f, op.key, op.value,
        moment.time)
      if op.age then
        record:allow_age(operation.recorded, op.age)
      end
    else
      finish(record, moment, workload)
    end
  end
  return record
end

return recorder
