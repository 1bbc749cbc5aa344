-- SPDX-License-Identifier: MIT
--
-- task.lua - a call that consists of several requests, made by a coroutine.

local calls = require("raft.internal.client.common.calls")
local core = require("raft.core")
local coroutines = require("raft.internal.client.common.coroutines")
local shield = require("raft.internal.client.common.shield")
local steps = require("raft.internal.client.common.steps")
local tickets = require("raft.internal.client.common.tickets")
local tables = require("raft.internal.support.tables")
local waits = require("raft.internal.client.common.waits")

---@class raft.client.Task: raft.client.Steps
---@field client raft.Client
---@field request raft.Call? the latest request
---@field shared raft.client.Shared? its latest request that others may share
---@field group raft.client.Group?
---@field thread thread? its coroutine, if it has a group
---@field is_proposing boolean? whether that request is a command
---@field sleeper raft.client.Sleeper? the latest sleep
---@field forks integer? core.forks() when the call began to use a line
---@field is_cancelled boolean?
local Task = {}
Task.__index = Task

--- What a lock needs to run its tasks. Scenarios have their own.
---@class raft.client.Tasks
---@field now fun(client: any): number monotonic time, in microseconds
---@field start fun(client: any, callback: function?, body: function, ...): any
---@field run fun(client: any, body: function): ...
local task = {}

--- Sends a request with a method of the C client, and waits for its results.
-- In a cancelled task it fails at once.
---@param method string "propose", "query" or "ask"
---@param ... any
---@return any ok, any result, string? code, table? detail
function Task:send(method, ...)
  local handle = self.client.handle
  if handle:is_closed() then
    return nil, "the client was closed", "closed"
  elseif self.is_cancelled then
    return nil, "the call was cancelled", "cancelled"
  elseif self:is_inherited() then
    return nil, "the call began before fork()", "cancelled"
  end
  local number, message, code = handle[method](handle, ...)
  self.request = calls.track(self.client, nil, number, message, code)
  self.request.is_step, self.is_proposing = true, method == "propose"
  if code == "overloaded" then
    self.request:wait()
    return nil, message, code, { client_is_full = true }
  end
  return self.request:wait()
end

--- The tasks of a client whose queries are equal, except for their positions.
---@class raft.client.Group
---@field request raft.client.Shared? the latest
---@field position string? of that request

--- It has waiters until it ends, or is cancelled.
---@class raft.client.Shared: raft.Call
---@field values table<table, string>? only if several tasks get its answer: the
--- encoded values of its events

--- Makes the task a member of the group with a name.
---@param name string
function Task:join(name)
  local groups = self.client.groups
  self.group, self.thread = groups[name] or {}, coroutine.running()
  groups[name] = self.group
end

