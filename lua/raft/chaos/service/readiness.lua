-- SPDX-License-Identifier: MIT
--
-- readiness.lua - waits until an external service can serve: before the first
-- fault, and after the last.

local connection = require "raft.chaos.driver.connection"
local core = require "raft.core"

---@class ServiceCluster
local ServiceCluster = {}

-- An attempt without an answer is repeated, each time with twice the time.
ServiceCluster.attempts = { first_us = 3 * 1000 * 1000 }

local OPENING_US = 60 * 1000 * 1000 -- longest wait for each step of the start
local RECOVERY_US = 30 * 1000 * 1000 -- longest wait after the faults
local RETRY_US = 50 * 1000

local function is_over(self)
  return self.violation ~= nil or core.sim_interrupted()
end

-- Repeats a task on each member until it returns a true value, the member ends,
-- or the member's time in 'limits' has passed. Returns the first member whose
-- time has passed, and why its last attempt failed.
local function await(self, limits, task, handshake)
  local began, conns, reasons, late = self:now(), {}, {}, nil
  local allowed = {}
  for id in pairs(limits) do
    conns[id] = connection.new(self:place_of(id), handshake)
    allowed[id] = self.attempts.first_us
  end
  repeat
    self:run_once(RETRY_US)
    for id, conn in pairs(conns) do
      local outcome, result = connection.poll(conn, task, RETRY_US, allowed[id])
      if result == connection.NO_ANSWER then
        allowed[id] = 2 * allowed[id]
      end
      if outcome then
        reasons[id] = outcome == "ok" and "the check says no" or result
      end
      local is_done = outcome == "ok" and result
        or not self.members[id].process or is_over(self)
      if is_done or self:now() - began >= limits[id] then
        connection.close(conn)
        conns[id] = nil
        late = not is_done and math.min(late or id, id) or late
      end
    end
  until not next(conns)
  return late, tostring(reasons[late] or "no answer")
end

local function readiness(self)
  return function(conn, place)
    return self.driver.ready(conn, place) and not self.members[place.id].pending
  end
end

local function listens(conn)
  connection.open(conn)
  return true
end

local function demand(self, what, id, reason)
  if id then
    error(("member %d %s at %s:%d after %.0f s (%s); its log ends with: %s")
      :format(id, what, self:host_of(id), self.port + id, OPENING_US / 1e6,
      reason, self:last_words(id)), 0)
  end
end

-- Services such as ZooKeeper leave the files of their first start to the
-- kernel, which writes them long before any real power loss.
local function flush(self)
  for _, member in ipairs(self.members) do
    if member.devices and member.process then
      member.devices:flush(member.process)
    end
  end
end

--- Waits until the members that have just started can serve. Without the
--- driver's function 'ready', waits until they listen, if they use TCP.
function ServiceCluster:await_start()
  local driver, all = self.driver, {}
  for id = 1, self.nodes do
    all[id] = OPENING_US
  end
  if not driver.ready and not driver.connect then
    demand(self, "does not listen", await(self, all, listens))
  end
  if driver.bootstrap then
    demand(self, "has not ended its bootstrap", await(self, { OPENING_US },
      function(conn, place)
        driver.bootstrap(conn, place)
        return true
      end, driver.handshake))
  end
  if driver.ready then
    demand(self, "is not ready",
      await(self, all, readiness(self), driver.handshake))
  end
  flush(self)
  self:await_election()
end

--- Waits until the members are ready again. One that does not get ready fails
--- no check here: the calls that follow show whether the service works.
---@param blind_us integer how long to wait if the driver cannot tell, and for a
--- member that has lost data
function ServiceCluster:await_recovery(blind_us)
  local began, limits = self:now(), {}
  if self.driver.ready then
    for id, member in ipairs(self.members) do
      limits[id] = member.is_lost and blind_us or RECOVERY_US
    end
    await(self, limits, readiness(self), self.driver.handshake)
    return
  end
  repeat
    self:advance(began + blind_us)
  until is_over(self) or self:now() >= began + blind_us
  self.blind_waits = (self.blind_waits or 0) + 1 -- see CountedCall
end

return ServiceCluster
