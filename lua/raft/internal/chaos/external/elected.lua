-- SPDX-License-Identifier: MIT
--
-- elected.lua - finds the leader of an external system that elects one itself.
--
-- Each member is asked regularly, with the driver's function 'leads'. Nothing
-- waits for the answers, because this process also passes the members' messages
-- to each other (chaos/external/proxy.lua).

local connection = require "raft.chaos.driver.connection"
local core = require "raft.core"

---@class ExternalRoles
---@field driver table
---@field member_count integer
---@field fault_log ExternalFaultLog
---@field places ExternalPlaces
---@field processes ExternalProcesses
---@field roles table<integer, table> by member: its connection and last answer
---@field led_time integer when a member last led, or no majority was running
---@field problem string|false|nil why the last 'leads' has ended early
local Roles = {}
Roles.__index = Roles

local external_elected = {}

local ASK_US = 40 * 1000 -- from an answer to the next request
local BUSY_US = 400 * 1000 -- the same, at most
local ANSWER_US = 2 * 1000 * 1000 -- then a request is dropped
local FRESH_US = 1000 * 1000 -- an older answer does not count

external_elected.elections = { limit_us = 10 * 1000 * 1000 } -- longest wait

---@param options ExternalOptions
---@param parts ExternalParts
---@return ExternalRoles
function external_elected.new(options, parts)
  return setmetatable({ driver = options.driver,
    member_count = options.member_count,
    fault_log = parts.fault_log, places = parts.places,
    processes = parts.processes, roles = {}, led_time = 0 }, Roles)
end

-- Records a member's answer: its term if it leads, or else false.
local function set_term(self, id, term)
  local role, leads = self.roles[id], term ~= false
  if leads ~= (role.term ~= false) then
    self.fault_log:claimed(id, leads)
  end
  role.term = term
end

--- Forgets what a member has said, and closes the connection to it.
---@param id integer
function Roles:forget(id)
  if self.roles[id] then
    set_term(self, id, false)
    connection.close(self.roles[id].conn)
  end
  self.roles[id] = nil
end

local function ask(self, id)
  self.roles[id] = self.roles[id]
    or { conn = self.places:connection_to(id), term = false }
  local role = self.roles[id]
  -- A member that answers slowly is asked less often, since that costs it time.
  local task = role.conn.task
  local pause = math.min(task and 4 * (core.now() - task.began) or 0, BUSY_US)
  local outcome, term = connection.poll(role.conn, self.driver.leads,
    math.max(pause, ASK_US), ANSWER_US)
  if outcome then
    role.time = self.fault_log:now()
    role.follows = outcome == "ok" and not term
    self.problem = outcome ~= "ok" and tostring(term)
    if outcome ~= "ok" or not term then
      term = false
    end
    set_term(self, id, term == true and 0 or term)
  elseif role.term and self.fault_log:now() - role.time > FRESH_US then
    set_term(self, id, false)
  end
end

--- Returns the member that says that it leads. If several do, returns the one
--- with the highest term.
---@return integer?
function Roles:leader()
  local leader, highest = nil, -math.huge
  for id = 1, self.member_count do
    local term = self.roles[id] and self.roles[id].term
    if term and term > highest and self.processes:is_running(id) then
      leader, highest = id, term
    end
  end
  return leader
end

--- Returns the role that each running member claims. A member that has not
--- answered has none, since it may lead.
---@return table<integer, "leader"|"follower">
function Roles:claims()
  local claims = {}
  for id, role in pairs(self.roles) do
    if self.processes:is_running(id) and (role.term or role.follows) then
      claims[id] = role.term and "leader" or "follower"
    end
  end
  return claims
end

local function has_majority(self)
  local lead = 0
  for id in pairs(self.places.is_in) do
    lead = lead + (self.processes:is_running(id) and 1 or -1)
  end
  return lead > 0
end

--- Returns whether a leader is worth waiting for: there is none, but a majority
--- is running, and has not tried for long.
---@return boolean
function Roles:is_electing()
  return self.driver.leads ~= nil and not self.driver.has_leader
    and not self:leader() and has_majority(self)
    and self.fault_log:now() - self.led_time
      < external_elected.elections.limit_us
end

--- Gives the members the whole time for an election, from now on.
function Roles:expect_election()
  self.led_time = self.fault_log:now()
end

--- Returns a warning if 'leads' has never found a leader.
---@return string?
function Roles:warning()
  if self.driver.leads and not self.fault_log.leaders[1] then
    return ("driver %s: 'leads' has found no leader within %.0f s%s; faults"
      .. " that need one come late or never"):format(self.driver.name,
      external_elected.elections.limit_us / 1e6,
      self.problem and (" (%s)"):format(self.problem) or "")
  end
end

--- Takes the next step in asking each member for its role.
function Roles:run_once()
  if not self.driver.leads then
    return
  end
  for id = 1, self.member_count do
    if self.processes:is_running(id) then
      ask(self, id)
    else
      self:forget(id)
    end
  end
  local leader = self:leader()
  if leader or not has_majority(self) then
    self:expect_election()
  end
  if leader then
    self.fault_log:elected(leader)
  end
end

return external_elected
