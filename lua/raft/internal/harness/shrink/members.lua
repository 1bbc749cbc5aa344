-- SPDX-License-Identifier: MIT
--
-- members.lua - reductions of a schedule to fewer members and clients.
--
-- A reduction is a function that takes a schedule and returns a smaller copy
-- (see cut.lua). After a reduction, the remaining members are renumbered
-- without gaps; clients keep their numbers.

local address = require "raft.internal.support.address"
local cut = require "raft.internal.harness.shrink.cut"
local faults = require "raft.internal.harness.backend.faults"
local tables = require "raft.internal.support.tables"

local members = {}

-- ---- members --------------------------------------------------------------

local function without_member(id, gone)
  if id == gone then
    return nil
  end
  return id > gone and id - 1 or id
end

local function side_without(side, gone)
  if type(side) == "number" then
    side = { side }
  end
  local rest = {}
  for _, id in ipairs(side) do
    rest[#rest + 1] = without_member(id, gone)
  end
  return #rest > 0 and rest or nil
end

local function action_without(row, gone)
  local copy = tables.deep_copy(row)
  local subject = faults.subject(faults.row(row[1]))
  if subject == "link" then
    copy[2], copy[3] = side_without(row[2], gone), side_without(row[3], gone)
    return copy[2] and copy[3] and copy or nil
  elseif row[1] == "cut_client" then
    copy[3] = side_without(row[3], gone) or {}
    copy[4] = side_without(row[4], gone) or {}
    return copy
  elseif not subject then
    return copy
  end
  copy[2] = without_member(row[2], gone)
  if (row[1] == "transfer" or row[1] == "set_self") and row[3] then
    copy[3] = without_member(row[3], gone)
    return copy[2] and copy[3] and copy or nil
  elseif row[1] == "set_members" then
    copy[3] = side_without(row[3], gone)
    copy[4] = row[4] and side_without(row[4], gone)
    return copy[2] and copy[3] and copy or nil
  end
  return copy[2] and copy or nil
end

local function decision_without(row, gone)
  local copy = tables.deep_copy(row)
  for _, name in ipairs { "from", "to", "member" } do
    if row[name] then
      copy[name] = without_member(row[name], gone)
      if not copy[name] then
        return nil
      end
    end
  end
  return copy
end

local function drop_member(schedule, gone)
  local copy = cut.map_rows(schedule, function (row)
    if row.at then
      return action_without(row, gone)
    end
    return decision_without(row, gone)
  end)
  copy.members = schedule.members - 1
  return copy
end

--- Returns functions that each remove one or two members from a schedule. Those
-- that remove two come first in the list, so that an odd cluster size stays odd
-- if possible.
---@param schedule Schedule
---@return function[]
function members.fewer_members(schedule)
  local list = {}
  if schedule.sim_options.witnesses then
    return list -- other ids would make other members witnesses
  end
  for a = schedule.members, 2, -1 do
    -- A large cluster has too many pairs to try, so it tries only neighbours.
    local least = schedule.members > address.MEMBERS_MAX and a - 1 or 1
    for b = a - 1, least, -1 do
      list[#list + 1] = function (best)
        return best.members >= a and best.members > 2
          and drop_member(drop_member(best, a), b) or nil
      end
    end
  end
  for a = schedule.members, 1, -1 do
    list[#list + 1] = function (best)
      return best.members >= a and best.members > 1
        and drop_member(best, a) or nil
    end
  end
  return list
end

-- ---- clients --------------------------------------------------------------

--- Returns the highest client number in a schedule.
---@param schedule Schedule
---@return integer
function members.clients(schedule)
  local most = schedule.sim_options.clients or 0
  for _, row in ipairs(schedule.schedule) do
    local number = row[1] == "invoke" and row[2] or row.client or 0
    most = math.max(most, number)
  end
  return most
end

-- Moves the requests of one client to another; if 'to' is nil, removes them.
-- A client has one name, so the requests of a run with callers cannot move.
local function give_client(schedule, from, to)
  for _, row in ipairs(schedule.schedule) do
    if to and row.caller then
      return nil
    end
  end
  return cut.map_rows(schedule, function (row)
    if row.client == from or row[1] == "cut_client" and row[2] == from then
      return nil
    elseif (row[1] == "invoke" or row[1] == "cancel") and row[2] == from then
      local copy = tables.deep_copy(row)
      copy[2] = to
      return to and copy or nil
    end
    return row
  end)
end

--- Returns functions that each remove clients from a schedule, or move a
--- client's requests to client 1.
---@param schedule Schedule
---@return function[]
function members.fewer_clients(schedule)
  local list = {}
  for number = members.clients(schedule), 2, -1 do
    list[#list + 1] = function (best)
      return give_client(best, number, nil)
    end
    list[#list + 1] = function (best)
      return give_client(best, number, 1)
    end
  end
  table.insert(list, 1, function (best)
    local copy = cut.copy(best)
    copy.sim_options.clients = 0
    return (best.sim_options.clients or 0) > 0 and copy or nil
  end)
  return list
end

return members
