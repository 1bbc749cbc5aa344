-- SPDX-License-Identifier: MIT
--
-- tasks.lua - runs the steps of raft.client (client/common/steps.lua and
-- lock.lua) in a scenario: on the run's clock, with the back end's requests.

local calls = require "raft.internal.harness.scenario.client.calls"
local core = require "raft.core"

---@class ScenarioTask: raft.client.Steps
---@field owner Client
---@field where string the user's function, for messages
---@field process Process? set if the task runs in the background
---@field request Call? the latest request
---@field is_sleeping boolean?
local Task = {}
Task.__index = Task

---@class ScenarioTasks: raft.client.Tasks
local tasks = {}

local function whole(us)
  return us and math.floor(us)
end

--- Turn the arguments of the C client's methods into a Request.
local REQUESTS = {}
tasks.REQUESTS = REQUESTS

function REQUESTS.propose(command, timeout, key, lane, ...)
  local patience, _, age = ...
  return { verb = "propose", kind = "write", value = command,
    timeout = timeout,
    sending = { key = key, lane = lane, patience = whole(patience),
      age = age } }
end

function REQUESTS.query(query, read, timeout, max_age, index, wait)
  return { verb = "query", kind = max_age and "bounded" or calls.READS[read],
    value = query, timeout = timeout, max_age = max_age, index = index,
    read = read, wait = whole(wait) }
end

--- Sends a request, and waits for its results.
---@param method "propose"|"query"
---@param ... any as for raft.core.Client
---@return any ok, any result, string? code, table? detail
function Task:send(method, ...)
  if self.is_cancelled then
    return nil, "the call was cancelled", "cancelled"
  end
  self.request = calls.start(self.owner, self.where, REQUESTS[method](...),
    self.process ~= nil)
  local ok, result, code, detail = self.request:try()
  if code == "overloaded" and not self.request.number then
    detail = { client_is_full = true }
  end
  return ok, result, code, detail
end

--- Waits for a time, or until the call is cancelled.
---@param us number
function Task:sleep(us)
  self.is_sleeping = true
  self.owner.processes:sleep_until(self:now() + math.ceil(us), self.where)
  self.is_sleeping = false
end

---@return integer
function Task:now()
  return tasks.now(self.owner)
end

---@param value any
---@return any
function Task.copy(_, value)
  return value -- the client has called tasks.copy, before the task began
end

---@return boolean
function Task:is_over()
  return self.is_cancelled == true
end

local function cancel(self)
  local was_active = not self.is_cancelled
  self.is_cancelled = true
  if self.is_sleeping then
    self.owner.processes:interrupt(self.process)
  elseif self.request then
    self.request:cancel()
  end
  return was_active
end

local function new(client, where)
  if client.ties then
    client.ties:begin_steps()
  end
  return setmetatable({ owner = client, client = client.shared,
    where = where or "client" }, Task)
end

---@param client Client
---@return integer microseconds
function tasks.now(client)
  return client.handle:now()
end

--- Copies a command, which its caller may change while it waits.
---@param value any
---@return any
function tasks.copy(value)
  local ok, bytes = core.encode(value)
  return ok and select(2, core.decode(bytes)) or value
end

--- Runs body(task) in the current process, and returns its results.
---@param client Client
---@param body fun(task: ScenarioTask): ...
---@param where string?
---@return any ...
function tasks.run(client, body, where)
  return body(new(client, where))
end

--- Runs body(task) in the background. Its results end the call.
---@param client Client
---@param callback function? gets these results too
---@param body fun(task: ScenarioTask): ...
---@param report raft.client.Report? gets them if nobody waits for them
---@return Call
function tasks.start(client, callback, body, report)
  local self = new(client)
  local function on_cancel()
    return cancel(self)
  end
  local call, finish = calls.open(client, on_cancel)
  local function conclude(...)
    local is_awaited = call.waiting[1] ~= nil
    finish(...)
    if callback then
      callback(...)
    elseif report and not (is_awaited or self:is_over()) then
      report(...)
    end
  end
  self.process = client.processes:spawn_background(function()
    conclude(body(self))
  end, on_cancel)
  return call
end

return tasks
