-- SPDX-License-Identifier: MIT
--
-- cosocket.lua - the sockets of raft.plain inside nginx. nginx keeps the pool.

local certificate = require "raft.internal.client.pure.certificate"
local handshake_limiter = require "raft.internal.client.pure.handshake_limiter"

local ngx = rawget(_G, "ngx")
local clock = require "resty.core.time"
local ffi = require "ffi"
local semaphore = require "ngx.semaphore"

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

---@class raft.pure.Cosockets: raft.pure.Sockets
---@field pool string clients share connections only if this name is the same
---@field server_name string?
---@field chain any the client's certificate; nil: no TLS
---@field key any
local Sockets = { pid = ngx.worker.pid, is_exiting = ngx.worker.exiting }
Sockets.__index = Sockets

local cosocket = {}

local IDLE_MS = 60 * 1000
local PROBE_MS = 1000
local TIMERS_MAX = 128 -- half the default of lua_max_running_timers
local TIMER_START_S = 0.1

local function milliseconds(us)
  return math.max(1, math.ceil(us / 1000)) -- 0 would mean the default timeout
end

-- The program may have declared clock_gettime itself, so it gets another name.
ffi.cdef 'int luaraft_clock_gettime(int, long *) __asm__("clock_gettime");'

local CLOCK_MONOTONIC, CLOCK_BOOTTIME = 1, 7 -- of Linux
local timespec = ffi.new "long[2]"
local suspended_us = 0

local function read_clock(id)
  ffi.C.luaraft_clock_gettime(id, timespec)
  return tonumber(timespec[0]) * 1e6 + tonumber(timespec[1]) / 1000
end

--- The clock of nginx's timers, plus the time for which the host was suspended,
-- which that clock leaves out on Linux.
function Sockets.now()
  ngx.update_time()
  if not clock.monotonic_time then
    return ngx.now() * 1e6
  elseif ffi.os == "Linux" then
    local since_boot = read_clock(CLOCK_BOOTTIME)
    suspended_us = math.max(suspended_us,
      since_boot - read_clock(CLOCK_MONOTONIC))
  end
  return clock.monotonic_time() * 1e6 + math.floor(suspended_us / 1000) * 1000
end

function Sockets.is_allowed()
  return (pcall(ngx.socket.tcp))
end

function Sockets.is_in_timer()
  return ngx.get_phase() == "timer"
end

--- nginx frees some memory of each new connection only when its request or
-- timer ends, and the timer of a watch never does. So there, fn gets a timer of
-- its own. If nginx has none to spare, it drops that timer without notice.
function Sockets.isolate(fn, ...)
  if not Sockets.is_in_timer() or ngx.timer.running_count() >= TIMERS_MAX then
    return fn(...)
  end
  local done, arguments = semaphore.new(), { ... }
  local has_begun, results
  local function run()
    if not has_begun then
      has_begun = true
      results = { pcall(fn, unpack(arguments)) }
      done:post()
    end
  end
  if ngx.timer.at(0, run) then
    done:wait(TIMER_START_S)
  end
  run()
  while not results do
    done:wait(60)
  end
  if not results[1] then
    error(results[2], 0)
  end
  return results[2]
end

function Sockets.sleep(_, us)
  ngx.sleep(milliseconds(us) / 1000)
end

local function shake_hands(self, socket, at)
  local name = self.server_name or at.host
  local ok, reason = socket:setclientcert(self.chain, self.key)
  if ok then
    ok, reason = socket:sslhandshake(false, name, true)
  end
  if ok then
    return true
  elseif reason:find "host mismatch" then
    return nil, ("the certificate of %s lacks the host name %s: see"
      .. " luaraft cert member --host NAME, and the option server_name"):format(
      at.address, name), "denied"
  elseif reason:find "^%d+: " then
    return nil, ("the certificate of %s is refused: %s; see"
      .. " lua_ssl_trusted_certificate"):format(at.address, reason), "denied"
  end
  return nil, reason == "timeout" and reason
    or reason .. " (TLS 1.3 needs lua_ssl_protocols TLSv1.3)", "closed"
end

local function pool_of(self, at)
  return self.pool .. at.address .. (at.cluster or "")
end

function Sockets:connect(at, us)
  local socket, is_left, how = ngx.socket.tcp(), at.is_left, nil
  at.is_left = false
  socket:settimeout(milliseconds(us))
  local ok, reason = socket:connect(at.address:match "^(.*):", at.port,
    { pool = pool_of(self, at), pool_size = self.pool_size })
  local is_new = ok and socket:getreusedtimes() == 0
  if ok and not is_new and is_left then -- the only way to empty a pool
    socket:close()
    at.is_left = true
    return self:connect(at, us)
  elseif is_new and self.chain then
    ok, reason, how = shake_hands(self, socket, at)
  end
  if not ok then
    socket:close()
    return nil, reason, how
  end
  return socket, is_new
end

local limiters = setmetatable({}, { __mode = "v" }) -- by lane and pool

function Sockets:limiter_of(at, lane)
  if self.chain and not at.limiters[lane] then
    local name = lane .. pool_of(self, at)
    at.limiters[lane] = limiters[name]
      or handshake_limiter.new(self.now, semaphore.new)
    limiters[name] = at.limiters[lane]
  end
  return at.limiters[lane]
end

function Sockets.leave(_, at)
  at.is_left = true
end

function Sockets.has_other_address()
  return false -- nginx picks an address by itself
end

local reachable = setmetatable({}, { __mode = "k" }) -- by endpoint

function Sockets.probe(_, at)
  ngx.timer.at(0, function()
    local socket = ngx.socket.tcp()
    socket:settimeout(PROBE_MS)
    reachable[at] = socket:connect(at.address:match "^(.*):", at.port)
    socket:close()
  end)
end

function Sockets.is_reachable(_, at)
  local is_reachable = reachable[at] ~= nil
  reachable[at] = nil
  return is_reachable
end

function Sockets.send(_, socket, bytes, us)
  socket:settimeout(milliseconds(us))
  return socket:send(bytes)
end

function Sockets.receive(_, socket, us)
  socket:settimeout(milliseconds(us))
  local bytes, reason = socket:receiveany(64 * 1024)
  return bytes, reason == "error"
    and "a TLS error, such as a refused certificate: see nginx's log" or reason
end

function Sockets.keep(_, _, socket)
  if not socket:setkeepalive(IDLE_MS) then
    socket:close()
  end
end

function Sockets.forget() end -- each worker has a pool of its own

local function parse(path, parser)
  local text, message = certificate.read(path)
  if not text then
    return nil, message
  end
  local parsed, reason = parser(text)
  return parsed, parsed and text or path .. ": " .. reason
end

--- The files are read now, while nginx may still run as root.
---@param o table the checked options of raft.plain
---@param files raft.pure.Files?
---@return raft.pure.Sockets?
---@return string? message
function cosocket.new(o, files)
  local self = setmetatable({ pool = "raft.plain ", pool_size = o.pool,
    server_name = o.server_name }, Sockets)
  if files then
    local ssl = require "ngx.ssl"
    local text, message
    self.chain, text = parse(files.certificate, ssl.parse_pem_cert)
    self.key, message = parse(files.key, ssl.parse_pem_priv_key)
    if not (self.chain and self.key) then
      return nil, self.chain and message or text
    end
    self.pool = ("raft.plain %s %s "):format(ngx.encode_base64(
      ngx.sha1_bin(text)), o.server_name or "")
  end
  return self
end

return cosocket
