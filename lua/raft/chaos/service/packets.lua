-- SPDX-License-Identifier: MIT
--
-- packets.lua - faults of the packets of an external service: loss, delays and
-- the like. The methods mirror those of chaos/faults.lua.
--
-- These faults need network namespaces (chaos/hosts.lua). Namespaces hide the
-- rest of the computer from a service, so a run has them only if the user or
-- the driver asks for them, or the scenario is known to need them.

local chaos_hosts = require "raft.chaos.hosts"
local not_applicable = require("raft.chaos.process").not_applicable

---@class ServiceCluster
---@field dir string
---@field namespaces boolean? the option of chaos.run
---@field owns_process boolean? the option of chaos.run
---@field breaks_network boolean? the scenario is known to need namespaces
---@field missed_hosts boolean? it has needed them although that was not known
---@field hosts_need string|false|nil what is missing for namespaces
local ServiceCluster = {}

-- These settings are 0 in a network without faults.
local RATES = { "loss", "duplicate", "reorder", "corrupt", "delay_min_us",
  "delay_max_us", "tail", "bandwidth" }
-- These only modify others.
local IS_LENGTH = { reorder_us = true, tail_us = true }

-- ---- namespaces ------------------------------------------------------------

local function find_need(self)
  local opted = self.driver.faults.network
  if self.namespaces == false then
    return "a run without namespaces = false"
  elseif opted == false and not self.namespaces then
    return "a driver without faults = { network = false }"
  end
  local need, is_final = chaos_hosts.obstacle()
  if is_final and not (opted or self.namespaces or self.owns_process) then
    return "a driver with faults = { network = true }"
  end
  return need or false
end

--- Says what is missing for network namespaces.
---@return string? need nil: nothing
function ServiceCluster:network_need()
  if self.hosts_need == nil then
    self.hosts_need = find_need(self)
  end
  return self.hosts_need or nil
end

--- Creates the namespaces, or else the proxy if the driver can use one. Must
--- precede the first start.
---@param warn fun(text: string)
function ServiceCluster:open_network(warn)
  local is_wanted = self.driver.faults.network or self.breaks_network
  if self.namespaces or is_wanted and not self:network_need() then
    self.hosts = chaos_hosts.new { nodes = self.nodes, dir = self.dir,
      seed = self.seed }
    return
  elseif is_wanted then
    warn(("%s runs without faults of packets, which need %s"):format(
      self.driver.name, self:network_need()))
  end
  self.proxy = self.driver.cuts and self:new_proxy() or nil
end

--- Returns the namespaces, or ends the run as not applicable.
---@param method string names the fault in the message
---@return Hosts
function ServiceCluster:hosts_for(method)
  if not self.hosts then
    local need = self:network_need()
    self.missed_hosts = not need
    not_applicable(("cluster:%s on %s needs %s"):format(method,
      self.driver.name, need or "a driver with faults = { network = true }"))
  end
  return self.hosts
end

-- ---- faults ----------------------------------------------------------------

--- Sets a fault rate or a delay for all packets, also those of clients.
---@param name string see chaos/relay/network.lua
---@param value integer 0 switches the fault off
function ServiceCluster:set(name, value)
  if self.hosts or value > 0 and not IS_LENGTH[name] then
    self:hosts_for "network":set(name, value)
  end
end

--- Delays packets in one direction.
---@param from integer
---@param to integer
---@param us integer 0 removes the delay
function ServiceCluster:slow_link(from, to, us)
  if self.hosts or us > 0 then
    self:hosts_for "slow_link":slow(from, to, us)
    self.slow_links[("%d>%d"):format(from, to)] = us > 0 and { from, to } or nil
    self.counts.slow_links = (self.counts.slow_links or 0) + (us > 0 and 1 or 0)
    self.records:note(self.iteration_time, "sim.slow_link", 0,
      { from = from, to = to, by = us })
  end
end

--- Ends the faults that 'set' has begun.
function ServiceCluster:calm_network()
  for _, name in ipairs(RATES) do
    self:set(name, 0)
  end
end

return ServiceCluster
