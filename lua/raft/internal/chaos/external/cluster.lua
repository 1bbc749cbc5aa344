-- SPDX-License-Identifier: MIT
--
-- cluster.lua - a cluster of an external system such as Redis: processes of
-- this computer, started by a driver (chaos/driver.lua).
--
-- This cluster is a back end (backend/interface.lua). It inherits its event
-- loop from chaos/clock.lua, and passes the rest on to its parts, which
-- members.lua lists and which describe their methods. If a member exits on its
-- own, the run fails, unless its driver allows that or a fault of its disk
-- explains it.

local core = require "raft.core"
local forbidden = require "raft.internal.chaos.external.forbidden"
local interface = require "raft.internal.harness.backend.interface"
local members = require "raft.internal.chaos.external.members"
local needs = require "raft.internal.chaos.external.needs"
local readiness = require "raft.internal.chaos.external.readiness"
local real_clock = require "raft.internal.chaos.clock"
local support = require "raft.internal.chaos.external.support"

---@class ExternalOptions
---@field driver table
---@field dir string
---@field member_count integer spares included
---@field first_id integer? of the first process to run; default: 1
---@field last_id integer? of an application's last process; default:
--- 'member_count'
---@field spares integer?
---@field seed integer
---@field names table<integer, string>? of an application's processes
---@field host string
---@field port integer
---@field keep_traces integer
---@field namespaces boolean? the option of chaos.run
---@field owns_process boolean? the option of chaos.run
---@field workload string? the name of the scenario's workload
---@field warn fun(text: string)

---@class ExternalCluster: RealClock
---@field driver table
---@field spares integer
---@field namespaces boolean?
---@field warn fun(text: string)
---@field needs ExternalNeeds
---@field parts ExternalParts
---@field find_forbidden fun(is_last: boolean?): table? see forbidden.lua
---@field is_open boolean? all members have started once
---@field late table<integer, string> why members have not recovered
---@field blind_waits integer? see CountedCall
local ExternalCluster = setmetatable({}, { __index = real_clock })
ExternalCluster.__index = ExternalCluster

local external_cluster = {}

local CLIENTS = 0 -- the id that stands for all clients

-- Time that an external system gets to recover if its driver has no function
-- 'ready'.
external_cluster.SETTLE_US = 5 * 1000 * 1000

--- Makes a cluster that can only say which faults it lacks.
---@param options { driver: table, member_count: integer, spares: integer?,
--- namespaces: boolean?, owns_process: boolean? }
---@return ExternalCluster
function external_cluster.described(options)
  return setmetatable({ driver = options.driver,
    member_count = options.member_count,
    spares = options.spares or 0,
    namespaces = options.namespaces, needs = needs.new(options) },
    ExternalCluster)
end

--- Creates the directories of all members. No process is started.
---@param options ExternalOptions
---@return ExternalCluster
function external_cluster.new(options)
  local self = external_cluster.described(options)
  local parts = members.new_parts(options, self.needs)
  self.parts, self.warn, self.seed = parts, options.warn, options.seed
  self.check_time, self.iteration_time, self.late = 0, 0, {}
  self.find_forbidden = forbidden.follow(parts)
  -- The event loop and the reports read these.
  self.began, self.records = parts.fault_log.began, parts.fault_log.records
  self.counts, self.calls = parts.fault_log.counts, parts.calls
  return self
end

-- ---- which faults are possible ---------------------------------------------

function ExternalCluster:knows_leader()
  return self.member_count == 1 or self.driver.has_leader == true
    or self.driver.leads ~= nil
end

ExternalCluster.lacks = support.lacks

-- ---- life cycle ------------------------------------------------------------

--- Switches on what the nemesis needs. Must precede the first start. If the
--- nemesis cannot run, closes the cluster and ends the run as not applicable.
---@param nemesis table?
---@param missed { disks: boolean?, network: boolean? } by earlier attempts
function ExternalCluster:open(nemesis, missed)
  local parts, plan = self.parts, support.plan(self, nemesis)
  if plan.refusal then
    self:close()
    error({ not_applicable = plan.refusal }, 0)
  elseif plan.left_out[1] then
    self.warn(("faults that %s cannot have are left out: %s"):format(
      self.driver.name, table.concat(plan.left_out, ", ")))
  end
  if plan.uses.disk or plan.uses.damage or missed.disks then
    parts.devices:expect_disk_faults()
  end
  members.equip_spares(parts)
  parts.links:open(plan.uses.network or missed.network, function()
    return parts.processes:pids()
  end)
end

