-- SPDX-License-Identifier: MIT
--
-- cluster.lua - a cluster whose members are processes of this computer.
--
-- This cluster is a back end (backend/interface.lua), so it runs the scenarios,
-- nemeses and workloads of the simulator. Its other methods are in cluster/ and
-- clock.lua, and it builds on process.lua (one process), calls.lua (clients)
-- and records.lua (logs).
--
-- close() ends all processes, whatever the outcome of the run. The run fails if
-- a member exits and no injected fault explains why.

local Audit = require "raft.internal.chaos.audit.audit"
local calls = require "raft.internal.chaos.calls"
local certificates = require "raft.internal.chaos.certificates"
local chaos_process = require "raft.internal.chaos.process"
local core = require "raft.core"
local random = require "raft.internal.support.random"
local faults = require "raft.internal.chaos.cluster.faults"
local hits = require "raft.internal.chaos.cluster.hits"
local interface = require "raft.internal.harness.backend.interface"
local json = require "raft.internal.support.json"
local losses = require "raft.internal.chaos.cluster.losses"
local membership = require "raft.internal.chaos.cluster.membership"
local node = require "raft.node"
local quiet_phase = require "raft.internal.chaos.cluster.quiet_phase"
local real_clock = require "raft.internal.chaos.clock"
local records = require "raft.internal.chaos.records"
local shorten = require "raft.internal.support.shorten"
local state = require "raft.internal.chaos.state"
local tables = require "raft.internal.support.tables"
local upgrade = require "raft.internal.chaos.upgrade"

---@class RealCluster: RealClock
---@field dir string
---@field seed integer
---@field addresses string[]
---@field members MemberProcess[]
---@field calls Calls
---@field audit Audit
---@field cuts table
---@field slow_links table
---@field hit_counts table<string, integer>
---@field generator raft.support.Random
---@field hosts Hosts?
---@field keeps_copies boolean?
---@field certificates ChaosCertificates?
---@field founders integer how many members the first configuration has
---@field settings table? lease and priority settings that the cluster has yet
--- to commit
---@field tries_wrong_index boolean?
---@field has_changed boolean? a change of the members was requested
local RealCluster = {}

-- A workload waits up to this long for the first leader, and only then starts
-- to count the scenario's duration. Otherwise, on a busy computer, starting the
-- processes could use up a short duration.
RealCluster.startup_timeout = "10s"

for _, part in ipairs { real_clock, faults, hits, losses, membership,
                        quiet_phase } do
  tables.update(RealCluster, part)
end

local chaos_cluster = {}

-- ---- ended processes ------------------------------------------------------

-- Error codes that indicate a problem with the test setup, such as a port in
-- use, rather than a bug in the member.
local TROUBLE = { address_in_use = true, denied = true, invalid = true }

local POLL_US = 1000
-- How long to wait for member 1 to listen on its port.
local OPENING_US = 10 * 1000 * 1000

local function violate(self, name, text)
  self.violation = self.violation
    or { name = name, text = text, time = self:now() }
end

RealCluster.violate = violate

-- Returns whether the member's exit is expected, after an injected fault or its
-- removal from the cluster.
local function is_explained(member)
  return member.code ~= "panic" and (member.faulted or member.is_lost
    or member.code == "removed")
end

local function check_end(self, member)
  local text = ("member %d has ended: %s"):format(member.id, member.detail
    or ("without a message; its log ends with: "
      .. shorten.keep_last(member:last_lines(), 300):gsub("%s+", " ")))
  if is_explained(member) then
    return
  elseif TROUBLE[member.code]
     and (member.starts == 1 or member.code == "address_in_use") then
    error(text, 0)
  end
  violate(self, member.code == "panic" and "assert" or "member", text)
end

--- Reads the members' new trace output, and detects processes that have exited.
function RealCluster:check_members()
  self.records:read()
  for _, member in ipairs(self.members) do
    if member:has_ended() then
      self.records:read(member.id)
      self.records:note(self:now(), "sim.stop", member.id,
        { code = member.code or "unknown" })
      self.counts.stops = self.counts.stops + 1
      check_end(self, member)
    end
  end
  self:maybe_configure()
  self.audit:check()
  self.violation = self.violation or self.records.violation
