-- SPDX-License-Identifier: MIT
--
-- support.lua - which faults can be injected into an external service.
--
-- A nemesis asks before the run, and leaves out what is missing. A scenario
-- that calls such a fault itself ends as not applicable.

local not_applicable = require("raft.chaos.process").not_applicable

---@class ServiceCluster
local ServiceCluster = {}

local ONLY_LUARAFT = "%s works only with members of luaraft, not with %s"

-- ---- faults of a nemesis ---------------------------------------------------

-- 'mix' and 'everything' use a fault of disks or packets only if the driver has
-- opted in, so that a scenario keeps its verdict.
local NOT_IN_MIX = "a driver with faults = { %s = true } to be part of a mix"

local function packet_need(self, _, is_mixed)
  if is_mixed and not self.driver.faults.network then
    return NOT_IN_MIX:format "network"
  end
  local need = self:network_need()
  self.breaks_network = self.breaks_network or not need
  return need
end

local function disk_need(self, option, is_mixed)
  if is_mixed and not self.driver.faults[option] then
    return NOT_IN_MIX:format(option)
  end
  self.breaks_disks = true
  return self:device_need "disk"
end

local function power_need(self, _, is_mixed)
  return disk_need(self, "disk", is_mixed)
end

-- For each fault that a service can have, says what the driver lacks for it.
local NEEDS = {
  clock = function(self, o)
    return o.kind == "drift" and "members of luaraft"
      or self:device_need "clock"
  end,
  crash = power_need,
  crash_all = power_need,
  disk = function(self, o, is_mixed)
    return disk_need(self, o.kind == "rot" and "damage" or "disk", is_mixed)
  end,
  wipe = function(self, _, is_mixed)
    return disk_need(self, "damage", is_mixed)
  end,
  kill = function() end,
  pause = function() end,
  network = packet_need,
  slow_link = packet_need,
  partition = function(self, o, is_mixed)
    return not (self.driver.cuts or self.namespaces)
      and packet_need(self, o, is_mixed)
  end,
  reset = function(self, o, is_mixed)
    return o.kind ~= "clients" and (self.namespaces or not self.driver.cuts)
      and packet_need(self, o, is_mixed)
  end,
  transfer = function(self)
    return not self.driver.appoint and "a driver with the function 'appoint'"
  end,
}

--- Returns whether cluster:leader() names the true leader.
---@return boolean
function ServiceCluster:knows_leader()
  return self.nodes == 1 or self.driver.has_leader == true
    or self.driver.leads ~= nil
end

--- Says why a nemesis cannot inject its fault into this service.
---@param name string such as "clock"
---@param o table the options of the nemesis
---@param is_mixed boolean? the fault is part of nemesis.mix
---@return string? why nil: it can
---@return string? fault its name, with the option that is in the way
function ServiceCluster:lacks(name, o, is_mixed)
  local fault, service = name, self.driver.name
  if not NEEDS[name] then
    return ONLY_LUARAFT:format("nemesis." .. name, service), name
  end
  local need = NEEDS[name](self, o, is_mixed)
  if need and (o.kind == "drift" or o.kind == "rot") then
    fault = ('%s { kind = "%s" }'):format(name, o.kind)
  end
  if not need and name ~= "transfer" and not self:knows_leader()
     and (o.target == "leader" or o.target == "follower") then
    fault = ('%s { target = "%s" }'):format(name, o.target)
    need = "a driver that finds the leader ('leads' or 'has_leader')"
  end
  if need then
    return ("nemesis.%s on %s needs %s"):format(fault, service, need), fault
  end
end

-- Asks a nemesis what it needs, before any member of 'service' has started.
-- Returns why it cannot run at all, or nil and a list of what it leaves out.
local function survey(service, nemesis)
  local ids, left_out, is_listed = {}, {}, {}
  for id = 1, service.nodes do
    ids[id] = id
  end
  local function lacks(_, name, o, is_mixed)
    local why, called = service:lacks(name, o, is_mixed)
    left_out[#left_out + 1] = called and not is_listed[called] and called or nil
    is_listed[called or ""] = true
    return why
  end
  local why = nemesis.lack { handle = { lacks = lacks },
    members = function() return ids end, spares = function() return {} end }
  return why, left_out
end

--- Says before the start what the service cannot do. If the nemesis cannot run
--- at all, closes the cluster and ends the run as not applicable.
---@param nemesis table?
---@param warn fun(text: string)
function ServiceCluster:check_nemesis(nemesis, warn)
  -- Only ready-made nemeses say in advance which faults they inject.
  if nemesis and type(nemesis.lack) == "function" then
    local why, left_out = survey(self, nemesis)
    if why then
      self:close()
      error({ not_applicable = why }, 0)
    elseif left_out[1] then
      warn(("faults that %s cannot have are left out: %s"):format(
        self.driver.name, table.concat(left_out, ", ")))
    end
  end
end

-- ---- faults that a scenario calls ------------------------------------------

local function refuse(self, method)
  not_applicable(ONLY_LUARAFT:format("cluster:" .. method, self.driver.name))
end

-- Switching the drift off is harmless and therefore allowed.
function ServiceCluster:drift(_, ppm)
  if ppm ~= 0 then
    refuse(self, "clock")
  end
end

function ServiceCluster:set_back()
  refuse(self, "set_back")
end

function ServiceCluster:set_members()
  refuse(self, "set_members")
end

function ServiceCluster:snapshot()
  refuse(self, "snapshot")
end

return ServiceCluster
