-- SPDX-License-Identifier: MIT
--
-- readiness.lua - waits until an external system can serve: before the first
-- fault, and after the last. The event loop (chaos/clock.lua) runs meanwhile.

local connection = require "raft.chaos.driver.connection"
local core = require "raft.core"
local elected = require "raft.internal.chaos.external.elected"
local ordered = require "raft.ordered"
local printable = require "raft.internal.support.printable"

local readiness = {}

-- An attempt without an answer is repeated, each time with twice the time.
readiness.attempts = { first_us = 3 * 1000 * 1000 }

-- The longest wait after the faults.
readiness.recovery = { limit_us = 30 * 1000 * 1000 }

-- The longest wait for each step of the start.
readiness.opening = { limit_us = 60 * 1000 * 1000 }

local BOOTSTRAP_FACTOR = 5 -- its attempts are that much longer than others
local RETRY_US = 50 * 1000

local function is_over(loop)
  return loop.violation ~= nil or core.sim_interrupted()
end

-- A driver can only raise a limit: an older one may have the field for its own
-- use.
local function limit_of(parts, name, default_us)
  return math.max(parts.places.driver.time_limits[name] or 0, default_us)
end

-- Repeats a task on each member until it returns a true value, the member ends,
-- or the member's time in 'limits' has passed. Returns, for each member whose
-- time has passed, why its last attempt failed.
---@param attempts { first_us: number, on_timeout: fun(us: number)? }?
local function await(loop, parts, limits, task, handshake, attempts)
  attempts = attempts or readiness.attempts
  local began, conns, reasons, late = loop:now(), {}, {}, {}
  local allowed = {}
  for id in pairs(limits) do
    conns[id] = connection.new(parts.places:of(id), handshake)
    allowed[id] = attempts.first_us
  end
  repeat
    loop:run_once(RETRY_US)
    for id, conn in pairs(conns) do
      local outcome, result = connection.poll(conn, task, RETRY_US, allowed[id])
      if result == connection.NO_ANSWER then
        if attempts.on_timeout then
          attempts.on_timeout(allowed[id])
        end
        allowed[id] = 2 * allowed[id]
      end
      if outcome then
        reasons[id] = outcome == "ok" and "the check says no" or result
      end
      local is_done = outcome == "ok" and result
        or not parts.processes:is_up(id) or is_over(loop)
      if is_done or loop:now() - began >= limits[id] then
        connection.close(conn)
        conns[id] = nil
        if not is_done then
          late[id] = printable.line(tostring(reasons[id] or "no answer"))
        end
      end
    end
  until not next(conns)
  return late
end

local function await_ready(loop, parts, limits)
  local driver = parts.places.driver
  return await(loop, parts, limits, function(conn, place)
    return driver.ready(conn, place) and not parts.operator:is_pending(place.id)
  end, driver.handshake)
end

local function listens(conn)
  connection.open(conn)
  return true
end

local function demand(parts, what, limit_us, late)
  local id = ordered.keys(late)[1]
  if id then
    local place = parts.places:of(id)
    error(("member %d %s at %s:%d after %.0f s (%s); its log ends with: %s;"
      .. " time_limits.start in the driver allows more time"):format(id, what,
      place.host, place.port, limit_us / 1e6, late[id],
      parts.places:last_words(id)), 0)
  end
end

local function await_bootstrap(loop, parts, start_us, warn)
  local driver = parts.places.driver
  local attempts = { first_us = limit_of(parts, "bootstrap",
    BOOTSTRAP_FACTOR * readiness.attempts.first_us) }
  function attempts.on_timeout(us)
    warn(("driver %s: 'bootstrap' was stopped after %g s, and runs again;"
      .. " time_limits.bootstrap allows more time"):format(driver.name,
      us / 1e6))
  end
  local limit_us = start_us + attempts.first_us
  demand(parts, "has not ended its bootstrap", limit_us,
    await(loop, parts, { limit_us }, function(conn, place)
      driver.bootstrap(conn, place)
      return true
    end, driver.handshake, attempts))
end

-- Waits for the first leader, if the system elects one.
local function await_election(loop, roles)
  roles:expect_election()
  while roles:is_electing() and not is_over(loop) do
    loop:run_once(elected.elections.limit_us)
  end
  return not is_over(loop) and roles:warning() or nil
end

--- Waits until the members that have just started can serve. Without the
--- driver's function 'ready', waits until they listen, if they use TCP.
---@param loop RealClock
---@param parts ExternalParts
---@param warn fun(text: string)
function readiness.await_start(loop, parts, warn)
  local start_us = limit_of(parts, "start", readiness.opening.limit_us)
  local driver, all = parts.places.driver, {}
  for id = 1, loop.member_count do
    all[id] = start_us
  end
  if not driver.ready and not driver.connect then
    demand(parts, "does not listen", start_us, await(loop, parts, all, listens))
  end
  if driver.bootstrap then
    await_bootstrap(loop, parts, start_us, warn)
  end
  if driver.ready then
    demand(parts, "is not ready", start_us, await_ready(loop, parts, all))
  end
  -- Systems such as ZooKeeper leave the files of their first start to the
  -- kernel, which writes them long before any real power loss.
  parts.processes:flush()
  local warning = await_election(loop, parts.roles)
  if warning then
    warn(warning)
  end
end

--- Waits for the driver's actions. Then waits for the changes of the
--- membership, as long as each gets done in time.
---@param loop RealClock
---@param parts ExternalParts
function readiness.await_changes(loop, parts)
  while next(parts.actions.running) and not is_over(loop) do
    loop:run_once(RETRY_US)
  end
  local change = parts.membership:pending()
  while change do
    local ends = loop:now()
      + limit_of(parts, "start", readiness.recovery.limit_us)
    while parts.membership:pending() == change do
      if is_over(loop) or loop:now() >= ends then
        return
      end
      loop:run_once(RETRY_US)
    end
    change = parts.membership:pending()
  end
end

--- Waits until the members are ready again. One that does not get ready fails
--- the run only at its end, because the final reads may find a graver fault.
---@param loop RealClock
---@param parts ExternalParts
---@param blind_us integer how long to wait if the driver cannot tell, and for a
--- member that has lost data
---@return table<integer, string> late why members are not ready
function readiness.await_recovery(loop, parts, blind_us)
  local driver, began, limits = parts.places.driver, loop:now(), {}
  for id = 1, loop.member_count do
    limits[id] = parts.devices:is_lost(id) and blind_us
      or limit_of(parts, "start", readiness.recovery.limit_us)
  end
  if driver.ready then
    return await_ready(loop, parts, limits)
  end
  repeat
    loop:advance(began + blind_us)
  until is_over(loop) or loop:now() >= began + blind_us
  if driver.connect then
    return {}
  end
  return await(loop, parts, limits, listens) -- as they did at the start
end

return readiness
