-- SPDX-License-Identifier: MIT
--
-- calls.lua - the clients of an external system such as Redis, with the
-- methods of chaos/calls.lua.
--
-- Each client has one connection and one request at a time. The driver's
-- function 'call' makes the request. One that certainly had no effect is sent
-- again to another member. A write that gets no answer fails with the code
-- "timeout" or "unknown", because its outcome is unknown.
--
-- As in Jepsen, each client belongs to one member, its home. It returns there
-- after a failure has sent it elsewhere, so that a restarted member is tested.

local connection = require "raft.chaos.driver.connection"
local core = require "raft.core"

---@class ExternalCallsOptions
---@field driver table
---@field member_count integer
---@field now fun(): integer
---@field connection_to fun(id: integer): DriverConnection
---@field target fun(id: integer): integer? returns the member to contact when a
--- client would try 'id': 'id' if it serves clients, otherwise any primary
---@field is_cut fun(id: integer): boolean whether clients cannot reach the
--- member

---@class ExternalCalls: ExternalCallsOptions
---@field clients table[]
---@field kept table[] all client operations so far, for reports
---@field counts table<string, integer>
---@field heard { answers: integer, refusals: integer }[] by member
local Calls = {}
Calls.__index = Calls

local external_calls = {}

local DEADLINE_US = 3 * 1000 * 1000
local RETRY_US = 20 * 1000
-- A client stays this long with another member. If its home is a follower that
-- refuses all calls, each return delays one call by a few RETRY_US.
local AWAY_US = 500 * 1000

--- Creates the object that manages all clients of a run. It has no clients yet.
---@param options ExternalCallsOptions
---@return ExternalCalls
function external_calls.new(options)
  local self = setmetatable({ clients = {}, kept = {}, last = 0,
    outstanding = 0, counts = {}, heard = {} }, Calls)
  for name, value in pairs(options) do
    self[name] = value
  end
  for id = 1, self.member_count do
    self.heard[id] = { answers = 0, refusals = 0 }
  end
  return self
end

--- Creates a client.
---@param home integer? the member that it asks first
---@param only boolean? true: it asks no other member
---@return integer number
function Calls:client(_, home, only)
  local number, is_placed = #self.clients + 1, home ~= nil
  home = home or (number - 1) % self.member_count + 1
  self.clients[number] = { number = number, queue = {}, done = {}, first = 1,
    home = home, at = home, only = only, is_placed = is_placed }
  return number
end

-- ---- results --------------------------------------------------------------

local function disconnect(client)
  if client.conn then
    connection.close(client.conn)
  end
  client.conn = nil
end

local function encoded(self, result)
  local ok, bytes = core.encode(result)
  return ok and bytes or error(("driver %s: the result of a call: %s"):format(
    self.driver.name, bytes), 0)
end

