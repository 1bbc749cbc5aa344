-- SPDX-License-Identifier: MIT
--
-- change.lua - parses the parts of a membership change, such as the member
-- list. The method admin:set and the command `luaraft members` both use it.

local address = require "raft.internal.support.address"
local list = require "raft.internal.support.list"
local quantity = require "raft.internal.support.quantity"

local change = {}

--- Parses the new member list of a membership change.
---@param value any "1,2,4=host:port", "none", or a table { 1, 2, { 4,
--- "host:port" } }, whose items the leader checks
---@return table? members a list of ids, or pairs of id and address
---@return string? message
function change.members(value)
  if value == "none" then
    return {}
  end
  return address.wanted_members(value)
end

--- Parses the duration of leases: "200ms"; "on" is 200 ms, "off" is 0.
---@param value any
---@return integer? microseconds
---@return string? message
function change.lease(value)
  return quantity.duration(value == "on" and "200ms"
    or value == "off" and "0ms" or value)
end

local PRIORITIES = { noun = "priorities", example = "1=200,3=0" }

-- Parses a text such as "1=200" into a pair of member id and priority.
local function one_priority(item)
  if type(item) ~= "string" then
    return item
  end
  local number, value = item:match "^(%d+)=(%d+)$"
  if not value or tonumber(value) > 1000 then
    return nil, ("expected a priority from 0 to 1000 such as 1=200, got %s")
      :format(item == "" and "nothing" or item)
  end
  local id, message = address.id(number)
  return id and { id, tonumber(value) } or nil, message
end

--- Parses priorities of members.
---@param value any "1=200,3=0", or a table { { 1, 200 }, { 3, 0 } }, whose
--- items the leader checks
---@return table? priorities a list of pairs of member id and priority
---@return string? message
function change.priorities(value)
  return list.read(value, PRIORITIES, one_priority)
end

return change