--- Like send("query", ...), but waits for the group's request if that has the
-- same position. So the answer may be from before this call, and the program
-- may get its events only through Task:private_copy.
---@param position string
---@param ... any
---@return any ok, any result, string? code, table? detail
function Task:share(position, ...)
  local client, group = self.client, self.group --[[@as raft.client.Group]]
  local request = group.request --[[@as raft.client.Shared]]
  if group.position == position and request.waiters[1]
     and not self.is_cancelled then
    request.values = request.values or {}
    request.waiters[#request.waiters + 1] = self.thread
  elseif self:is_over() then
    return self:send("query", ...)
  else
    request = calls.track(client, nil,
      client.handle:query(...)) --[[@as raft.client.Shared]]
    request.is_step, request.waiters = true, { self.thread }
    group.request, group.position = request, position
  end
  self.shared, client.tasks[self.thread] = request, "waiting"
  coroutine.yield()
  if self.is_cancelled then
    return nil, "the call was cancelled", "cancelled"
  elseif not request.results then
    return true, request.result
  end
  local _, message, code, detail = request:wait()
  if code == "overloaded" and not request.number then
    detail = { client_is_full = true }
  end
  return nil, message, code, detail
end

--- Returns an event of the last answer, as a table that the program may change.
---@param event raft.client.Event
---@return raft.client.Event
function Task:private_copy(event)
  local values, value = self.shared and self.shared.values, event.value
  if not values then
    return event
  elseif type(value) == "table" then
    values[value] = values[value] or select(2, core.encode(value))
    value = select(2, core.decode(values[value]))
  end
  local own = tables.copy(event)
  own.value = value
  return own
end

-- Ends a task's wait for a shared request. The last task cancels the request.
local function leave_shared(self)
  local ready, waiters = self.client.ready, self.shared.waiters
  for i = #waiters, 1, -1 do
    if waiters[i] == self.thread then
      ready[#ready + 1] = table.remove(waiters, i)
      if not waiters[1] then
        self.shared:cancel()
      end
    end
  end
end

--- Waits for a time, or until the call is cancelled or the client closed.
---@param us number
function Task:sleep(us)
  local client, thread = self.client, coroutine.running()
  self.sleeper = waits.sleep(client, thread, client.now() + us)
  client.tasks[thread] = "waiting"
  coroutine.yield()
end

---@param ticket string? the call's place in a line; nil: it has none
function Task:note_ticket(ticket)
  local client = self.client
  self.forks = self.forks or core.forks()
  client.tickets = client.tickets or tickets.new(client.connect)
  client.tickets.by_task[self] = ticket
end

--- Returns whether the call's place in a line is that of a parent process.
---@return boolean
function Task:is_inherited()
  return self.forks ~= nil and self.forks ~= core.forks()
end

---@return number
function Task:now()
  return self.client.now()
end

---@param value any
---@return any
function Task.copy(_, value)
  local ok, bytes = core.encode(value)
  return ok and select(2, core.decode(bytes)) or value
end

---@return boolean
function Task:is_over()
  return self.is_cancelled or self.client.handle:is_closed()
end

--- Raises an error at the user's line unless a method got an open client.
---@param client any
---@param method string
function task.check_client(client, method)
  if type(client) ~= "table" or not rawget(client, "handle") then
    error(("client:%s: expected a client as self; call it with a colon")
      :format(method), 3)
  elseif client.handle:is_closed() then
    error(("client:%s: expected an open client, got a closed one")
      :format(method), 3)
  end
end

local cancel = shield.wrap(function(self, keeps_command)
  local client, was_active = self.client, not self.is_cancelled
  self.is_cancelled = true
  if self.request and not (keeps_command and self.is_proposing) then
    self.request:cancel()
  end
  if self.shared then
    leave_shared(self)
  end
  if self.sleeper then
    waits.end_sleep(client, self.sleeper)
  end
  if client.scheduler then
    client.scheduler:ring()
  end
  return was_active
end)

--- Runs body(task) in a coroutine of the client. Its results end the call.
---@param client raft.Client
---@param callback function?
---@param body fun(task: raft.client.Task): ...
---@param report raft.client.Report? gets the results if nobody waits for them
---@return raft.Call
function task.start(client, callback, body, report)
  local self = setmetatable({ client = client }, Task)
  local call, finish = calls.open(client, callback, function()
    return cancel(self)
  end)
  function call.give_up()
    if not call:is_done() then
      cancel(self, true)
    end
  end
  if report then
    local wait = call.wait
    function call.wait(...)
      report = nil
      return wait(...)
    end
  end
  local function on_error(problem)
    if not call:is_done() then
      finish(steps.results_of_error(problem))
    end
  end
  coroutines.start(client, on_error, shield.create_detached(function()
    finish(body(self))
    if report and not self:is_over() then
      report(call:wait())
    end
  end))
  return call
end

--- Runs body(task), and waits for its results.
---@param client raft.Client
---@param body fun(task: raft.client.Task): ...
---@return any ...
function task.run(client, body)
  return task.start(client, nil, body):wait()
end

---@param client raft.Client
---@return number
function task.now(client)
  return client.now()
end

return task
