-- SPDX-License-Identifier: MIT
--
-- needs.lua - whether a cluster can have a nemesis: its back end must have the
-- fault, and it must have enough members or spares (backend/faults.lua).
--
-- These requirements are checked before a run. In contrast, a fault that
-- temporarily finds no target is simply skipped (nemesis/kinds.lua).

local faults = require "raft.internal.harness.backend.faults"
local targets = require "raft.internal.harness.nemesis.targets"

local nemesis_needs = {}

local IS_OF_LINK = { partition = true, reset = true, slow_link = true }

-- Returns whether a fault names the other end of its links, or may hit an
-- application. Such a fault needs only two ends. A stand-in has no names.
local function names_ends(o, cluster)
  if o.from or o.to then
    return true
  elseif not cluster.ids then
    return targets.is_named(o.target)
  end
  for _, id in ipairs(targets.all(cluster, o.target)) do
    if id > #cluster:members() then
      return true
    end
  end
  return false
end

local function ends_need(fault, o, cluster)
  if not (cluster.ids and IS_OF_LINK[fault.name] and fault.members) then
    return nil
  end
  for _, id in ipairs(targets.all(cluster, o.target)) do
    if targets.peers(cluster, id, o.from or o.to)[1] then
      return nil
    end
  end
  return "two different processes as the ends of a link"
end

-- Returns what the cluster lacks in size, or nil.
local function size_need(fault, o, cluster)
  local all, spares = #cluster:members(), #cluster:spares()
  local least, got, what = fault.members, all, "members"
  if names_ends(o, cluster) then
    return ends_need(fault, o, cluster)
  elseif fault.voters then
    least, got = fault.voters, all - spares
  elseif fault.spares then
    least, got = fault.spares, spares
    what = "spare (sim_options = { spares = 1 })"
  elseif not least and o.target == "follower" then
    least = 2
  end
  if least and got < least then
    return ("at least %d %s, got %d"):format(least, what, got)
  end
end

--- Says why a cluster cannot have a nemesis.
---@param name string name of the nemesis
---@param o table its options
---@param cluster Cluster
---@param is_mixed boolean? it is part of nemesis.mix
---@return Lack?
function nemesis_needs.lack(name, o, cluster, is_mixed)
  local fault = faults.row(name, o.kind)
  local lack = cluster.handle:lacks(fault, o, is_mixed)
  local need = not lack and size_need(fault, o, cluster)
  if need then
    return { need = need, text = ("nemesis.%s %s needs %s"):format(name,
      o.kind and ('{ kind = "%s" }'):format(o.kind) or "{}", need) }
  end
  return lack
end

--- Returns whether a nemesis plans for the faults that the cluster can have. It
--- does for another service, whose supervisor and namespaces depend on the
--- plan. Elsewhere it may draw an impossible fault, and then does nothing; so a
--- seed gives the same faults on all those back ends.
---@param cluster Cluster
---@return boolean
function nemesis_needs.is_planned(cluster)
  return cluster.handle.kind == "service"
end

--- Says why a fault that is due cannot be injected. A service is not asked
--- again, because it refuses by itself.
---@param name string name of the nemesis
---@param o table its options
---@param cluster Cluster
---@return Lack?
function nemesis_needs.lack_now(name, o, cluster)
  if not nemesis_needs.is_planned(cluster) then
    return cluster.handle:lacks(faults.row(name, o.kind), o)
  end
end

local function ids_up_to(count)
  local ids = {}
  for id = 1, count do
    ids[id] = id
  end
  return ids
end

--- Makes a cluster without members, of which a nemesis can only say whether it
--- lacks something.
---@param handle { kind: BackendKind, lacks: function }
---@param founders integer
---@param spares integer
---@return Cluster
function nemesis_needs.stand_in(handle, founders, spares)
  return { handle = handle,
    members = function() return ids_up_to(founders + spares) end,
    spares = function() return ids_up_to(spares) end } --[[@as any]]
end

return nemesis_needs
