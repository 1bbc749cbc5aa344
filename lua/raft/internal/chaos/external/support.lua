-- SPDX-License-Identifier: MIT
--
-- support.lua - which faults can be injected into an external service: what the
-- column 'needs' of backend/faults.lua means for a driver and this computer.
--
-- A nemesis asks before the run, and leaves out what is missing. A scenario
-- that calls such a fault itself ends as not applicable.

local faults = require "raft.internal.harness.backend.faults"
local nemesis_needs = require "raft.internal.harness.nemesis.needs"
local not_applicable = require("raft.internal.chaos.process").not_applicable
local targets = require "raft.internal.harness.nemesis.targets"

local support = {}

local LUARAFT = "members of luaraft"

local function only_luaraft(service, what)
  return ("%s works only with %s, not with %s"):format(what, LUARAFT,
    service.driver.name)
end

--- Ends the run as not applicable, because of a method of the cluster.
---@param service ExternalCluster
---@param method string
function support.refuse(service, method)
  not_applicable(only_luaraft(service, "cluster:" .. method))
end

local function membership_need(driver)
  if not (driver.add_member and driver.remove_member) then
    return "a driver with the functions 'add_member' and 'remove_member'"
  elseif driver.has_leader then
    return "a driver without 'has_leader'"
  end
end

--- Ends the run as not applicable unless the service can change its members.
---@param service ExternalCluster
---@param learners integer[]?
function support.check_membership(service, learners)
  local need = membership_need(service.driver)
  if learners and learners[1] then
    support.refuse(service, "set_members with learners")
  elseif need then
    not_applicable(("cluster:set_members on %s needs %s"):format(
      service.driver.name, need))
  end
end

-- Without a name, any action will do.
local function action_need(driver, action_name)
  for name, action in pairs(driver.actions or {}) do
    if type(action) == "function" and name == (action_name or name) then
      return nil
    end
  end
  return ("a driver with the function 'actions.%s'"):format(action_name
    or "NAME")
end

-- Returns what a fault needs of this service. The proxy of a driver can cut and
-- reset links without namespaces.
local function means_of(service, fault, o)
  local has_proxy = service.driver.cuts and not service.namespaces
  if fault.needs == "cuts" then
    return not (has_proxy or service.namespaces) and "network"
  elseif fault.needs == "resets" then
    return not has_proxy and "network"
  elseif fault.name == "crash" and targets.are_apps(o.target) then
    return nil
  end
  return fault.needs
end

-- Returns what the driver or the host lacks, and words to add in a message.
-- 'mix' and 'everything' use a fault of disks or packets only if the driver has
-- opted in, so that a scenario keeps its verdict.
local function need_of(service, fault, o, is_mixed)
  local means = means_of(service, fault, o)
  if not fault.on.service then
    return LUARAFT
  elseif not means then
    return nil
  elseif means == "appoint" then
    return not service.driver.appoint and "a driver with the function 'appoint'"
  elseif means == "actions" then
    return action_need(service.driver, o.name)
  elseif means == "add_member" then
    return membership_need(service.driver)
  elseif means == "clock" then
    return service.needs:device "clock"
  elseif is_mixed and not service.driver.faults[means] then
    return ("a driver with faults = { %s = true }"):format(means),
      " to be part of a mix"
  elseif means == "network" then
    return service.needs:network()
  end
  return service.needs:device "disk"
end

--- Says why a nemesis cannot inject its fault into a service.
---@param service ExternalCluster
---@param fault FaultRow
---@param o table the options of the nemesis
---@param is_mixed boolean? the fault is part of nemesis.mix
---@return Lack?
function support.lacks(service, fault, o, is_mixed)
  local name, general = fault.name, faults.row(fault.name)
  if not general.on.service then
    return { text = only_luaraft(service, "nemesis." .. name), need = LUARAFT,
             fault = name }
  end
  local need, purpose = need_of(service, fault, o, is_mixed)
  if need and (fault.needs ~= general.needs or not fault.on.service) then
    name = ('%s { kind = "%s" }'):format(name, fault.kind)
  elseif need and o.name then
    name = ('%s { name = "%s" }'):format(name, o.name)
  elseif not need and fault.needs ~= "appoint" and not service:knows_leader()
         and (o.target == "leader" or o.target == "follower") then
    name = ('%s { target = "%s" }'):format(name, o.target)
    need = "a driver that finds the leader ('leads' or 'has_leader')"
  end
  if need then
    return { need = need, fault = name, text = ("nemesis.%s on %s needs %s%s")
      :format(name, service.driver.name, need, purpose or "") }
  end
end

---@class ExternalPlan
---@field refusal string? why the nemesis cannot run at all
---@field left_out string[] the faults that it goes without
---@field uses table<FaultNeed, true> what its other faults need

--- Asks a nemesis which faults it has, before any member has started. Only
--- ready-made nemeses can say that.
---@param service ExternalCluster
---@param nemesis table?
---@return ExternalPlan
function support.plan(service, nemesis)
  local plan, is_listed = { left_out = {}, uses = {} }, {}
  local function lacks(_, fault, o, is_mixed)
    local lack = support.lacks(service, fault, o, is_mixed)
    local means = means_of(service, fault, o)
    if lack and not is_listed[lack.fault] then
      is_listed[lack.fault] = true
      table.insert(plan.left_out, lack.fault)
    elseif not lack and means then
      plan.uses[means] = true
    end
    return lack
  end
  local need = service.spares > 0 and membership_need(service.driver)
  if need then
    plan.refusal = ("spares of %s need %s"):format(service.driver.name, need)
  elseif nemesis and type(nemesis.lack) == "function" then
    plan.refusal = nemesis.lack(nemesis_needs.stand_in(
      { kind = service.kind, lacks = lacks },
      service.member_count - service.spares,
      service.spares))
  end
  return plan
end

return support