--- Returns the kinds of faults that have failed only because the cluster was
--- not opened for them.
---@return { disks: boolean?, network: boolean? }
function ExternalCluster:missed()
  return { disks = self.parts.devices.has_missed,
           network = self.parts.links.has_missed }
end

--- Returns the network namespaces, if any. The caller of 'open' closes them.
---@return Hosts?
function ExternalCluster:network_hosts()
  return self.parts.links.hosts
end

--- Waits for answers to clients and passes bytes between members.
---@param wait_us integer longest time to wait
---@return boolean any whether calls have ended
function ExternalCluster:listen(wait_us)
  local list = {}
  self.parts.calls:descriptors(list)
  self.parts.links:descriptors(list)
  core.poll(list, {}, wait_us)
  self.parts.links:run_once()
  return self.parts.calls:run_once()
end

--- Reads the members' output, announces or finds the leader, and detects
--- processes that have exited.
function ExternalCluster:check_members()
  self.violation = self.violation or self.find_forbidden()
  self.parts.output:read(self:now())
  members.announce(self.parts)
  members.change(self.parts)
  self.parts.actions:run_once()
  self.parts.roles:run_once()
  for id = 1, self.member_count do
    local violation = members.check(self.parts, id)
    self.violation = self.violation or violation
  end
end

--- Ends all faults and gives the system some time to recover.
---@return boolean ok false if the run has failed, before or during this call
function ExternalCluster:settle()
  self:heal()
  self.parts.links:calm()
  for id = 1, self.member_count do
    self:resume(id)
    self:start(id)
  end
  readiness.await_changes(self, self.parts)
  members.end_changes(self.parts)
  self.late = readiness.await_recovery(self, self.parts,
    external_cluster.SETTLE_US)
  if not self.driver.ready then
    self.blind_waits = (self.blind_waits or 0) + 1
  end
  if not self.violation then
    self.parts.links:check_cuts()
  end
  self.parts.devices:check()
  return self.violation == nil
end

--- Ends all processes.
function ExternalCluster:close()
  members.close(self.parts)
end

--- Removes the files of a closed cluster, so that the run can start again.
function ExternalCluster:remove_files()
  members.remove_files(self.parts)
end

-- ---- processes -------------------------------------------------------------

--- Starts a member unless it is up, a spare or removed. After the first start
--- of the last member, waits until the system can serve.
function ExternalCluster:start(id)
  if self.parts.processes:is_up(id) or not self.parts.places.is_in[id] then
    return
  end
  members.start(self.parts, id)
  if not self.is_open and id == self.member_count - self.spares then
    self.is_open = true
    readiness.await_start(self, self.parts, self.warn)
  end
end

function ExternalCluster:freeze(ids)
  self.parts.processes:freeze(ids)
end

--- Kills the processes of a member. Its unsynced writes stay in the page cache.
function ExternalCluster:kill(id)
  if members.stop(self.parts, id, "kill") then
    self.parts.fault_log:count "kills"
    self.parts.fault_log:note("sim.kill", id)
  end
end

--- Cuts the power of a member. One that is down loses its unsynced writes too.
---@param id integer
---@param keeps string? see chaos/cluster/faults.lua
function ExternalCluster:crash(id, keeps)
  if keeps then
    support.refuse(self, "lose_names")
  end
  self.parts.devices:check_power(id)
  local hosts = self:network_hosts()
  if hosts then
    hosts:vanish(id)
  end
  local was_up = members.stop(self.parts, id, "crash")
  self.parts.fault_log:lost_power(id, self.parts.devices:lose_power(id))
  if was_up then
    self.parts.fault_log:count "crashes"
    self.parts.fault_log:note("sim.crash", id)
  end
end

function ExternalCluster:pause(id)
  self.parts.processes:pause(id)
end

function ExternalCluster:resume(id)
  self.parts.processes:resume(id)
end

---@param id integer
---@return table
function ExternalCluster:status(id)
  local status = self.parts.processes:status(id)
  local roles = self:shard_roles()
  if roles then
    status.role = roles[id] or "follower"
  elseif self.driver.has_leader or self.driver.leads then
    status.role = id == self:leader() and "leader" or "follower"
  end
  return status
end

-- ---- network ---------------------------------------------------------------

function ExternalCluster:cut(from, to)
  self.parts.links:cut(from, to, self.iteration_time)
end

function ExternalCluster:mend(from, to)
  self.parts.links:mend(from, to, self.iteration_time)
end

function ExternalCluster:heal()
  self.parts.links:restore(self.iteration_time)
  self.parts.fault_log:note("sim.heal", nil, nil, self.iteration_time)
