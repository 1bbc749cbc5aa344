-- SPDX-License-Identifier: MIT
--
-- luasocket.lua - the sockets of raft.plain outside nginx, and their pool.

local handshake_limiter = require "raft.internal.client.pure.handshake_limiter"
local shield = require "raft.internal.client.common.shield"
local socket = require "socket"

---@class raft.pure.LuaSockets: raft.pure.Sockets
---@field idle table<raft.pure.Endpoint, any[]> the pool
---@field unfinished table<raft.pure.Endpoint, raft.pure.Handshake> those that
--- the deadline of a call has interrupted
---@field poll raft.client.Poll?
---@field tls raft.pure.LuaSec?
local Sockets = {}
Sockets.__index = Sockets

local luasocket = {}

local latest, set_back = 0, 0

--- LuaSocket has only the wall clock. Its steps backwards are left out.
function Sockets.now()
  local now = socket.gettime() * 1e6 + set_back
  set_back, latest = set_back + math.max(0, latest - now), math.max(latest, now)
  return latest
end

local UPTIME_STEP_US = 10 * 1000
local least_lead = -math.huge -- of now() over the uptime

local function read_uptime()
  local file = io.open "/proc/uptime"
  if not file then
    return nil
  end
  local seconds = file:read "*n"
  file:close()
  return seconds and seconds * 1e6
end

--- Like now, but first makes up for the time that steps backwards have hidden
-- since the last call. A lease must not outlast that time. Needs Linux.
---@return number
function Sockets.checked_now()
  local before, uptime = Sockets.now(), read_uptime()
  if uptime then
    least_lead = math.max(least_lead, before - uptime - UPTIME_STEP_US)
    local hidden = uptime + least_lead - Sockets.now()
    set_back = set_back + math.max(0, hidden)
  end
  return Sockets.now()
end

-- Returns getpid(2), if LuaJIT can call it. The program may have declared that
-- name itself, so it gets another.
local function find_getpid()
  local ffi = require "ffi"
  ffi.cdef 'int luaraft_getpid(void) __asm__("getpid");'
  return ffi.C.luaraft_getpid
end

local has_getpid, getpid = pcall(find_getpid)
local IS_WINDOWS = package.config:sub(1, 1) == "\\"

function Sockets.pid()
  if IS_WINDOWS then
    return 0 -- there is no fork
  elseif has_getpid then
    return getpid()
  end
  local file = io.open "/proc/self/stat"
  local pid = file and file:read "*n"
  if file then
    file:close()
  end
  return pid
end

function Sockets.is_exiting()
  return false
end

function Sockets.isolate(fn, ...)
  return fn(...)
end

function Sockets.is_allowed()
  return true
end

local function poll_of(self)
  local thread, is_main = coroutine.running()
  return thread and not is_main and self.poll
end

function Sockets:sleep(us)
  local poll = poll_of(self)
  if poll then
    shield.outside(poll, nil, nil, us / 1e6)
  else
    socket.sleep(us / 1e6)
    shield.pause()
  end
end

-- 'poll' cannot wake another coroutine, so a waiter looks again early.
local function new_waiter(self)
  local waiter, count = {}, 0
  function waiter.count()
    return count
  end
  function waiter.post()
    count = 0
  end
  function waiter.wait(_, seconds)
    count = -1
    self:sleep(seconds * 1e6 / 5)
    local is_posted = count == 0
    count = 0
    return is_posted
  end
  return waiter
end

function Sockets:limiter_of(at, lane)
  if self.tls and poll_of(self) then
    at.limiters[lane] = at.limiters[lane]
      or handshake_limiter.new(self.now, function() return new_waiter(self) end)
    return at.limiters[lane]
  end
end

local EVENTS = { wantread = "r", wantwrite = "w" }

--- Repeats an operation that returns a result, or nil and a reason, until it
-- need not wait any more. LuaSec names the event that it waits for.
---@param connection any
---@param events "r"|"w"
---@param us number
---@param operation fun(): any, string?
---@return any result, string? reason
function Sockets:await(connection, events, us, operation)
  local poll, ends = poll_of(self), self.now() + us
  while true do
    connection:settimeout(poll and 0 or math.max(0, ends - self.now()) / 1e6)
    local result, reason = operation()
    if result or reason ~= "timeout" and not EVENTS[reason] then
      return result, reason
    elseif self.now() >= ends then
      return nil, "timeout"
    elseif poll then
      shield.outside(poll, math.floor(connection:getfd()),
        EVENTS[reason] or events, math.max(0, ends - self.now()) / 1e6)
    end
  end
end

local function connect_to(self, info, port, us)
  local connection, reason = socket[info.family == "inet6" and "tcp6"
    or "tcp4"]()
  if not connection then
    return nil, reason
  end
  local ok
  ok, reason = self:await(connection, "w", us, function()
    local result, why = connection:connect(info.addr, port)
    return result or why == "already connected",
      why == "Operation already in progress" and "timeout" or why
  end)
  if not ok then
    connection:close()
    return nil, reason
  end
  connection:setoption("tcp-nodelay", true)
  return connection
end

-- The IP address of each connection, if its host has several.
local routes = setmetatable({}, { __mode = "k" })

function Sockets.has_other_address(connection)
  return routes[connection] ~= nil
end

function Sockets:leave(at, connection)
  if routes[connection] then
    at.skipped[routes[connection]] = self.now()
  end
  for _, idle in ipairs(self.idle[at] or {}) do
    idle:close()
  end
  self.idle[at] = nil
end