end

-- ---- time -----------------------------------------------------------------

--- Waits for answers to clients.
---@param wait_us integer longest time to wait
---@return boolean any whether calls have ended
function RealCluster:listen(wait_us)
  if self.hosts then
    self.hosts:check()
  end
  if self.certificates then
    self.certificates:maybe_renew(self:now())
    self.counts.renewed_certificates = self.certificates.renewals
  end
  return self.calls:run_once(wait_us)
end

function RealCluster:watch(time)
  local goes_on = self:advance(math.min(time, self:now() + POLL_US))
  self.records:read()
  return goes_on
end

function RealCluster:record(at)
  return self.records:get(at)
end

-- ---- state ----------------------------------------------------------------

--- Returns the member that leads in the highest term, according to the members'
--- trace output.
---@return integer? id
function RealCluster:leader()
  local best
  for _, member in ipairs(self.members) do
    if member.state == "up" and member.role == "leader"
       and (not best or member.term > best.term) then
      best = member
    end
  end
  return best and best.id
end

--- Returns the status of a member.
---@param id integer
---@return table
function RealCluster:status(id)
  local member = self.members[id]
  local shown = { id = id, state = member.state, paused = member.paused,
    code = member.code, detail = member.detail }
  shown.upgrade_code, shown.upgrade_text = upgrade.outcome(member)
  return membership.add_lists(tables.update(shown, member:status()))
end

---@param id integer
---@return table
function RealCluster:process(id)
  return self.members[id] or self:status(id)
end

--- Returns the state of a member's machine.
---@param id integer
---@param wait fun(condition: function)
function RealCluster:state(id, wait)
  return state.read(self.members[id], wait)
end

---@return ProcessLog[]
function RealCluster:process_logs()
  local logs = {}
  for id, member in ipairs(self.members) do
    logs[id] = { id = id, path = member.log, skips = records.LINE }
  end
  return logs
end

--- Returns what the watched machine has noted so far.
---@return table[]
function RealCluster:notes()
  return self.audit.report.notes
end

--- Says why a nemesis cannot work.
---@param fault FaultRow
---@return Lack?
function RealCluster:lacks(fault)
  if fault.needs_packets and not self.hosts then
    return { text = fault.refusal, need = "--namespaces" }
  end
  return interface.lacks(self, fault)
end

--- Asks a member to upgrade the state machine, without waiting. The outcome
--- appears later in status(id).upgrade_code.
---@param id integer
---@param code string an encoded raft.machine.Code
---@param how "beside"|"close_first" whether the new machine is built while the
--- old one is still open, or after the old one is closed
---@param timeout_us integer
function RealCluster:upgrade(id, code, how, timeout_us)
  self.audit:start()
  upgrade.start(self.members[id], { code = code, timeout = timeout_us,
    close_first = how == "close_first" })
end

-- ---- processes ------------------------------------------------------------

-- Waits until member 1 listens on its port. If two runs use the same ports, one
-- of them fails here, before it can talk to the members of the other run.
local function await_ports(self, member)
  local ends = self:now() + OPENING_US
  while member.state == "opening" and self:now() < ends
        and not core.sim_interrupted() do
    self:run_once(POLL_US)
  end
end

--- Starts a member unless it is already running.
---@param id integer
function RealCluster:start(id)
  local member = self.members[id]
  if id > self.founders and member.starts == 0 then
    self:join(member)
  end
  self:check_promises(member)
  if self.keeps_copies and not member.process and not member.is_lost then
    self:copy_directory(id)
  end
  if self.hosts then
    self.hosts:boot(id)
  end
  if member:start() then
    self.records:note(self:now(), "sim.start", id, { life = member.starts })
    self.counts.restarts = self.counts.restarts
      + (member.starts > 1 and 1 or 0)
    if id == 1 and member.starts == 1 then
      await_ports(self, member)
    end
  end
end

--- Ends a client's pending call early; see chaos/calls.lua.
function RealCluster:cancel(number, call_number)
  self.calls:cancel(number, call_number)