end

function ExternalCluster:slow_link(from, to, us)
  self.parts.links:slow_link(from, to, us, self.iteration_time)
end

function ExternalCluster:set(name, value)
  self.parts.links:set(name, value)
end

--- Closes the connections between two members. If one id is 0, closes all
--- client connections to the other member.
function ExternalCluster:reset(from, to)
  if from == CLIENTS or to == CLIENTS then
    self.parts.calls:reset(from == CLIENTS and to or from)
  else
    self.parts.links:reset(from, to)
  end
  self.parts.fault_log:count "resets"
  self.parts.fault_log:note("sim.reset", 0, { from = from, to = to })
end

-- ---- disks and clocks ------------------------------------------------------

function ExternalCluster:slow(id, us)
  self.parts.devices:slow(id, us)
end

function ExternalCluster:fill(id, bytes)
  self.parts.devices:fill(id, bytes)
end

function ExternalCluster:fail(id, part, nth)
  self.parts.devices:fail(id, part, nth)
end

function ExternalCluster:lie(id, word)
  self.parts.devices:lie(id, word)
end

function ExternalCluster:may_lose(id)
  return self.parts.devices:may_lose(id)
end

function ExternalCluster:lose(id)
  self.parts.devices:lose(id)
end

function ExternalCluster:wipe(id)
  self.parts.devices:wipe(id)
  self.parts.places:expect_start(id, "wiped")
end

function ExternalCluster:rot(id, aim)
  return self.parts.devices:rot(id, aim)
end

function ExternalCluster:jump(id, us)
  self.parts.devices:jump(id, us)
end

-- Switching the drift off is harmless and therefore allowed.
function ExternalCluster:drift(_, ppm)
  if ppm ~= 0 then
    support.refuse(self, "clock")
  end
end

-- ---- leaders ---------------------------------------------------------------

--- Returns the member that the test has made the primary, even if it is down.
--- For an external system that elects its own leader, returns that leader. If
--- the driver cannot find it, returns any running member, so that a scenario
--- which waits for a leader goes on.
---@return integer?
function ExternalCluster:leader()
  if self.driver.has_leader then
    return self.parts.places.primary
  elseif self.driver.leads then
    return self.parts.roles:leader()
  end
  for id = 1, self.member_count do
    if self.parts.processes:is_up(id) then
      return id
    end
  end
end

function ExternalCluster:shard_roles()
  local driver = self.driver
  if driver.several_leaders and driver.leads and not driver.has_leader then
    return self.parts.roles:claims()
  end
end

function ExternalCluster:is_electing()
  return self.parts.roles:is_electing()
end

function ExternalCluster:transfer(_, to)
  self.is_refused = not self.parts.operator:transfer(to)
  if not self.is_refused then
    members.announce(self.parts)
  end
end

function ExternalCluster:refusal()
  if self.is_refused then
    return "the next primary has not heard of the present one", "busy"
  end
end

function ExternalCluster:begin_action(id, name)
  return self.parts.actions:begin(id, name)
end

function ExternalCluster:takes_part(id)
  return self.parts.places.is_in[id] == true
end

function ExternalCluster:set_members(_, voters, learners)
  support.check_membership(self, learners)
  self.parts.membership:request(voters)
  self.is_refused = false
end

function ExternalCluster:has_members(voters)
  local ids = {}
  for id = 1, self.member_count do
    if self:takes_part(id) then
      table.insert(ids, id)
    end
  end
  return not self.parts.membership.change
    and table.concat(ids, " ") == table.concat(voters, " ")
end

-- ---- clients ---------------------------------------------------------------

function ExternalCluster:servers()
  local list = {}
  for id = 1, self.member_count do
    if members.serves(self.parts, id) and self.parts.processes:is_up(id)
       and not self.late[id] then
      list[#list + 1] = id
    end
  end
  return list
end

function ExternalCluster:pin(number, id)
  self.parts.calls:pin(number, id)
end

-- ---- reports ---------------------------------------------------------------

function ExternalCluster:isolation()
  return self.driver.isolation
end

function ExternalCluster:count_blind_waits()
  return self.blind_waits
end

function ExternalCluster:process_logs()
  return self.parts.output:sources()
end

function ExternalCluster:with_output(records, span)
  return self.parts.output:merge(records, span)
end

function ExternalCluster:service_report()
  return { leaders = self.parts.fault_log.leaders }
end

interface.implement(ExternalCluster, "service", support.refuse)

return external_cluster
