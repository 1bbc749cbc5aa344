-- SPDX-License-Identifier: MIT
--
-- elected.lua - finds the leader of a service that elects one itself.
--
-- Each member is asked regularly, with the driver's function 'leads'. Nothing
-- waits for the answers, because this process also passes the members' messages
-- to each other (chaos/service/proxy.lua).

local connection = require "raft.chaos.driver.connection"
local core = require "raft.core"

---@class ServiceCluster
---@field led_time integer? when a member last led, or no majority was running
---@field role_error string|false|nil why the last 'leads' has ended early
---@field warn fun(text: string)
local ServiceCluster = {}

local ASK_US = 40 * 1000 -- from an answer to the next request
local BUSY_US = 400 * 1000 -- the same, at most
local ANSWER_US = 2 * 1000 * 1000 -- then a request is dropped
local FRESH_US = 1000 * 1000 -- an older answer does not count

ServiceCluster.elections = { limit_us = 10 * 1000 * 1000 } -- longest wait

--- Forgets what a member has said, and closes the connection to it.
function ServiceCluster:forget_role(member) -- luacheck: no self
  if member.role then
    connection.close(member.role.conn)
  end
  member.role = nil
end

local function ask(self, member)
  member.role = member.role or { conn = self:connection_to(member.id) }
  local role = member.role
  -- A member that answers slowly is asked less often, since that costs it time.
  local task = role.conn.task
  local pause = math.min(task and 4 * (core.now() - task.began) or 0, BUSY_US)
  local outcome, term = connection.poll(role.conn, self.driver.leads,
    math.max(pause, ASK_US), ANSWER_US)
  if outcome then
    role.time, self.role_error = self:now(), outcome ~= "ok" and tostring(term)
    role.term = outcome == "ok" and (term == true and 0 or term)
  elseif role.term and self:now() - role.time > FRESH_US then
    role.term = nil
  end
end

--- Returns the member that says that it leads. If several do, returns the one
--- with the highest term.
---@return integer?
function ServiceCluster:elected()
  local leader, highest = nil, -math.huge
  for id, member in ipairs(self.members) do
    local term = member.role and not member.paused and member.role.term
    if term and term > highest then
      leader, highest = id, term
    end
  end
  return leader
end

local function has_majority(self)
  local running = 0
  for _, member in ipairs(self.members) do
    running = running + (member.process and not member.paused and 1 or 0)
  end
  return running * 2 > self.nodes
end

--- Returns whether a leader is worth waiting for: there is none, but a majority
--- is running, and has not tried for long.
---@return boolean
function ServiceCluster:is_electing()
  return self.driver.leads ~= nil and not self.driver.has_leader
    and not self:elected() and has_majority(self)
    and self:now() - (self.led_time or 0) < self.elections.limit_us
end

local function is_over(self)
  return self.violation ~= nil or core.sim_interrupted()
end

--- Waits for the first leader, if the service elects one.
function ServiceCluster:await_election()
  self.led_time = self:now()
  while self:is_electing() and not is_over(self) do
    self:run_once(self.elections.limit_us)
  end
  if self.driver.leads and not self.leaders[1] and not is_over(self) then
    self.warn(("driver %s: 'leads' has found no leader within %.0f s%s; faults"
      .. " that need one come late or never"):format(self.driver.name,
      self.elections.limit_us / 1e6, self.role_error
        and (" (%s)"):format(self.role_error) or ""))
  end
end

--- Takes the next step in asking each member for its role.
function ServiceCluster:ask_roles()
  for _, member in ipairs(self.members) do
    if member.process and not member.paused then
      ask(self, member)
    else
      self:forget_role(member)
    end
  end
  local leader, last = self:elected(), self.leaders[#self.leaders]
  if leader or not has_majority(self) then
    self.led_time = self:now()
  end
  if leader and leader ~= (last and last.member) then
    self.leaders[#self.leaders + 1] = { time = self:now(), member = leader }
    self.records.elections = self.records.elections + 1
  end
end

return ServiceCluster