end

--- Ends all processes. Further calls do nothing.
function RealCluster:close()
  for _, member in ipairs(self.members) do
    member:kill()
    state.close(member)
    upgrade.close(member)
  end
  self.audit:close()
  self.calls:close()
  self.records:close()
end

local function make_directory(self, member)
  local addresses = {}
  for id = 1, self.founders do
    addresses[id] = self.addresses[id]
  end
  local ok, message = node.init { id = member.id, dir = member.dir,
    name = "chaos", members = addresses,
    limits = member.options.limits }
  if not ok then
    error(("member %d: %s"):format(member.id, message), 0)
  end
end

RealCluster.make_directory = make_directory

-- Updates a member's state from one of its trace records. Fails the run if the
-- member has started although its log was damaged beyond repair.
local function observe(self, record)
  local member = self.members[record.member]
  member:observe(record)
  if record.text:find "^chaos%.hit " then
    self:note_hit(member.id, select(2, assert(json.decode(record.json))).fields)
  end
  if member.must_refuse and member.state == "up" then
    violate(self, "damage", ("member %d has opened a log of which an old entry"
      .. " is damaged"):format(member.id))
  end
end

interface.implement(RealCluster, "processes")

local COUNTS = { "crashes", "kills", "pauses", "resets", "wipes", "rots",
  "jumps", "drifts", "disk_failures", "disk_fulls", "slow_disks",
  "restarts", "stops", "slow_links", "set_backs" }

---@class RealClusterOptions
---@field dir string
---@field member_count integer
---@field founders integer? size of the first configuration; members with higher
--- ids are spares that can be added later
---@field settings table? leases and priorities, as parameters of set_members
---@field tries_wrong_index boolean? each membership change is first requested
--- with a wrong configuration index, which the leader must refuse
---@field seed integer
---@field addresses string[]
---@field member table options of raft.node
---@field duration_us integer?
---@field keeps_copies boolean?
---@field witnesses integer? as the option of the simulator
---@field tls boolean?
---@field is_plain boolean? the clients are those of raft.plain
---@field keep_traces integer
---@field modules string? the package.cpath of another build
---@field hosts Hosts?

--- Creates the directories of all members. No process is started.
---@param options RealClusterOptions
---@return RealCluster
function chaos_cluster.new(options)
  local self = setmetatable({
    dir = options.dir, member_count = options.member_count, seed = options.seed,
    addresses = options.addresses, began = core.now(), check_time = 0,
    iteration_time = 0, keeps_copies = options.keeps_copies,
    generator = random.new(options.seed + 77), members = {}, counts = {},
    cuts = {}, slow_links = {}, hit_counts = {}, hosts = options.hosts,
    founders = options.founders or options.member_count,
    settings = options.settings, tries_wrong_index = options.tries_wrong_index,
    duration_us = options.duration_us,
  }, { __index = RealCluster })
  for _, name in ipairs(COUNTS) do
    self.counts[name] = 0
  end
  if options.tls then
    self.certificates = certificates.new(options.dir .. "/tls",
      options.member_count)
    options.member.tls = self.certificates.dir
  end
  for id = 1, options.member_count do
    self.members[id] = chaos_process.new { id = id, dir = options.dir,
      options = options.member, modules = options.modules,
      witnesses = options.witnesses,
      within = options.hosts and function(fn)
        return options.hosts:within(id, fn)
      end }
    if id <= self.founders then
      make_directory(self, self.members[id])
    end
  end
  self.audit = Audit.new(self, options.member)
  self.calls = calls.new { addresses = options.addresses, keep = 200000,
    certificates = self.certificates, is_plain = options.is_plain,
    audit = self.audit,
    now = function()
      return self:now()
    end }
  self.began = core.now()
  self.records = records.new { member_count = options.member_count,
    wall = core.wall(),
    keep = options.keep_traces,
    path = function(id)
      return self.members[id].log
    end,
    on_record = function(record)
      observe(self, record)
    end }
  if options.member.machine ~= "raft.kv" then -- which has nothing to watch
    self.audit:start()
  end
  return self
end

return chaos_cluster
