-- SPDX-License-Identifier: MIT
--
-- needs.lua - how many members or spares (processes that can be added later) a
-- cluster must have for each fault.
--
-- These requirements are checked before a run. In contrast, a fault that
-- temporarily finds no target is simply skipped (nemesis/kinds.lua).

local nemesis_needs = {}

local function all(cluster)
  return #cluster:members()
end

local function spares(cluster)
  return #cluster:spares()
end

-- Counts the members of the initial configuration, which are all voters.
local function voters(cluster)
  return all(cluster) - spares(cluster)
end

-- The smallest cluster that each fault needs. For example, { 3, voters } means
-- at least three voters. In a smaller cluster the fault would cut off no
-- member, or would destroy the majority.
local NEEDS = {
  ["partition halves"] = { 2, all }, ["partition majority"] = { 3, all },
  ["partition isolate"] = { 2, all }, ["partition one_way"] = { 2, all },
  ["partition deaf"] = { 2, all }, ["partition bridge"] = { 3, all },
  ["partition ring"] = { 4, all }, ["partition random"] = { 2, all },
  ["reset member"] = { 2, all }, slow_link = { 2, all },
  transfer = { 2, all },
  ["disk rot"] = { 3, voters }, wipe = { 3, voters }, set_back = { 3, voters },
  ["membership vote"] = { 3, voters },
  ["membership replace"] = { 1, spares },
}

-- A fault with target = "follower" needs two members: a leader and a follower.
local FOLLOWER = { 2, all }

local function text_of(name, o, need, got)
  return ("nemesis.%s %s needs at least %d %s, got %d"):format(name,
    o.kind and ('{ kind = "%s" }'):format(o.kind) or "{}", need[1],
    need[2] == spares and "spare (options = { spares = 1 })" or "members",
    got)
end

-- Faults that know the files, links or requests of luaraft's own members.
local NOT_FOR_PROGRAMS = { ["disk rot"] = true, wipe = true, set_back = true,
  ["membership vote"] = true, ["membership replace"] = true, transfer = true,
  snapshot = true, ["reset member"] = true }

--- Returns a message if the cluster has no packets whose rate could be limited.
---@param cluster Cluster
---@return string?
function nemesis_needs.bandwidth(cluster)
  local handle = cluster.handle ---@type any
  return handle and not (handle.hosts or handle.lacks)
    and "a limit of the bandwidth needs luaraft chaos --namespaces" or nil
end

--- Returns a message if a fault does not apply to the members' program or to
--- their kind of network, or else nil.
---@param name string name of the fault
---@param o table the options of the fault
---@param cluster Cluster
---@return string?
function nemesis_needs.engine(name, o, cluster)
  local full = o.kind and name .. " " .. o.kind or name
  if full == "network bandwidth" then
    return nemesis_needs.bandwidth(cluster)
  end
  return NOT_FOR_PROGRAMS[full] and cluster.handle
    and cluster.handle.runs_program
    and ("the fault %s needs members of luaraft, got a program"):format(full)
    or nil
end

--- Returns a message if the cluster is too small for a fault, or runs a service
--- that cannot have it, or else nil.
---@param name string name of the fault
---@param o table the options of the fault
---@param cluster Cluster
---@param is_mixed boolean? the fault is part of nemesis.mix
---@return string?
function nemesis_needs.lack(name, o, cluster, is_mixed)
  local handle = cluster.handle ---@type any
  local unsupported = handle and handle.lacks
    and handle:lacks(name, o, is_mixed)
  if unsupported then
    return unsupported
  end
  local need = NEEDS[o.kind and name .. " " .. o.kind or name]
    or o.target == "follower" and FOLLOWER
  local got = need and need[2](cluster)
  return need and got < need[1] and text_of(name, o, need, got) or nil
end

return nemesis_needs
