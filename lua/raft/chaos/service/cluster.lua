-- SPDX-License-Identifier: MIT
--
-- cluster.lua - a cluster of an external service such as Redis: processes of
-- this computer, started by a driver (chaos/driver.lua).
--
-- This cluster has the same methods as a simulated one. Processes start in
-- chaos/service/launch.lua and readiness.lua. Clients are in
-- calls.lua, links in links.lua, leaders in operators.lua and
-- elected.lua, disks and clocks in devices.lua, and the faults that a service
-- cannot have in support.lua. If a member exits on its own, the run fails,
-- unless its disk has had a fault.

local calls = require "raft.chaos.service.calls"
local core = require "raft.core"
local devices = require "raft.chaos.service.devices"
local elected = require "raft.chaos.service.elected"
local family = require "raft.chaos.service.family"
local launch = require "raft.chaos.service.launch"
local not_applicable = require("raft.chaos.process").not_applicable
local operators = require "raft.chaos.service.operators"
local packets = require "raft.chaos.service.packets"
local readiness = require "raft.chaos.service.readiness"
local output = require "raft.chaos.service.output"
local real_clock = require "raft.chaos.clock"
local records = require "raft.chaos.records"
local links = require "raft.chaos.service.links"
local shell = require "raft.support.shell"
local support = require "raft.chaos.service.support"

---@class ServiceCluster: RealClock
---@field driver table
---@field seed integer
---@field host string
---@field port integer
---@field hosts Hosts?
---@field members table[]
---@field calls ServiceCalls
---@field output ServiceOutput
---@field cuts table
---@field slow_links table
---@field leaders { time: integer, member: integer }[]
---@field proxy Proxy|false|nil
local ServiceCluster = {}
ServiceCluster.__index = ServiceCluster

for _, part in ipairs { real_clock, operators, elected, links, packets, devices,
                        launch, readiness, support } do
  for name, method in pairs(part) do
    ServiceCluster[name] = method
  end
end

local service_cluster = {}

local CLIENTS = 0
-- Time that a service gets to recover if its driver has no function 'ready'.
service_cluster.SETTLE_US = 5 * 1000 * 1000

-- ---- processes ------------------------------------------------------------

--- Returns the host at which clients reach a member.
---@param id integer
---@return string
function ServiceCluster:host_of(id)
  return self.hosts and self.hosts:address(id) or self.host
end

--- Starts a member unless it is already running.
---@param id integer
function ServiceCluster:start(id)
  local member = self.members[id]
  if member.process then
    return
  end
  member.process, member.state, member.paused = self:launch(id), "up", false
  self.records:note(self:now(), "sim.start", id, { life = 1 })
  self:queue_promotion(id)
  if not self.is_open and id == self.nodes then
    self.is_open = true
    self:await_start()
  end
end

local function suspend(member)
  member.suspended = member.suspended
    or family.suspend(member.process, member.mark)
  return member.suspended
end

local function check_reached(suspended, method, id)
  if suspended.refused then
    not_applicable(("cluster:%s: member %d has the process %s, which this user"
      .. " may not signal"):format(method, id, suspended.refused))
  end
end

-- Ends all processes of a member.
local function clean_up(self, member, state)
  self:close_line(member)
  self:forget_role(member)
  suspend(member):kill()
  member.suspended = nil
  if member.devices then
    member.devices:stop(member.process)
  end
  member.process:close()
  member.process, member.state, member.paused = nil, state, false
  if state == "stopped" then
    self.records:note(self:now(), "sim.stop", member.id, {})
  end
end

--- Kills the processes of a member, and returns whether it was running.
---@param id integer
---@param method string names the fault in messages
---@return boolean
function ServiceCluster:stop(id, method)
  local member = self.members[id]
  if not member.process then
    return false
  end
  check_reached(suspend(member), method, id)
  clean_up(self, member, "down")
  return true
end

--- Kills the processes of a member. Its unsynced writes stay in the page cache.
---@param id integer
function ServiceCluster:kill(id)
  if self:stop(id, "kill") then
    self.counts.kills = self.counts.kills + 1
    self.records:note(self:now(), "sim.kill", id)
  end
end

--- Suspends the processes of a member.
---@param id integer
function ServiceCluster:pause(id)
  local member = self.members[id]
  if member.process and not member.paused then
    check_reached(suspend(member), "pause", id)
    if member.devices then -- a process stops only when its call is answered
      shell.run("kill -CONT %d", member.process:pid())
    end
    member.paused = true
    self.counts.pauses = self.counts.pauses + 1
    self.records:note(self:now(), "sim.pause", id)
  end
end

--- Resumes the processes of a member.
---@param id integer
function ServiceCluster:resume(id)
  local member = self.members[id]
  if member.paused then
    member.suspended:resume()
    member.process:signal("CONT")
    member.paused, member.suspended = false, nil
    self.records:note(self:now(), "sim.resume", id)
  end
