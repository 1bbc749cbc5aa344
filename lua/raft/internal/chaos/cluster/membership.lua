-- SPDX-License-Identifier: MIT
--
-- membership.lua - manages the configuration of a cluster of real processes:
-- adds members that join later, changes the membership, and sets leases and
-- election priorities.

local core = require "raft.core"

---@class RealCluster
local RealCluster = {}

-- How long a joining member tries to fetch log entry 1, which identifies the
-- cluster, from member 1.
local JOIN_US = 60 * 1000 * 1000
local POLL_US = 10 * 1000

--- Creates the directory of a spare (a member outside the initial
--- configuration), as luaraft join does.
---@param member MemberProcess
function RealCluster:join(member)
  local ends = self:now() + JOIN_US
  member.listen = self.addresses[member.id]
  repeat
    local first = self.members[1]:operate("first_entry", {})
    if first then
      assert(core.node_join { dir = member.dir, id = member.id, first = first })
      return
    end
    self:run_once(POLL_US)
  until self:now() >= ends or self.violation or core.sim_interrupted()
  error(("member %d cannot join: member 1 does not answer"):format(member.id),
    0)
end

--- Asks the leader to apply the scenario's lease and priority settings, unless
--- they are already committed. Only real clusters need this request; simulated
--- ones have the settings from the start.
function RealCluster:maybe_configure()
  local leader = self.settings and self:leader()
  if leader and self.members[leader]:operate("set_members", { self.settings })
  then
    self.settings = nil
  end
end

--- Returns the members of the leader's latest configuration.
---@return table<integer, true>? ids nil: no leader answers
function RealCluster:configured()
  local leader = self:leader()
  local status = leader and self.members[leader]:status()
  if not status then
    return nil
  end
  local ids = {}
  for _, member in ipairs(status.members) do
    ids[member.id] = true
  end
  return ids
end

local LISTS = { voter = "voters", learner = "learners", outgoing = "outgoing" }

--- Adds the ids of the configuration to a status, as the simulator has them.
---@param status table
---@return table status
function RealCluster.add_lists(status)
  for role, name in pairs(status.members and LISTS or {}) do
    status[name] = {}
    for _, member in ipairs(status.members) do
      if member[role] then
        table.insert(status[name], member.id)
      end
    end
    table.sort(status[name])
  end
  return status
end

---@param self RealCluster
---@param ids integer[]?
---@return table[] pairs of id and address
local function with_addresses(self, ids)
  local list = {}
  for i, id in ipairs(ids or {}) do
    list[i] = { id, self.addresses[id] }
  end
  return list
end

--- Tests that the leader refuses a membership change that names an outdated
--- configuration (by its log index); the run fails if the leader accepts it.
--- While the cluster has its initial configuration, no outdated index exists,
--- so the request uses an index beyond the end of any log.
---@param self RealCluster
---@param leader MemberProcess
---@param change table
local function request_with_wrong_index(self, leader, change)
  local status = leader:status()
  if not status or status.configuration > status.commit then
    return
  end
  local wrong = status.configuration > 1
    and self.generator:number(status.configuration - 1) or 4000000000
  if leader:operate("set_members", { { voters = change.voters,
       learners = change.learners, expected = wrong } }) then
    self:violate("configuration", ("member %d accepts a change of configuration"
      .. " %.0f, but the latest is %.0f"):format(leader.id, wrong,
        status.configuration))
  end
end

--- Asks the leader to change the membership to these voters and learners.
---@param leader integer
---@param voters integer[]
---@param learners integer[]?
---@param is_brief boolean?
function RealCluster:set_members(leader, voters, learners, is_brief)
  local change = { voters = with_addresses(self, voters),
    learners = with_addresses(self, learners) }
  if self.tries_wrong_index then
    request_with_wrong_index(self, self.members[leader], change)
  end
  self.has_changed = true
  self.members[leader]:operate("set_members", { change }, is_brief)
end

return RealCluster
