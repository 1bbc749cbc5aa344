-- SPDX-License-Identifier: MIT
--
-- caller.lua - calls a cluster from Lua. The module is a function that takes
-- the plan. See ../clients.lua.

local MAY_BE_APPLIED = { unknown = true, timeout = true,
  session_expired = true }

-- Each host makes a client, and the functions now, sleep, spawn and run.
local HOSTS = {}

function HOSTS.own_loop(options)
  local client = assert(require "raft.client" (options))
  return client, { now = require "socket".gettime,
    sleep = function (seconds) client:sleep(seconds .. "s") end,
    spawn = function (...) client:go(...) end,
    run = function () client:run() end }
end

function HOSTS.cqueues(options)
  local cqueues = require "cqueues"
  local loop = cqueues.new()
  function options.poll(fd, events, seconds)
    if not fd then
      return cqueues.sleep(seconds)
    end
    cqueues.poll({ pollfd = fd, events = events }, seconds)
    cqueues.cancel(fd)
  end
  return assert(require "raft.plain" (options)), {
    now = require "socket".gettime, sleep = cqueues.sleep,
    spawn = function (...) loop:wrap(...) end,
    run = function () assert(loop:loop()) end }
end

function HOSTS.nginx(options)
  local ngx = require "ngx"
  return assert(require "raft.plain" (options)), { now = ngx.now,
    sleep = ngx.sleep, spawn = ngx.thread.spawn, run = function () end }
end

-- raft.plain has no client:lock, so its users propose acquire and renew.
local function lock_by_hand(client, host, plan)
  local ttl, ends = plan.ttl .. "s", host.now() + plan.ttl
  local _, token = assert(client:propose({ "acquire", plan.name, "", ttl },
    { timeout = ttl }))
  local function left()
    return math.max(0, ends - host.now())
  end
  host.spawn(function ()
    while left() > 0 do
      host.sleep(math.max(plan.pause, left() - plan.ttl * 2 / 3))
      local sent = host.now()
      local ok, is_held = client:propose { "renew", plan.name, token, ttl }
      if ok then
        ends = is_held and sent + plan.ttl or 0
      end
    end
  end)
  return { token = token, left = left }
end

local function work(client, host, plan)
  local function say(format, ...)
    io.stdout:write(("%.3f " .. format .. "\n"):format(host.now(), ...))
    io.stdout:flush()
  end

  local function call(kind, number)
    say("begin %s %d", kind, number)
    local ok, result, code
    if kind == "write" then
      ok, result, code = client:propose { "put", plan.name, number }
    else
      ok, result, code = client:query { "counts", plan.name }
    end
    if ok then
      say("ok %s %d %d", kind, number, kind == "read" and result.free or result)
    else
      say("%s %s %d %s %s", MAY_BE_APPLIED[code] and "unknown" or "failed",
        kind, number, code, result)
    end
  end

  local lock
  if plan.host == "own_loop" then
    lock = assert(client:lock(plan.name, { ttl = plan.ttl .. "s" }))
  else
    lock = lock_by_hand(client, host, plan)
  end
  for _ = 1, plan.burst do
    host.spawn(client.query, client, { "holder", plan.name, lock.token },
      { wait = plan.pause .. "s" })
  end
  for number = 1, math.huge do
    host.sleep(plan.pause)
    say("lock %.0f %.3f", lock.token, lock:left())
    for _, kind in ipairs { "write", "read" } do
      if plan.overlaps then
        host.spawn(call, kind, number)
      else
        call(kind, number)
      end
    end
  end
end

return function (plan)
  local options = plan.options or {}
  options[1], options.tls = plan.to, plan.tls
  options.server_name = plan.server_name
  local client, host = HOSTS[plan.host](options)
  host.spawn(work, client, host, plan)
  host.run()
end
