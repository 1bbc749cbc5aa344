-- SPDX-License-Identifier: MIT
--
-- task.lua - one call of raft.plain, which runs in the caller's coroutine.

local decode = require "raft.plain.decode"
local encode = require "raft.plain.encode"
local request = require "raft.plain.request"

---@class raft.plain.Task: raft.client.Steps
---@field client raft.plain.Client
---@field sender table has the session and the connections of the latest
--- request: the client, unless the pid is unknown
---@field is_watch boolean?
---@field is_closing boolean? the last call of a closed client
local Task = {}
Task.__index = Task

local task = {}

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

local function pack(...)
  return { n = select("#", ...), ... }
end

-- Without a pid, any request may be the first one after a fork. So it shares
-- neither a session nor a connection with another, and leaves none behind.
local function send_apart(self, method, ...)
  local client = self.client
  local sender = { deadline = client.deadline, members = client.members,
    sockets = client.sockets:apart(), has_session = client.has_session,
    opening_until = 0 }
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
  if not pid then
    return send_apart(self, method, ...)
  elseif pid ~= client.pid then
    client.pid, client.session, client.opening_until = pid, nil, 0
    client.sockets:forget()
  end
  self.sender = client
  return request[method](self, ...)
end

---@param us number
function Task:sleep(us)
  self.client.sockets:sleep(us)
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

--- A watch never ends by itself, so it would keep an old worker of nginx alive.
---@return boolean
function Task:is_over()
  return self.is_cancelled or self.client.is_closed and not self.is_closing
    or self.is_watch == true and self.client.sockets.is_exiting()
end

---@param client raft.plain.Client
---@param is_watch boolean?
---@return raft.plain.Task
function task.new(client, is_watch)
  return setmetatable({ client = client, is_watch = is_watch }, Task)
end

return task