end

-- ---- state, loop ----------------------------------------------------------

--- Returns the state of a member.
---@param id integer
---@return table
function ServiceCluster:status(id)
  local member = self.members[id]
  return { id = id, state = member.state, paused = member.paused,
    role = (self.driver.has_leader or self.driver.leads)
      and (id == self:leader() and "leader" or "follower") or nil }
end

-- Exit codes of a shell if a program does not exist or cannot be executed.
local NO_PROGRAM = { [126] = true, [127] = true }

--- Detects processes that have exited. If the test appoints the service's
--- leader (operators.lua), also sends the queued requests that announce it.
function ServiceCluster:check_members()
  self.output:read(self:now())
  self:send_pending()
  if self.driver.leads then
    self:ask_roles()
  end
  for id, member in ipairs(self.members) do
    local how, code = nil, nil
    if member.process then
      how, code = member.process:ended(0)
    end
    if how then
      clean_up(self, member, "stopped")
      if how == "exit" and NO_PROGRAM[code] then
        error(("member %d cannot be started: %s"):format(id,
          self:last_words(id)), 0)
      end
      if not (member.is_faulted or member.is_lost) then
        self.violation = self.violation or { name = "member",
          time = self:now(), text = ("member %d has ended; its log ends with:"
            .. " %s"):format(id, self:last_words(id)) }
      end
    end
  end
end

--- Waits for answers to clients and passes bytes between members.
---@param wait_us integer longest time to wait
---@return boolean any whether calls have ended
function ServiceCluster:listen(wait_us)
  if self.hosts then
    self.hosts:check()
  end
  local list = {}
  self.calls:descriptors(list)
  if self.proxy then
    self.proxy:descriptors(list)
  end
  core.poll(list, {}, wait_us)
  if self.proxy then
    self.proxy:run_once()
  end
  return self.calls:run_once()
end

-- ---- waiting for the cluster to recover -----------------------------------

--- Ends all faults and gives the service some time to recover.
---@return boolean ok false if the run has failed, before or during this call
function ServiceCluster:settle()
  self:heal()
  self:calm_network()
  for id = 1, self.nodes do
    self:resume(id)
    self:start(id)
  end
  self:await_recovery(service_cluster.SETTLE_US)
  self:check_cuts()
  self:check_devices()
  return self.violation == nil
end

--- Ends all processes.
function ServiceCluster:close()
  for _, member in ipairs(self.members) do
    if member.process then
      clean_up(self, member, "down")
    end
  end
  if self.sweeper then
    self.sweeper:close()
    self.sweeper = nil
  end
  self.output:close(self:now())
  self.calls:close()
  if self.proxy then
    self.proxy:close()
  end
end

--- Makes a cluster that can only say which faults it lacks (support.lua).
---@param given { driver: table, nodes: integer, namespaces: boolean?,
---  owns_process: boolean? }
---@return ServiceCluster
function service_cluster.described(given)
  return setmetatable(given, ServiceCluster) --[[@as ServiceCluster]]
end

--- Creates the directories of all members. No process is started.
---@param given { driver: table, dir: string, nodes: integer, seed: integer,
---  host: string, port: integer, keep_traces: integer, namespaces: boolean?,
---  owns_process: boolean? }
---@return ServiceCluster
function service_cluster.new(given)
  local self = setmetatable({ driver = given.driver, dir = given.dir,
    nodes = given.nodes, seed = given.seed, host = given.host,
    port = given.port, began = core.now(), check_time = 0, iteration_time = 0,
    namespaces = given.namespaces, owns_process = given.owns_process,
    slow_links = {}, members = {}, cuts = {}, primary = 1,
    leaders = given.driver.has_leader and { { time = 0, member = 1 } } or {},
    counts = { kills = 0, pauses = 0, resets = 0 } }, ServiceCluster)
  for id = 1, given.nodes do
    local base = ("%s/%d"):format(given.dir, id)
    shell.run("mkdir -p -- %s", base)
    self.members[id] = { id = id, dir = base, log = base .. ".log",
                         state = "down" }
  end
  self.records = records.new { nodes = 0, wall = core.wall(),
    keep = given.keep_traces }
  self.output = output.new(given.dir, self.members, self.records)
  self.calls = calls.new { driver = given.driver, nodes = given.nodes,
    now = function()
      return self:now()
    end,
    connection_to = function(id)
      return self:connection_to(id)
    end,
    target = function(id)
      return given.driver.has_leader and self.primary or id
    end,
    is_cut = function(id)
      return self:is_cut(CLIENTS, id) or self:is_cut(id, CLIENTS)
    end }
  return self
end

return service_cluster
