-- SPDX-License-Identifier: MIT
--
-- support.lua - which faults can be injected into an external system: what the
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

local function only_luaraft(external, what)
  return ("%s works only with %s, not with %s"):format(what, LUARAFT,
    external.driver.name)
end

--- Ends the run as not applicable, because of a method of the cluster.
---@param external ExternalCluster
---@param method string
function support.refuse(external, method)
  not_applicable(only_luaraft(external, "cluster:" .. method))
end

local function membership_need(driver)
  if not (driver.add_member and driver.remove_member) then
    return "a driver with the functions 'add_member' and 'remove_member'"
  elseif driver.has_leader then
    return "a driver without 'has_leader'"
  end
end

--- Ends the run as not applicable unless the system can change its members.
---@param external ExternalCluster
---@param learners integer[]?
function support.check_membership(external, learners)
  local need = membership_need(external.driver)
  if learners and learners[1] then
    support.refuse(external, "set_members with learners")
  elseif need then
    not_applicable(("cluster:set_members on %s needs %s"):format(
      external.driver.name, need))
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

-- Returns what a fault needs of this system. The proxy of a driver can cut and
-- reset links without namespaces.
local function means_of(external, fault, o)
  local has_proxy = external.driver.cuts and not external.namespaces
  if fault.needs == "cuts" then
    return not (has_proxy or external.namespaces) and "network"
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
local function need_of(external, fault, o, is_mixed)
  local means = means_of(external, fault, o)
  if not fault.on.service then
    return LUARAFT
  elseif not means then
    return nil
  elseif means == "appoint" then
    return not external.driver.appoint
      and "a driver with the function 'appoint'"
  elseif means == "actions" then
    return action_need(external.driver, o.name)
  elseif means == "add_member" then
    return membership_need(external.driver)
  elseif means == "clock" then
    return external.needs:device "clock"
  elseif is_mixed and not external.driver.faults[means] then
    return ("a driver with faults = { %s = true }"):format(means),
      " to be part of a mix"
  elseif means == "network" then
    return external.needs:network()
  end
  return external.needs:device "disk"
end

--- Says why a nemesis cannot inject its fault into an external system.
---@param external ExternalCluster
---@param fault FaultRow
---@param o table the options of the nemesis
---@param is_mixed boolean? the fault is part of nemesis.mix
---@return Lack?
function support.lacks(external, fault, o, is_mixed)
  local name, general = fault.name, faults.row(fault.name)
  if not general.on.service then
    return { text = only_luaraft(external, "nemesis." .. name), need = LUARAFT,
             fault = name }
  end
  local need, purpose = need_of(external, fault, o, is_mixed)
  if need and (fault.needs ~= general.needs or not fault.on.service) then
    name = ('%s { kind = "%s" }'):format(name, fault.kind)
  elseif need and o.name then
    name = ('%s { name = "%s" }'):format(name, o.name)
  elseif not need and fault.needs ~= "appoint" and not external:knows_leader()
         and (o.target == "leader" or o.target == "follower") then
    name = ('%s { target = "%s" }'):format(name, o.target)
    need = "a driver that finds the leader ('leads' or 'has_leader')"
  end
  if need then
    return { need = need, fault = name, text = ("nemesis.%s on %s needs %s%s")
      :format(name, external.driver.name, need, purpose or "") }
  end
end

---@class ExternalPlan
---@field refusal string? why the nemesis cannot run at all
---@field left_out string[] the faults that it goes without
---@field uses table<FaultNeed, true> what its other faults need

--- Asks a nemesis which faults it has, before any member has started. Only
--- ready-made nemeses can say that.
---@param external ExternalCluster
---@param nemesis table?
---@return ExternalPlan
function support.plan(external, nemesis)
  local plan, is_listed = { left_out = {}, uses = {} }, {}
  local function lacks(_, fault, o, is_mixed)
    local lack = support.lacks(external, fault, o, is_mixed)
    local means = means_of(external, fault, o)
    if lack and not is_listed[lack.fault] then
      is_listed[lack.fault] = true
      table.insert(plan.left_out, lack.fault)
    elseif not lack and means then
      plan.uses[means] = true
    end
    return lack
  end
  local need = external.spares > 0 and membership_need(external.driver)
  if need then
    plan.refusal = ("spares of %s need %s"):format(external.driver.name, need)
  elseif nemesis and type(nemesis.lack) == "function" then
    plan.refusal = nemesis.lack(nemesis_needs.stand_in(
      { kind = external.kind, lacks = lacks },
      external.member_count - external.spares,
      external.spares))
  end
  return plan
end

return support
