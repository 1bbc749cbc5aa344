-- SPDX-License-Identifier: MIT
--
-- targets.lua - the options 'target', 'from' and 'to' of a fault. A target is a
-- role such as "leader", an id, a name such as "worker", or a list.

local messages = require "raft.internal.support.messages"

local targets = {}

local ROLES = { "any", "leader", "follower", "random" }
local IS_ROLE = { any = true, leader = true, follower = true, random = true }

local function is_id(value)
  return type(value) == "number" and value >= 1 and value % 1 == 0
end

--- Returns whether a target is a name or a list, which cluster:ids resolves.
---@param target any
---@return boolean
function targets.is_named(target)
  return type(target) == "table"
    or type(target) == "string" and not IS_ROLE[target]
end

--- Returns whether a target has only names from the option 'apps'.
---@param target any
---@return boolean
function targets.are_apps(target)
  for _, item in ipairs(type(target) == "table" and target or { target }) do
    if type(item) ~= "string" or item == "store" then
      return false
    end
  end
  return targets.is_named(target)
end

--- Says why a value is neither an id, nor a name, nor a list of these.
---@param value any
---@return string? message
function targets.check_names(value)
  local list = type(value) == "table" and value or { value }
  for i = 1, math.max(messages.length(list), 1) do
    local item = list[i]
    if not is_id(item) and (type(item) ~= "string" or IS_ROLE[item]) then
      return (select(2, messages.expected('ids, or names such as "store"',
        item)))
    end
  end
end

--- Says why a value is no target. The scenario's names are not known yet, so a
--- word that is close to a role counts as a typo.
---@param target any
---@param takes_names boolean? the fault can hit an application
---@return string? message
function targets.check(target, takes_names)
  if is_id(target) or IS_ROLE[target] then
    return nil
  end
  local near = type(target) == "string" and messages.nearest(target, ROLES)
  if takes_names and targets.is_named(target) and not near then
    return targets.check_names(target)
  end
  local _, message = messages.expected("a member's id or one of "
    .. table.concat(ROLES, ", "), target)
  if near then
    message = ('%s, did you mean "%s"?'):format(message, near)
  end
  if near and takes_names then
    message = ('%s For a name in apps, write { "%s" }'):format(message, target)
  end
  return message
end

--- Lists the processes that a target may ever stand for.
---@param cluster Cluster
---@param target any
---@return integer[]
function targets.all(cluster, target)
  if targets.is_named(target) then
    return cluster:ids(target)
  elseif is_id(target) then
    return { target }
  elseif target == "follower" and #cluster:members() == 1 then
    return {}
  end
  return cluster:members()
end

--- Lists the other ends of the links that a fault of one process may hit.
---@param cluster Cluster
---@param id integer
---@param from any the fault's option; default: the members of the store
---@return integer[]
function targets.peers(cluster, id, from)
  local peers = {}
  for _, other in ipairs(from and cluster:ids(from) or cluster:members()) do
    if other ~= id then
      table.insert(peers, other)
    end
  end
  return peers
end

--- Chooses the other end for a fault of a link: one member at random, or all
--- peers if the fault names them or hits an application.
---@param cluster Cluster
---@param id integer
---@param to any the fault's option
---@return integer|integer[]|nil side nil: there is none
---@return integer[]? concerned what reports show as the fault's targets
function targets.far_end(cluster, id, to)
  local peers = targets.peers(cluster, id, to)
  if not peers[1] then
    return nil
  elseif to or id > #cluster:members() then
    return peers, { id }
  end
  local peer = peers[cluster:random(#peers)]
  return peer, { id, peer }
end

return targets
