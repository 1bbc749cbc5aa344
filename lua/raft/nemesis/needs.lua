-- SPDX-License-Identifier: MIT
--
-- needs.lua - how many members or spares a cluster must have for each fault.
--
-- This is known before a run. If a fault only finds no target at some moment,
-- it does nothing at that moment (nemesis/kinds.lua).

local nemesis_needs = {}

local function all(cluster)
  return #cluster:members()
end

local function spares(cluster)
  return #cluster:spares()
end

-- The members at the beginning. Only they can lose a disk or a vote.
local function voters(cluster)
  return all(cluster) - spares(cluster)
end

-- For each fault, or fault and kind: the number needed, and whether it counts
-- all members, voters or spares. With fewer, no member could be cut off, or a
-- majority would not survive the loss.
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

local FOLLOWER = { 2, all } -- a target "follower" needs a leader beside it

local function text_of(name, o, need, got)
  return ("nemesis.%s %s needs at least %d %s, got %d"):format(name,
    o.kind and ('{ kind = "%s" }'):format(o.kind) or "{}", need[1],
    need[2] == spares and "spare (options = { spares = 1 })" or "members",
    got)
end

--- Says in one line what a cluster lacks for a fault; nil: nothing.
---@param name string name of the fault
---@param o table the options of the fault
---@param cluster Cluster
---@return string?
function nemesis_needs.lack(name, o, cluster)
  local need = NEEDS[o.kind and name .. " " .. o.kind or name]
    or o.target == "follower" and FOLLOWER
  local got = need and need[2](cluster)
  return need and got < need[1] and text_of(name, o, need, got) or nil
end

return nemesis_needs
