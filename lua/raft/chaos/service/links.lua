-- SPDX-License-Identifier: MIT
--
-- links.lua - cuts the links between members of an external service, and those
-- to its clients.
--
-- There are two ways to cut a link between members. Either the members reach
-- each other through a proxy in this process, which can hold back bytes
-- (chaos/service/proxy.lua), or each member runs in a network namespace
-- (chaos/hosts.lua). The proxy also works where namespaces are forbidden.

local not_applicable = require("raft.chaos.process").not_applicable
local owner = require "raft.chaos.service.owner"
local proxy = require "raft.chaos.service.proxy"

---@class ServiceCluster
local ServiceCluster = {}

local CLIENTS = 0

-- ---- blocking and restoring links -----------------------------------------

local function link_key(from, to)
  return ("%d>%d"):format(from, to)
end

--- Returns whether a link is cut in one direction. The id 0 stands for all
--- clients.
---@param from integer
---@param to integer
---@return boolean
function ServiceCluster:is_cut(from, to)
  return (self.cuts[link_key(from, to)] or 0) > 0
end

-- Adds 'by' to a link's cut count. The link is blocked while the count is above
-- 0.
local function change(self, from, to, by)
  local was, key = self:is_cut(from, to), link_key(from, to)
  self.cuts[key] = math.max((self.cuts[key] or 0) + by, 0)
  if self.hosts and self:is_cut(from, to) ~= was then
    self.hosts:cut(from, to, not was)
  end
end

--- Cuts a link in one direction.
function ServiceCluster:cut(from, to)
  if from ~= CLIENTS and to ~= CLIENTS then
    self.has_cut = (self.proxy or self:hosts_for "cut") ~= nil
  end
  change(self, from, to, 1)
  self.counts.partitions = (self.counts.partitions or 0) + 1
  self.records:note(self.iteration_time, "sim.cut", 0, { from = from, to = to })
end

--- Ends the run as not applicable if its partitions had no effect, because the
--- members do not talk through the proxy or the relay.
function ServiceCluster:check_cuts()
  if not self.has_cut or self.violation then
    return
  elseif self.proxy and not self.proxy.is_used then
    not_applicable(("the partitions cut nothing: no member of %s has connected"
      .. " to another at place.port_of or place.shared_port_of"):format(
      self.driver.name))
  elseif self.hosts and not self.namespaces and not self.hosts:is_used() then
    not_applicable(("the partitions cut nothing: no member of %s has sent a"
      .. " packet to another at place.host_of"):format(self.driver.name))
  end
end

--- Undoes one call of cut. A link that was cut twice stays blocked until it is
--- mended twice.
function ServiceCluster:mend(from, to)
  change(self, from, to, -1)
  self.records:note(self.iteration_time, "sim.mend", 0,
    { from = from, to = to })
end

--- Restores all links that were cut or slowed down.
function ServiceCluster:heal()
  for from = CLIENTS, self.nodes do
    for to = CLIENTS, self.nodes do
      change(self, from, to, -math.huge)
    end
  end
  for _, link in pairs(self.slow_links) do
    self:slow_link(link[1], link[2], 0)
  end
  self.records:note(self.iteration_time, "sim.heal")
end

--- Closes the connections between two members. If one id is 0, closes all
--- client connections to the other member.
function ServiceCluster:reset(from, to)
  if from == CLIENTS or to == CLIENTS then
    self.calls:reset(from == CLIENTS and to or from)
  elseif self.proxy then
    self.proxy:reset(from, to)
  else
    self:hosts_for "reset":reset(from, to)
  end
  self.counts.resets = self.counts.resets + 1
  self.records:note(self:now(), "sim.reset", 0, { from = from, to = to })
end

-- ---- ports ----------------------------------------------------------------

--- Returns the port at which a member listens for the others.
---@param id integer
---@return integer
function ServiceCluster:peer_port(id)
  return self.port + id + (self.driver.peer_port or 0)
end

-- Returns the id of the member that opened a connection to the proxy. This is
-- needed when all members connect to the same proxy port.
local function sender_of(self, link)
  local pids = {}
  for id = 1, self.nodes do
    pids[id] = self:service_pid(id)
  end
  local own, other = link:ports()
  return own and other and owner.of(own, other, pids)
end

--- Creates the proxy between members.
function ServiceCluster:new_proxy()
  local cuts = self.driver.cuts
  local shares_ports = cuts == "shared_ports" or cuts == "doors" -- earlier name
  return proxy.new { host = self.host, nodes = self.nodes,
    port = function(id)
      return self:peer_port(id)
    end,
    is_cut = function(from, to)
      return self:is_cut(from, to)
    end,
    sender = shares_ports and function(link)
      return sender_of(self, link)
    end or nil }
end

return ServiceCluster
