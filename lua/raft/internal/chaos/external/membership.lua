-- SPDX-License-Identifier: MIT
--
-- membership.lua - adds and removes members of an external system, with the
-- driver's functions 'add_member' and 'remove_member'.
--
-- It works as a careful operator does: one member at a time, additions first,
-- and the next change only when a new member is ready. The outcome of a failed
-- attempt is unknown, so a change that has begun is repeated until it is done,
-- whatever has been requested since.

local connection = require "raft.chaos.driver.connection"

---@class MembershipChange
---@field id integer the member that joins or leaves
---@field step "add_member"|"ready"|"remove_member" the driver's next function
---@field conn DriverConnection? of the current attempt
---@field asked integer the member of the latest attempt
---@field problem any why that has failed
---@field due number? when the next attempt begins

---@class ExternalMembership
---@field driver table
---@field member_count integer
---@field places ExternalPlaces
---@field processes ExternalProcesses
---@field target table<integer, true>? nil: nothing has been requested
---@field change MembershipChange?
---@field failure string? which change has been given up, and why
local Membership = {}
Membership.__index = Membership

local external_membership = {}

local RETRY_US = 200 * 1000
local ANSWER_US = 10 * 1000 * 1000 -- then the next member is asked

---@param options ExternalOptions
---@param parts ExternalParts
---@return ExternalMembership
function external_membership.new(options, parts)
  return setmetatable({ driver = options.driver,
    member_count = options.member_count,
    places = parts.places, processes = parts.processes }, Membership)
end

--- Sets the members that the system should have.
---@param ids integer[]
function Membership:request(ids)
  self.target = {}
  for _, id in ipairs(ids) do
    self.target[id] = true
  end
end

local function next_change(self)
  local removal
  for id = 1, self.member_count do
    if self.target[id] and not self.places.is_in[id] then
      return { id = id, step = "add_member", asked = 0 }
    elseif self.places.is_in[id] and not self.target[id] then
      removal = { id = id, step = "remove_member", asked = id }
    end
  end
  return removal
end

--- Returns the change that is under way, or else begins the next one.
---@return MembershipChange? change nil: the system has the wanted members
function Membership:pending()
  if self.target and not self.change then
    self.change = next_change(self)
  end
  return self.change
end

--- Returns whether a member may have been removed already, and so may exit.
---@param id integer
---@return boolean
function Membership:is_leaving(id)
  local change = self.change
  return change ~= nil and change.id == id and change.step == "remove_member"
end

local function disconnect(change)
  if change.conn then
    connection.close(change.conn)
    change.conn = nil
  end
end

--- Gives up all changes.
function Membership:give_up()
  local change = self.change
  if change then
    disconnect(change)
    self.failure = ("'%s' has not succeeded for member %d (%s)"):format(
      change.step, change.id, tostring(change.problem or "no answer"))
  end
  self.change, self.target = nil, nil
end

-- Makes the next attempt, on the next member, or goes on with the current one.
local function attempt(self, change)
  if not change.conn then
    change.asked = change.asked % self.member_count + 1
    if change.step == "ready" then
      change.asked = change.id
    end
    if not self.processes:is_running(change.asked) then
      return false
    end
    change.conn = self.places:connection_to(change.asked)
    change.conn.due = change.due
  end
  local outcome, result = connection.poll(change.conn, function(conn)
    return self.driver[change.step](conn, self.places:of(change.id))
  end, RETRY_US, ANSWER_US)
  if outcome then
    change.due, change.problem = change.conn.due, result
    disconnect(change)
  end
  return outcome == "ok" and (change.step ~= "ready" or result)
end

--- Takes the next step.
---@return MembershipChange? done the step that has just succeeded
function Membership:run_once()
  local change = self:pending()
  if not (change and attempt(self, change)) then
    return nil
  end
  self.change = nil
  if change.step == "add_member" and self.driver.ready then
    self.change = { id = change.id, step = "ready", asked = 0 }
  end
  return change
end

return external_membership
