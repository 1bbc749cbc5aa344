-- SPDX-License-Identifier: MIT
--
-- operators.lua - appoints the leader of an external system that does not elect
-- one itself.
--
-- The test chooses the leader (the "primary"), as an operator would. The
-- driver's function 'appoint' announces it to each member, as soon as that
-- member is running and reachable, and again after each start.

local connection = require "raft.chaos.driver.connection"
local not_applicable = require("raft.internal.chaos.process").not_applicable

---@class ExternalAnnouncement
---@field conn DriverConnection? on which the member hears of the primary
---@field is_pending boolean? it has yet to hear
---@field has_heard boolean? it has heard of the current primary
---@field start_term integer? the term in which it has started

---@class ExternalOperator
---@field driver table
---@field fault_log ExternalFaultLog
---@field links ExternalLinks
---@field places ExternalPlaces
---@field processes ExternalProcesses
---@field members ExternalAnnouncement[]
local Operator = {}
Operator.__index = Operator

local external_operators = {}

local RETRY_US = 50 * 1000
local ANSWER_US = 10 * 1000 * 1000 -- then the announcement is repeated

---@param options ExternalOptions
---@param parts ExternalParts
---@return ExternalOperator
function external_operators.new(options, parts)
  local members = {}
  for id = 1, options.member_count do
    members[id] = {}
  end
  return setmetatable({ driver = options.driver, fault_log = parts.fault_log,
    links = parts.links, places = parts.places, processes = parts.processes,
    members = members }, Operator)
end

--- Notes that a member which has just started must hear of the primary.
---@param id integer
function Operator:on_start(id)
  local member = self.members[id]
  member.is_pending = self.driver.appoint ~= nil
  member.start_term = self.places.term
end

--- Returns whether a member has yet to hear of the primary.
---@param id integer
---@return boolean?
function Operator:is_pending(id)
  return self.members[id].is_pending
end

--- Closes the connection on which a member hears of the primary.
---@param id integer
function Operator:disconnect(id)
  local member = self.members[id]
  if member.conn then
    connection.close(member.conn)
    member.conn = nil
  end
end

--- Returns whether a member can follow the primary only after a restart.
---@param id integer
---@return boolean?
function Operator:must_restart(id)
  return self.driver.restarts_followers and id ~= self.places.primary
    and self.members[id].start_term ~= self.places.term
    and self.processes:is_running(id)
end

--- Takes the next step in announcing the primary to each member.
function Operator:run_once()
  for id, member in ipairs(self.members) do
    if member.is_pending and self.processes:is_running(id)
       and not self.links:is_cut_off(id) then
      member.conn = member.conn or self.places:connection_to(id)
      if connection.poll(member.conn, self.driver.appoint, RETRY_US,
                         ANSWER_US) == "ok" then
        member.is_pending, member.has_heard = false, true
      end
    end
  end
end

--- Makes another member the primary. If followers restart, one that is not back
--- yet may have no data, so the request then has no effect.
---@param to integer? the new primary; default: the member with the next id
---@return boolean is_done
function Operator:transfer(to)
  if not self.driver.appoint then
    not_applicable("the driver of " .. self.driver.name
      .. " cannot transfer leadership")
  end
  to = to or self.places.primary % #self.members + 1
  if self.driver.restarts_followers and not self.members[to].has_heard then
    return false
  end
  self.places:appoint(to)
  self.fault_log:appointed(to)
  for id, member in ipairs(self.members) do
    self:disconnect(id)
    member.is_pending, member.has_heard = true, false
  end
  return true
end

return external_operators
