-- SPDX-License-Identifier: MIT
--
-- operators.lua - appoints the leader of a service that does not elect one
-- itself.
--
-- The test chooses the leader (the "primary"), as an operator would. The
-- driver's function 'appoint' announces it to each member, as soon as that
-- member is running and reachable, and again after each start.

local connection = require "raft.chaos.driver.connection"
local not_applicable = require("raft.chaos.process").not_applicable

---@class ServiceCluster
---@field term integer? counts the appointments; nil: 1
local ServiceCluster = {}

local CLIENTS = 0
local RETRY_US = 50 * 1000
local ANSWER_US = 10 * 1000 * 1000 -- then the announcement is repeated

--- Returns the member that the test has made the primary, even if it is down.
--- For a service that elects its own leader, returns that leader. If the driver
--- cannot find it, returns any running member, so that a scenario which waits
--- for a leader goes on.
---@return integer?
function ServiceCluster:leader()
  if self.driver.has_leader then
    return self.primary
  elseif self.driver.leads then
    return self:elected()
  end
  for id, member in ipairs(self.members) do
    if member.state == "up" then
      return id
    end
  end
end

--- Notes that a member which has just started must hear of the primary.
---@param id integer
function ServiceCluster:queue_promotion(id)
  local member = self.members[id]
  member.pending, member.start_term = self.driver.appoint ~= nil, self.term
end

local function is_reachable(self, member)
  return member.process and not member.paused
    and not self:is_cut(CLIENTS, member.id)
    and not self:is_cut(member.id, CLIENTS)
end

--- Closes the connection that is used to tell this member who the primary is.
function ServiceCluster:close_line(member) -- luacheck: no self
  if member.line then
    connection.close(member.line)
    member.line = nil
  end
end

local function must_restart(self, member)
  return self.driver.restarts_followers and member.id ~= self.primary
    and member.start_term ~= self.term and member.process and not member.paused
end

--- Takes the next step in announcing the primary to each member.
function ServiceCluster:send_pending()
  for id, member in ipairs(self.members) do
    if must_restart(self, member) then
      self:stop(id, "transfer")
      self.records:note(self:now(), "sim.kill", id)
      self:start(id)
    end
  end
  for id, member in ipairs(self.members) do
    if member.pending and is_reachable(self, member) then
      member.line = member.line or self:connection_to(id)
      if connection.poll(member.line, self.driver.appoint, RETRY_US,
                         ANSWER_US) == "ok" then
        member.pending, member.has_heard = false, true
      end
    end
  end
end

--- Makes another member the leader. If followers restart, one that is not back
--- yet may have no data, so the request then has no effect.
---@param to integer? the new leader; default: the member with the next id
function ServiceCluster:transfer(_, to)
  if not self.driver.appoint then
    not_applicable("the driver of " .. self.driver.name
      .. " cannot transfer leadership")
  end
  to = to or self.primary % self.nodes + 1
  if self.driver.restarts_followers and not self.members[to].has_heard then
    return
  end
  self.primary, self.term = to, (self.term or 1) + 1
  self.leaders[#self.leaders + 1] = { time = self:now(), member = to }
  for _, member in ipairs(self.members) do
    self:close_line(member)
    member.pending, member.has_heard = true, false
  end
  self:send_pending()
end

return ServiceCluster
