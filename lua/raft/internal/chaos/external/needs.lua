-- SPDX-License-Identifier: MIT
--
-- needs.lua - what the driver or this computer lacks for a supervisor or for
-- network namespaces. Asking switches on neither.

local chaos_hosts = require "raft.internal.chaos.hosts"
local supervisor = require "raft.internal.chaos.supervisor.handle"

--- The host is probed only once, because each probe starts a process.
---@class ExternalNeeds
---@field options { driver: table, namespaces: boolean?, owns_process: boolean?,
---  is_forecast: boolean? }
---@field of_supervisor string|false|nil nil: not probed yet
---@field of_namespaces string|false|nil
local Needs = {}
Needs.__index = Needs

local needs = {}

---@param options { driver: table, namespaces?: boolean, owns_process?: boolean}
---@return ExternalNeeds
function needs.new(options)
  return setmetatable({ options = options }, Needs)
end

--- Says what is missing for faults of a device.
---@param device "disk"|"clock"
---@return string? need nil: nothing
function Needs:device(device)
  local faults = self.options.driver.faults
  if device == "clock" and not faults.clock then
    return "a driver with faults = { clock = true }"
  elseif device == "disk" and faults.disk == false then
    return "a driver without faults = { disk = false }"
  elseif self.of_supervisor == nil then
    self.of_supervisor = supervisor.obstacle() or false
  end
  -- A run tries anyway: the system may get its user from a user namespace.
  if self.options.is_forecast and self.options.driver.user then
    return self.of_supervisor or supervisor.obstacle_of_root()
  end
  return self.of_supervisor or nil
end

local function find_need(options)
  local opted = options.driver.faults.network
  if options.namespaces == false then
    return "a run without namespaces = false"
  elseif opted == false and not options.namespaces then
    return "a driver without faults = { network = false }"
  end
  local need, is_final = chaos_hosts.obstacle()
  if is_final and not (opted or options.namespaces or options.owns_process) then
    return "a driver with faults = { network = true }"
  end
  return need or false
end

--- Says what is missing for network namespaces.
---@return string? need nil: nothing
function Needs:network()
  if self.of_namespaces == nil then
    self.of_namespaces = find_need(self.options)
  end
  return self.of_namespaces or nil
end

return needs
