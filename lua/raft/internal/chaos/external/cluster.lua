-- SPDX-License-Identifier: MIT
--
-- cluster.lua - a cluster of an external service such as Redis: processes of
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

---@class ServiceOptions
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

---@class ServiceCluster: RealClock
---@field driver table
---@field spares integer
---@field namespaces boolean?
---@field warn fun(text: string)
---@field needs ServiceNeeds
---@field parts ServiceParts
---@field find_forbidden fun(is_last: boolean?): table? see forbidden.lua
---@field is_open boolean? all members have started once
---@field late table<integer, string> why members have not recovered
---@field blind_waits integer? see CountedCall
local ServiceCluster = setmetatable({}, { __index = real_clock })
ServiceCluster.__index = ServiceCluster

local external_cluster = {}

local CLIENTS = 0 -- the id that stands for all clients

-- Time that a service gets to recover if its driver has no function 'ready'.
external_cluster.SETTLE_US = 5 * 1000 * 1000

--- Makes a cluster that can only say which faults it lacks.
---@param options { driver: table, member_count: integer, spares: integer?,
--- namespaces: boolean?, owns_process: boolean? }
---@return ServiceCluster
function external_cluster.described(options)
  return setmetatable({ driver = options.driver,
    member_count = options.member_count,
    spares = options.spares or 0,
    namespaces = options.namespaces, needs = needs.new(options) },
    ServiceCluster)
end

--- Creates the directories of all members. No process is started.
---@param options ServiceOptions
---@return ServiceCluster
function external_cluster.new(options)
  local self = external_cluster.described(options)
  local parts = members.new_parts(options, self.needs)
  self.parts, self.warn, self.seed = parts, options.warn, options.seed
  self.check_time, self.iteration_time, self.late = 0, 0, {}
  self.find_forbidden = forbidden.follow(parts)
  -- The event loop and the reports read these.
  self.began, self.records = parts.ledger.began, parts.ledger.records
  self.counts, self.calls = parts.ledger.counts, parts.calls
  return self
end

-- ---- which faults are possible ---------------------------------------------

function ServiceCluster:knows_leader()
  return self.member_count == 1 or self.driver.has_leader == true
    or self.driver.leads ~= nil
end

ServiceCluster.lacks = support.lacks

-- ---- life cycle ------------------------------------------------------------

--- Switches on what the nemesis needs. Must precede the first start. If the
--- nemesis cannot run, closes the cluster and ends the run as not applicable.
---@param nemesis table?
---@param missed { disks: boolean?, network: boolean? } by earlier attempts
function ServiceCluster:open(nemesis, missed)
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
function ServiceCluster:missed()
  return { disks = self.parts.devices.has_missed,
           network = self.parts.links.has_missed }
end

--- Returns the network namespaces, if any. The caller of 'open' closes them.
---@return Hosts?
function ServiceCluster:network_hosts()
  return self.parts.links.hosts
end

--- Waits for answers to clients and passes bytes between members.
---@param wait_us integer longest time to wait
---@return boolean any whether calls have ended
function ServiceCluster:listen(wait_us)
  local list = {}
  self.parts.calls:descriptors(list)
  self.parts.links:descriptors(list)
  core.poll(list, {}, wait_us)
  self.parts.links:run_once()
  return self.parts.calls:run_once()
end

--- Reads the members' output, announces or finds the leader, and detects
--- processes that have exited.
function ServiceCluster:check_members()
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

--- Ends all faults and gives the service some time to recover.
---@return boolean ok false if the run has failed, before or during this call
function ServiceCluster:settle()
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
function ServiceCluster:close()
  members.close(self.parts)
end

--- Removes the files of a closed cluster, so that the run can start again.
function ServiceCluster:remove_files()
  members.remove_files(self.parts)
end

-- ---- processes -------------------------------------------------------------

--- Starts a member unless it is up, a spare or removed. After the first start
--- of the last member, waits until the service can serve.
function ServiceCluster:start(id)
  if self.parts.processes:is_up(id) or not self.parts.places.is_in[id] then
    return
  end
  members.start(self.parts, id)
  if not self.is_open and id == self.member_count - self.spares then
    self.is_open = true
    readiness.await_start(self, self.parts, self.warn)
  end
end

function ServiceCluster:freeze(ids)
  self.parts.processes:freeze(ids)
end

--- Kills the processes of a member. Its unsynced writes stay in the page cache.
function ServiceCluster:kill(id)
  if members.stop(self.parts, id, "kill") then
    self.parts.ledger:count "kills"
    self.parts.ledger:note("sim.kill", id)
  end
end

