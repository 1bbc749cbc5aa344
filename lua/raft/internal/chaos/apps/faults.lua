-- SPDX-License-Identifier: MIT
--
-- faults.lua - the methods of an application's cluster (cluster.lua) that end
-- its processes and break its links.

local not_applicable = require("raft.internal.chaos.process").not_applicable

---@class AppCluster
local AppCluster = {}

-- ---- processes -------------------------------------------------------------

function AppCluster:freeze(ids)
  local own, members = {}, {}
  for _, id in ipairs(ids) do
    table.insert(self.names[id] and own or members, id)
  end
  self.store.freeze(self, members)
  self.apps.processes:freeze(own)
end

local function bring_down(self, id, method, counter)
  local parts = self.apps
  if parts.processes:is_up(id) then
    self.has_hit_app = true
    parts.processes:suspend(id, method)
    parts.processes:kill(id, "down")
    parts.ledger:count(counter)
    parts.ledger:note("sim." .. method, id)
  end
end

function AppCluster:kill(id)
  if self.names[id] then
    bring_down(self, id, "kill", "kills")
  else
    self.store.kill(self, id)
  end
end

function AppCluster:crash(id, keeps)
  if not self.names[id] then
    return self.store.crash(self, id, keeps)
  end
  self:freeze { id }
  if self.apps.links.hosts then
    self.apps.links.hosts:vanish(id)
  end
  bring_down(self, id, "crash", "crashes")
  if self.plan.apps[id].disk then
    self.apps.ledger:lost_power(id, self.apps.devices:lose_power(id))
  end
end

--- Sends SIGTERM to a process of the application. If it ends, it stays down.
---@param id integer
function AppCluster:terminate(id)
  if self.apps.processes:is_up(id) then
    self.has_hit_app = true
    self.apps.processes:terminate(id)
  end
end

-- ---- network ---------------------------------------------------------------

-- Returns whether a link ends at the application. Ends the run as not
-- applicable if such a link cannot have faults.
local function owns_link(self, from, to)
  local name = self.names[from] or self.names[to]
  if name and not self.apps.links.hosts then
    not_applicable(("a fault of a link of %s needs %s"):format(name,
      self.plan.needs:network() or "--namespaces"))
  end
  return name ~= nil
end

for _, method in ipairs { "cut", "mend" } do
  AppCluster[method] = function(self, from, to)
    if owns_link(self, from, to) then
      self.has_hit_app = self.has_hit_app or method == "cut"
      self.apps.links[method](self.apps.links, from, to, self.iteration_time)
    else
      self.store[method](self, from, to)
    end
  end
end

function AppCluster:slow_link(from, to, us)
  if owns_link(self, from, to) then
    self.has_hit_app = self.has_hit_app or (us or 0) > 0
    self.apps.links:slow_link(from, to, us or 0, self.iteration_time)
  else
    self.store.slow_link(self, from, to, us)
  end
end

function AppCluster:reset(from, to)
  if owns_link(self, from, to) then
    self.has_hit_app = true
    self.apps.links:reset(from, to)
    self.apps.ledger:count "resets"
    self.apps.ledger:note("sim.reset", 0, { from = from, to = to })
  else
    self.store.reset(self, from, to)
  end
end

--- Members of luaraft disturb only their own messages, so the relay takes over.
function AppCluster:set(name, value)
  if self.apps.links.hosts and name ~= "forge_every" then
    self.apps.links:set(name, value)
  else
    self.store.set(self, name, value)
  end
end

return AppCluster
