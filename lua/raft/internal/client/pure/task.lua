-- SPDX-License-Identifier: MIT
--
-- task.lua - one call of raft.plain, which runs in the caller's coroutine.
--
-- Rule: cancel() and the exit of an nginx worker end a call only in a query or
--       between two requests. A command that is under way may take a job or a
--       lock, and the caller must learn of that.

local decode = require "raft.internal.client.pure.decode"
local encode = require "raft.internal.client.pure.encode"
local request = require "raft.internal.client.pure.request"
local shield = require "raft.internal.client.common.shield"

---@class raft.plain.Task: raft.client.Steps
---@field client raft.plain.Client
---@field sender table has the session and the connections of the latest
--- request: the client, unless the pid is unknown
---@field kind "watch"|"wait"|nil what makes the call last
---@field method string? of the latest request
---@field is_given_up boolean? cancel() was called
---@field is_exiting boolean? is_cancelled was set because the worker exits
---@field is_closing boolean? the last call of a closed client
local Task = {}
Task.__index = Task

local task = {}

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

local WEAK_KEYS = { __mode = "k" } -- nginx may drop a call without notice

local function pack(...)
  return { n = select("#", ...), ... }
end

-- Without a pid, any request may be the first one after a fork. So it shares
-- neither a session nor a connection with another, and leaves none behind.
local function send_apart(self, method, ...)
  local client = self.client
  local sender = { timeout_us = client.timeout_us, members = client.members,
    sockets = client.sockets:apart(), has_session = client.has_session,
    opening_until = 0, tickets = {} }
  self.sender = sender
  local results = pack(request[method](self, ...))
  request.close_session(setmetatable({ client = client, sender = sender,
    is_closing = true }, Task))
  sender.sockets:forget()
  return unpack(results, 1, results.n)
end

--- In the child of a fork, the client first forgets what is the parent's: the
-- same sequence numbers in one session would make members drop commands.
---@param method string the name of a function of request.lua
---@return any ok, any result, string? code, table? detail
function Task:send(method, ...)
  local client = self.client
  local pid = client.sockets.pid()
  self.method = method
  if not pid then
    return send_apart(self, method, ...)
  elseif pid ~= client.pid then
    client.pid, client.session, client.opening_until = pid, nil, 0
    client.tickets = setmetatable({}, WEAK_KEYS)
    client.sockets:forget()
  end
  self.sender = client
  return request[method](self, ...)
end

-- An old worker of nginx ends only after its timers and requests. A request
-- that waits is left to finish, like any other.
local function maybe_cancel(self)
  local sockets = self.client.sockets
  if self.is_given_up then
    self.is_cancelled = true
  elseif self.kind and sockets.is_exiting()
     and (self.kind == "watch" or sockets.is_in_timer()) then
    self.is_cancelled, self.is_exiting = true, true
  end
end

---@param us number
function Task:sleep(us)
  self.client.sockets:sleep(us)
  maybe_cancel(self)
end

---@param ticket string? the call's place in a line; nil: it has none
function Task:note_ticket(ticket)
  if self.sender then
    self.sender.tickets[self] = ticket
  end
end

---@return number
function Task:now()
  return self.client.sockets.now()
end

---@param value any
---@return any
function Task.copy(_, value)
  local bytes = encode(value)
  return bytes and select(2, decode.value(bytes, 1)) or value
end

---@return boolean?
function Task:is_over()
  if self.method == "query" then
    maybe_cancel(self)
  end
  return self.is_cancelled or self.client.is_closed and not self.is_closing
end

-- Calls share the session, the connections and the state of the clock.
Task.send, Task.now = shield.wrap(Task.send), shield.wrap(Task.now)

---@param client raft.plain.Client
---@param kind "watch"|"wait"|nil
---@return raft.plain.Task
function task.new(client, kind)
  return setmetatable({ client = client, kind = kind }, Task)
end

return task