local function finish(self, client, ok, result, code)
  local call = table.remove(client.queue, 1)
  self.outstanding = self.outstanding - 1
  call.to, call.code = self.now(), ok and "ok" or code
  local done = { number = call.number, ok = ok, code = call.code,
    bytes = "", message = not ok and tostring(result) or nil }
  if ok then
    local heard = self.heard[client.member]
    heard.answers = heard.answers + 1
    call.result, call.member, done.member = result, client.member, client.member
    done.bytes = result ~= nil and encoded(self, result) or ""
  end
  self.counts[done.code] = (self.counts[done.code] or 0) + 1
  client.done[#client.done + 1] = done
  self.any = true
end

local function move_on(self, client)
  disconnect(client)
  if not client.only then
    client.at, client.moved = client.at % self.member_count + 1, self.now()
  end
end

-- Abandons a request whose outcome is unknown. A scenario that has chosen the
-- client's member may want to ask that member again.
local function abandon(self, client)
  if client.is_placed then
    disconnect(client)
  else
    move_on(self, client)
  end
end

-- Schedules a retry on the next member, for a request that had no effect.
local function again(self, client, why)
  move_on(self, client)
  client.why, client.pause = why, self.now() + RETRY_US
end

local function broken(self, client, was_sent)
  if was_sent and client.queue[1].kind == "write" then
    abandon(self, client)
    finish(self, client, false, "the connection ended", "unknown")
  else
    again(self, client, "unreachable")
  end
end

-- ---- one client -----------------------------------------------------------

local function connect(self, client)
  local id = self.target(client.at)
  if not id or self.is_cut(id) then
    again(self, client, "unreachable")
    return false
  end
  client.conn, client.member = self.connection_to(id), id
  client.conn.client = client.number
  return true
end

local function on_refusal(self, client, text)
  local heard = self.heard[client.member]
  heard.refusals = heard.refusals + 1
  if client.is_pinned then
    disconnect(client)
    finish(self, client, false, text, "not_leader")
  else
    again(self, client, "not_leader")
    client.refusal = text
  end
end

-- The client must be idle. The clients of an appointed leader have no home:
-- they stay with a deposed primary for as long as it answers.
local function maybe_return(self, client)
  local has_home = self.driver.serves_clients or not self.driver.has_leader
  if has_home and client.at ~= client.home
     and self.now() - client.moved >= AWAY_US
     and self.target(client.home) == client.home then
    disconnect(client)
    client.at = client.home
  end
end

local function proceed(self, client)
  local conn = client.conn
  if not conn.task then
    connection.begin(conn, self.driver.call, client.queue[1].value)
  end
  local outcome, result = connection.step(conn)
  if outcome == "ok" then
    finish(self, client, true, result)
  elseif outcome == "refused" then
    on_refusal(self, client, result)
  elseif outcome == "rollback" then
    disconnect(client)
    finish(self, client, false, result or "rolled back", "rollback")
  elseif outcome == "failed" then
    abandon(self, client)
    finish(self, client, false, result, "unknown")
  elseif outcome then
    broken(self, client, outcome == "ended")
  end
end

local function step(self, client)
  local call, task = client.queue[1], client.conn and client.conn.task
  if not call then
    return
  elseif task and task.is_starting and not self.is_cut(client.member) then
    call.deadline = self.now() + call.time_us -- that is not the system's time
    proceed(self, client)
  elseif self.now() >= call.deadline then
    local was_sent = client.conn and connection.has_sent(client.conn)
    if client.conn then -- otherwise it has just moved
      abandon(self, client)
    end
    finish(self, client, false, "no answer in time" .. (client.refusal
      and "; refused with: " .. tostring(client.refusal) or ""),
      was_sent and "timeout" or client.why or "unreachable")
  elseif client.pause and self.now() < client.pause then
    return
  elseif client.conn and self.is_cut(client.member) then
    return -- the link to the member is cut, so the call waits
  elseif client.conn or connect(self, client) then
    proceed(self, client)
  end
end

-- ---- methods --------------------------------------------------------------

--- Binds an idle client to one member; see backend/interface.lua.
---@param number integer
---@param id integer
function Calls:pin(number, id)
  local client = self.clients[number]
  disconnect(client)
  client.home, client.at, client.only, client.is_pinned = id, id, true, true
end

--- Starts a call; see chaos/calls.lua.
function Calls:invoke(number, kind, bytes, deadline_us)
  local client = self.clients[number]
  local _, value = assert(core.decode(bytes))
  if not client.queue[1] then
    maybe_return(self, client)
  end
  self.last = self.last + 1
  local call = { number = self.last, client = number, kind = kind,
    from = self.now(), value = value, time_us = deadline_us or DEADLINE_US }
  call.deadline = call.from + call.time_us
  self.kept[self.last] = call
  client.queue[#client.queue + 1] = call
  client.why, client.pause, client.refusal = nil, nil, nil
  self.outstanding = self.outstanding + 1
  return call.number
end

--- Removes the oldest finished call of a client and returns it.
function Calls:take(number)
  local client = self.clients[number]
  local done = client.done[client.first]
  if done then
    client.done[client.first] = false
    client.first = client.first + 1
  else
    client.done, client.first = {}, 1
  end
  return done
end

--- Appends to 'list' the descriptors on which an answer may arrive.
---@param list integer[]
function Calls:descriptors(list)
  for _, client in ipairs(self.clients) do
    local task = client.conn and client.conn.task
    if task and not self.is_cut(client.member) then
      list[#list + 1] = task.fd
    end
  end
end

--- Takes the next step of each client's current call: connecting, sending or
--- receiving. Does not wait for answers.
---@return boolean any whether calls have ended
function Calls:run_once()
  self.any = false
  for _, client in ipairs(self.clients) do
    step(self, client)
    if client.conn and not client.conn.task then
      step(self, client) -- begins the next call
    end
  end
  return self.any
end

--- Closes the connections of all clients to a member.
---@param id integer
function Calls:reset(id)
  for _, client in ipairs(self.clients) do
    if client.conn and client.member == id then
      if client.queue[1] then
        broken(self, client, connection.has_sent(client.conn))
      else
        disconnect(client)
      end
    end
  end
end

function Calls:operations()
  return self.kept
end

function Calls:close()
  for _, client in ipairs(self.clients) do
    disconnect(client)
  end
end

return external_calls
