-- SPDX-License-Identifier: MIT
--
-- plain.lua - gives raft.plain the methods of the C client that calls.lua uses,
-- for luaraft chaos --plain. Each call runs in a coroutine.

local core = require "raft.core"
local plain = require "raft.plain"
local tasks = require "raft.internal.client.pure.task"

---@class ChaosPlain
---@field client raft.plain.Client
---@field running table[] the number, task, thread, fd and due of each call
---@field done table[] the number and the results of each finished call
---@field last integer
local Handle = {}
Handle.__index = Handle

local chaos_plain = {}

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

-- The calls have no common descriptor, so they are looked at this often.
local TURN_US = 1000

local function resume(self, call)
  local ok, fd, events, seconds = coroutine.resume(call.thread)
  if not ok then
    error(debug.traceback(call.thread, fd), 0)
  elseif coroutine.status(call.thread) ~= "dead" then
    call.fd = events == "r" and fd or nil
    call.due = events == "w" and 0 or core.now() + seconds * 1e6
    self.running[#self.running + 1] = call
  end
end

local function start(self, ...)
  self.last = self.last + 1
  local number, arguments = self.last, { n = select("#", ...), ... }
  local task = tasks.new(self.client)
  local thread = coroutine.create(function()
    local ok, result, code, detail = task:send(
      unpack(arguments, 1, arguments.n))
    if detail and detail.refused then -- as the C client reports it
      result, code = ("refused(%s): %s"):format(code, result), "apply_failed"
    end
    self.done[#self.done + 1] = { number, ok, result, code,
      detail and detail.leader }
  end)
  resume(self, { number = number, task = task, thread = thread })
  return number
end

function Handle:propose(...)
  return start(self, "propose", ...)
end

function Handle:query(...)
  return start(self, "query", ...)
end

-- As in raft.plain, a command that is under way still gets its answer.
function Handle:cancel(number)
  for _, call in ipairs(self.running) do
    if call.number == number then
      call.task.is_given_up = true
    end
  end
end

function Handle:take()
  return unpack(table.remove(self.done, 1) or {}, 1, 5)
end

function Handle.fd()
  return -1 -- which poll(2) ignores
end

local function is_ready(call)
  return core.now() >= call.due or call.fd and core.poll({ call.fd }, {}, 0) > 0
end

function Handle:wait()
  for _, call in ipairs(self.running) do
    if is_ready(call) then
      return 0
    end
  end
  return self.done[1] and 0 or self.running[1] and TURN_US
end

function Handle:turn()
  local running = self.running
  self.running = {}
  for _, call in ipairs(running) do
    if is_ready(call) then
      resume(self, call)
    else
      self.running[#self.running + 1] = call
    end
  end
end

function Handle:close()
  self.client:close()
end

--- Takes the first arguments of core.client. The client is never forwarded.
---@param addresses string[]
---@param deadline_us integer
---@param retry_us integer
---@param has_session boolean
---@param is_in_order boolean
---@param tls string?
---@return ChaosPlain?
---@return string? message
function chaos_plain.new(addresses, deadline_us, retry_us, has_session,
    is_in_order, tls)
  local client, message = plain { timeout = ("%dus"):format(deadline_us),
    retry = ("%dus"):format(retry_us), session = has_session or false,
    in_order = is_in_order, tls = tls, poll = coroutine.yield, forward = false,
    unpack(addresses) }
  return client and setmetatable({ client = client, running = {}, done = {},
    last = 0 }, Handle), message
end

return chaos_plain
