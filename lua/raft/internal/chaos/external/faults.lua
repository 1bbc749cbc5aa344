-- SPDX-License-Identifier: MIT
--
-- faults.lua - the methods of a service's cluster (cluster.lua) for faults of
-- the network, of disks and of clocks. Its parts do the work.

local support = require "raft.internal.chaos.external.support"

---@class ServiceCluster
local ServiceCluster = {}

local CLIENTS = 0

-- ---- network ---------------------------------------------------------------

function ServiceCluster:cut(from, to)
  self.parts.links:cut(from, to, self.iteration_time)
end

function ServiceCluster:mend(from, to)
  self.parts.links:mend(from, to, self.iteration_time)
end

function ServiceCluster:heal()
  self.parts.links:restore(self.iteration_time)
  self.parts.ledger:note("sim.heal", nil, nil, self.iteration_time)
end

function ServiceCluster:slow_link(from, to, us)
  self.parts.links:slow_link(from, to, us, self.iteration_time)
end

function ServiceCluster:set(name, value)
  self.parts.links:set(name, value)
end

--- Closes the connections between two members. If one id is 0, closes all
--- client connections to the other member.
function ServiceCluster:reset(from, to)
  if from == CLIENTS or to == CLIENTS then
    self.parts.calls:reset(from == CLIENTS and to or from)
  else
    self.parts.links:reset(from, to)
  end
  self.parts.ledger:count "resets"
  self.parts.ledger:note("sim.reset", 0, { from = from, to = to })
end

-- ---- disks and clocks ------------------------------------------------------

function ServiceCluster:slow(id, us)
  self.parts.devices:slow(id, us)
end

function ServiceCluster:fill(id, bytes)
  self.parts.devices:fill(id, bytes)
end

function ServiceCluster:fail(id, part, nth)
  self.parts.devices:fail(id, part, nth)
end

function ServiceCluster:lie(id, word)
  self.parts.devices:lie(id, word)
end

function ServiceCluster:may_lose(id)
  return self.parts.devices:may_lose(id)
end

function ServiceCluster:lose(id)
  self.parts.devices:lose(id)
end

function ServiceCluster:wipe(id)
  self.parts.devices:wipe(id)
  self.parts.places:expect_start(id, "wiped")
end

function ServiceCluster:rot(id, aim)
  return self.parts.devices:rot(id, aim)
end

function ServiceCluster:jump(id, us)
  self.parts.devices:jump(id, us)
end

-- Switching the drift off is harmless and therefore allowed.
function ServiceCluster:drift(_, ppm)
  if ppm ~= 0 then
    support.refuse(self, "clock")
  end
end

return ServiceCluster