--- Cuts the power of a member. One that is down loses its unsynced writes too.
---@param id integer
---@param keeps string? see chaos/cluster/faults.lua
function ServiceCluster:crash(id, keeps)
  if keeps then
    support.refuse(self, "lose_names")
  end
  self.parts.devices:check_power(id)
  local hosts = self:network_hosts()
  if hosts then
    hosts:vanish(id)
  end
  local was_up = members.stop(self.parts, id, "crash")
  self.parts.ledger:lost_power(id, self.parts.devices:lose_power(id))
  if was_up then
    self.parts.ledger:count "crashes"
    self.parts.ledger:note("sim.crash", id)
  end
end

function ServiceCluster:pause(id)
  self.parts.processes:pause(id)
end

function ServiceCluster:resume(id)
  self.parts.processes:resume(id)
end

---@param id integer
---@return table
function ServiceCluster:status(id)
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

function ServiceCluster:cut(from, to)
  self.parts.links:cut(from, to, self.iteration_time)
end

function ServiceCluster:mend(from, to)
  self.parts.links:mend(from, to, self.iteration_time)
end

function ServiceCluster:heal()
  self.parts.links:restore(self.iteration_time)
  self.parts.ledger:note("sim.heal", nil, nil, self.iteration_time)
end

function ServiceCluster:slow_link(from, to, us)
  self.parts.links:slow_link(from, to, us, self.iteration_time)
end

function ServiceCluster:set(name, value)
  self.parts.links:set(name, value)
end

--- Closes the connections between two members. If one id is 0, closes all
--- client connections to the other member.
function ServiceCluster:reset(from, to)
  if from == CLIENTS or to == CLIENTS then
    self.parts.calls:reset(from == CLIENTS and to or from)
  else
    self.parts.links:reset(from, to)
  end
  self.parts.ledger:count "resets"
  self.parts.ledger:note("sim.reset", 0, { from = from, to = to })
end

-- ---- disks and clocks ------------------------------------------------------

function ServiceCluster:slow(id, us)
  self.parts.devices:slow(id, us)
end

function ServiceCluster:fill(id, bytes)
  self.parts.devices:fill(id, bytes)
end

function ServiceCluster:fail(id, part, nth)
  self.parts.devices:fail(id, part, nth)
end

function ServiceCluster:lie(id, word)
  self.parts.devices:lie(id, word)
end

function ServiceCluster:may_lose(id)
  return self.parts.devices:may_lose(id)
end

function ServiceCluster:lose(id)
  self.parts.devices:lose(id)
end

function ServiceCluster:wipe(id)
  self.parts.devices:wipe(id)
  self.parts.places:expect_start(id, "wiped")
end

function ServiceCluster:rot(id, aim)
  return self.parts.devices:rot(id, aim)
end

function ServiceCluster:jump(id, us)
  self.parts.devices:jump(id, us)
end

-- Switching the drift off is harmless and therefore allowed.
function ServiceCluster:drift(_, ppm)
  if ppm ~= 0 then
    support.refuse(self, "clock")
  end
end

-- ---- leaders ---------------------------------------------------------------

--- Returns the member that the test has made the primary, even if it is down.
--- For a service that elects its own leader, returns that leader. If the driver
--- cannot find it, returns any running member, so that a scenario which waits
--- for a leader goes on.
---@return integer?
function ServiceCluster:leader()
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

function ServiceCluster:shard_roles()
  local driver = self.driver
  if driver.several_leaders and driver.leads and not driver.has_leader then
    return self.parts.roles:claims()
  end
end

function ServiceCluster:is_electing()
  return self.parts.roles:is_electing()
end

function ServiceCluster:transfer(_, to)
  self.is_refused = not self.parts.operator:transfer(to)
  if not self.is_refused then
    members.announce(self.parts)
  end
end

function ServiceCluster:refusal()
  if self.is_refused then
    return "the next primary has not heard of the present one", "busy"
  end
end

function ServiceCluster:begin_action(id, name)
  return self.parts.actions:begin(id, name)
end

function ServiceCluster:takes_part(id)
  return self.parts.places.is_in[id] == true
end

function ServiceCluster:set_members(_, voters, learners)
  support.check_membership(self, learners)
  self.parts.membership:request(voters)
  self.is_refused = false
end

function ServiceCluster:has_members(voters)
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

function ServiceCluster:servers()
  local list = {}
  for id = 1, self.member_count do
    if members.serves(self.parts, id) and self.parts.processes:is_up(id)
       and not self.late[id] then
      list[#list + 1] = id
    end
  end
  return list
end

function ServiceCluster:pin(number, id)
  self.parts.calls:pin(number, id)
end

-- ---- reports ---------------------------------------------------------------

function ServiceCluster:isolation()
  return self.driver.isolation
end

function ServiceCluster:count_blind_waits()
  return self.blind_waits
end

function ServiceCluster:process_logs()
  return self.parts.output:sources()
end

function ServiceCluster:with_output(records, span)
  return self.parts.output:merge(records, span)
end

function ServiceCluster:service_report()
  return { leaders = self.parts.ledger.leaders }
end

interface.implement(ServiceCluster, "service", support.refuse)

return external_cluster
