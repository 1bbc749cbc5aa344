-- SPDX-License-Identifier: MIT
--
-- task.lua - one call of raft.plain, which runs in the caller's coroutine.

local decode = require "raft.plain.decode"
local encode = require "raft.plain.encode"
local request = require "raft.plain.request"

---@class raft.plain.Task: raft.client.Steps
---@field client raft.plain.Client
---@field is_watch boolean?
---@field is_closing boolean? the last call of a closed client
local Task = {}
Task.__index = Task

local task = {}

---@param method string "propose", "query" or "ask"
---@return any ok, any result, string? code, table? detail
function Task:send(method, ...)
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

--- In the child of a fork, the client first forgets what is the parent's: the
-- same sequence numbers in one session would make members drop commands.
---@param client raft.plain.Client
---@param is_watch boolean?
---@return raft.plain.Task
function task.new(client, is_watch)
  local pid = client.sockets.pid()
  if pid and pid ~= client.pid then
    client.pid, client.session, client.opening_until = pid, nil, 0
    client.sockets:forget()
  end
  return setmetatable({ client = client, is_watch = is_watch }, Task)
end

return task