-- Returns the host's addresses in the resolver's order, but those last that
-- were skipped last. Forgets the addresses that the host no longer has.
local function addresses_of(at)
  local list, reason = socket.dns.getaddrinfo(at.host)
  if not list then
    return {}, reason
  end
  local skipped = {}
  for i, found in ipairs(list) do
    skipped[found.addr] = at.skipped[found.addr]
    found.rank = skipped[found.addr] or i
  end
  at.skipped = skipped
  table.sort(list, function(a, b) return a.rank < b.rank end)
  return list
end

-- A member sends nothing on an idle connection, unless it has closed it.
local function is_open(connection)
  connection:settimeout(0)
  local _, reason = connection:receive(1)
  return reason == "timeout" or reason == "wantread"
end

local function take_idle(self, at)
  local idle = self.idle[at] or {}
  while idle[1] do
    local connection = table.remove(idle)
    if is_open(connection) then
      return connection
    end
    connection:close()
  end
end

-- Finishes the handshake that an earlier call had no time for. It gets no third
-- chance, since its path may be dead.
local function resume(self, at, us)
  local handshake = self.unfinished[at]
  self.unfinished[at] = nil
  local connection = self.tls:resume(self, handshake, at, us)
  if connection and is_open(connection) then
    routes[connection] = handshake.route
    return connection
  elseif connection then
    connection:close()
  end
end

local function dial(self, at, us, is_last)
  local list, reason = addresses_of(at)
  for _, info in ipairs(list) do
    local connection
    connection, reason = connect_to(self, info, at.port, us / #list)
    if connection then
      local route = #list > 1 and info.addr or nil
      local is_denied, unfinished
      if self.tls then
        connection, reason, is_denied, unfinished = self.tls:secure(self,
          connection, at, us, function(left_us)
            return connect_to(self, info, at.port, left_us)
          end)
      end
      if connection then
        routes[connection] = route
        return connection, true
      elseif unfinished and is_last and not self.unfinished[at] then
        self.unfinished[at], unfinished.route = unfinished, route
      elseif unfinished then
        unfinished.connection:close()
      end
      at.skipped[info.addr] = self.now()
      return nil, reason, is_denied and "denied" or "closed"
    end
    at.skipped[info.addr] = self.now()
  end
  return nil, reason
end

function Sockets:own_name(connection)
  return self.tls and self.tls.own_names[connection]
end

function Sockets:connect(at, us, is_last)
  local connection = take_idle(self, at)
  if connection then
    return connection, false
  elseif self.unfinished[at] then
    local ends = self.now() + us
    connection = resume(self, at, us)
    us = ends - self.now()
    if connection then
      return connection, true, "resumed"
    elseif us <= 0 then
      return nil, "timeout"
    end
  end
  return dial(self, at, us, is_last)
end

local probes = setmetatable({}, { __mode = "k" }) -- connections, by endpoint

function Sockets.probe(_, at)
  local info = addresses_of(at)[1]
  if probes[at] then
    probes[at]:close()
  end
  probes[at] = info and socket[info.family == "inet6" and "tcp6" or "tcp4"]()
  if probes[at] then
    at.skipped[info.addr] = Sockets.now() -- the next probe takes another
    probes[at]:settimeout(0)
    probes[at]:connect(info.addr, at.port)
  end
end

function Sockets.is_reachable(_, at)
  local connection = probes[at]
  local ip = connection and connection:getpeername()
  if ip then
    probes[at], at.skipped[ip] = nil, nil
    connection:close()
  end
  return ip ~= nil
end

function Sockets:send(connection, bytes, us)
  local done = 0
  return self:await(connection, "w", us, function()
    local last, reason, partial = connection:send(bytes, done + 1)
    done = partial or done
    return last, reason
  end)
end

-- The errors that came right after data, by connection. LuaSec 1.2 loops for
-- ever if a connection is read again after an error.
local failures = setmetatable({}, { __mode = "k" })

function Sockets:receive(connection, us)
  if failures[connection] then
    return nil, failures[connection]
  elseif not self.poll then
    shield.pause()
  end
  local first, reason = self:await(connection, "r", us, function()
    return connection:receive(1)
  end)
  if not first then
    return nil, reason
  end
  connection:settimeout(0)
  local all, why, partial = connection:receive(64 * 1024, first)
  failures[connection] = why ~= "timeout" and not EVENTS[why] and why or nil
  return all or partial
end

-- The connections to a forgotten address are left to the garbage collector.
local function new_pool()
  return setmetatable({}, { __mode = "k" })
end

function Sockets:keep(at, connection)
  local idle = self.idle[at] or {}
  self.idle[at] = idle
  if #idle < self.pool_size and not failures[connection] then
    idle[#idle + 1] = connection
  else
    connection:close()
  end
end

function Sockets:forget()
  for _, idle in pairs(self.idle) do
    for _, connection in ipairs(idle) do
      connection:close()
    end
  end
  for _, handshake in pairs(self.unfinished) do
    handshake.connection:close()
  end
  self.idle, self.unfinished = new_pool(), new_pool()
end

function Sockets:apart()
  return setmetatable({ idle = new_pool(), unfinished = new_pool() },
    { __index = self })
end

---@param o table the checked options of raft.plain
---@param files raft.pure.Files?
---@return raft.pure.Sockets?
---@return string? message
function luasocket.new(o, files)
  local tls, message
  if files then
    tls, message = require("raft.internal.client.pure.luasec").new(files)
    if not tls then
      return nil, message
    end
  end
  local self = { idle = new_pool(), unfinished = new_pool(),
    pool_size = o.pool, poll = o.poll, tls = tls, pid = o.pid }
  return (setmetatable(self, Sockets))
end

return luasocket
