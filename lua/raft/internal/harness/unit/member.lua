-- SPDX-License-Identifier: MIT
--
-- member.lua - the simulated member of a unit test, and its clients.
--
-- It is the cluster of a scenario with one member, whose network, disk and
-- machine take no time. One coroutine of that scenario runs the test's calls,
-- as "jobs". Between two jobs, nothing is left to do at the current time.

local history = require "raft.history"
local scenario_cluster = require "raft.internal.harness.scenario.cluster"
local sim = require "raft.sim"
local subject = require "raft.machine.subject"
local user_line = require "raft.internal.support.user_code.user_line"

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

---@class raft.unit.Member
---@field handle raft.core.Sim
---@field cluster Cluster
---@field process Process runs the jobs
---@field job function? the one that has not ended
---@field results table those of the last job
---@field callers { client: Client, calls: Call[] }[]
local Member = {}
Member.__index = Member

local ID, WHERE = 1, "raft.unit"
local NEVER = 2 ^ 52
local DAY_US = 86400 * 1000000
local PATIENCE_US = 60 * 1000000
local MEMBER_KIB = 4096 -- about twice the memory of a new member
local CLIENTS_MAX = 64 -- of a simulation

-- Nobody would receive a heartbeat, and each would cost time in advance().
local OPTIONS = { members = 1, instant = 1,
  delay_min_us = 0, delay_max_us = 0, retry_us = 1, events_max = NEVER,
  memory_bytes = NEVER, heartbeat_us = DAY_US, election_us = 2 * DAY_US,
  check_quorum_us = 2 * DAY_US, keep_traces = 10000,
  limits = { snapshot_rate = NEVER } }

-- ---- inside a job -----------------------------------------------------------

--- Lets time pass, and then all happen that is due.
---@param us integer
function Member:pass(us)
  local handle, processes = self.handle, self.cluster.processes
  local ends = handle:now() + us
  repeat
    local steps = handle:count_steps()
    processes:sleep_until(ends, WHERE)
  until handle:count_steps() == steps
end

--- Tells the machine of the time that has passed since its last tick.
function Member:tick()
  self.handle:tick(ID)
  self:pass(0)
end

-- Waits until condition(status) holds, and lets as little time pass as it can.
local function await(self, condition)
  local step = 0
  repeat
    if step >= PATIENCE_US then
      error(subject.size_problem(self.cluster.versions.machine)
        or "the simulated member does not answer", 0)
    end
    self:pass(step)
    step = math.max(2 * step, 1)
  until condition(self.handle:status(ID))
end

--- Starts the member's process, and waits until it serves.
function Member:start()
  self.handle:start(ID)
  await(self, function(status)
    return status.role == "leader" and status.machine_version > 0
      and status.applied == status.last
  end)
end

--- Takes a snapshot.
---@return string? why it has failed
function Member:snapshot()
  local code, text
  self.handle:snapshot(ID)
  await(self, function(status)
    code, text = status.order_code, status.order_text
    if code == "busy" then -- with a snapshot that the log has caused
      self.handle:snapshot(ID)
    end
    return code and code ~= "busy"
  end)
  if code ~= "ok" and code ~= "exists" then
    return text
  end
end

--- Ends the member's process, and starts a new one.
function Member:restart()
  self.handle:kill(ID)
  self:start()
end

local function is_busy(caller)
  for i = #caller.calls, 1, -1 do
    if caller.calls[i]:is_done() then
      table.remove(caller.calls, i)
    else
      return true
    end
  end
  return false
end

--- Returns the client for a call. One without open calls may change its name,
--- since it has no session, which would belong to one name.
---@param name string
---@return integer? number in 'callers'; nil: all are busy under other names
function Member:caller_for(name)
  for number, caller in ipairs(self.callers) do
    if caller.client.caller == name or not is_busy(caller) then
      return number
    end
  end
  if #self.callers < CLIENTS_MAX then
    return #self.callers + 1
  end
end

--- Starts a call.
---@param number integer from Member:caller_for
---@param name string
---@param verb "propose"|"query"
---@param value any
---@param options table options for Client:start
---@return Call
function Member:send(number, name, verb, value, options)
  local caller = self.callers[number]
    or { client = self.cluster:client { session = false }, calls = {} }
  self.callers[number], caller.client.caller = caller, name
  local call = caller.client:start(verb, value, options)
  table.insert(caller.calls, call)
  return call
end

-- ---- jobs -------------------------------------------------------------------

local function pack(...)
  return { n = select("#", ...), ... }
end

local function serve(self)
  while true do
    self.cluster.processes:wait(WHERE)
    self.results = pack(self.job())
    self:pass(0)
    self.job = nil
  end
end

--- Runs a job, and what follows from it at once.
---@param job function
---@return boolean ok false: the member is of no further use
---@return any ... the results of the job, or a message
function Member:run(job)
  local processes = self.cluster.processes
  self.job = job
  processes:wake(self.process)
  if processes:run(function() return self.job == nil end) then
    return true, unpack(self.results, 1, self.results.n)
  elseif processes.failure then
    return false, processes.failure.text
  end
  return false, (self.handle:result().violation.text:gsub("^member 1: ", ""))
end

--- Decides the random numbers of the next entries.
---@param seed integer
function Member:seed(seed)
  self.handle:seed_entries(ID, seed)
end

--- Returns the state of the machine, as a back end does.
---@return true? ok
---@return any state or the message
function Member:state()
  return self.handle:state(ID)
end

--- Returns the encoded state, if it has broken an invariant.
---@return string?
function Member:broken_state()
  local violation = self.handle:result().violation
  if violation and violation.name == "invariant" then
    return (self.handle:view(ID))
  end
end

--- Returns the time of the member's wall clock, and how far the log is ahead of
--- it, since each entry takes a microsecond.
---@return integer time
---@return integer lead_us
function Member:clock()
  local clocks = self.handle:clocks(ID)
  return clocks.wall, math.max(clocks.entry - clocks.wall, 0)
end

local member = {}

--- Makes a member that has not started yet.
---@param machine table as scenario/machine.lua describes one
---@param seed integer
---@param time integer of its wall clock
---@return raft.unit.Member
function member.new(machine, seed, time)
  -- The collector does not see the memory of members that nobody has closed.
  collectgarbage("step", MEMBER_KIB)
  local flat = sim.mix(OPTIONS, { seed = seed })
  local handle = sim.open(flat, machine)
  local self = setmetatable({ handle = handle, callers = {} }, Member)
  handle:jump(ID, time - self:clock())
  self.cluster = user_line.unwrap(scenario_cluster.new { handle = handle,
    member_count = 1, seed = seed, bound = NEVER, place = "", options = flat,
    keep_traces = 0, history = history.new {},
    versions = { machine = machine, codes = {}, records = {} } })
  local processes = self.cluster.processes
  self.process = processes:spawn("", serve, self)
  processes:run(function() return true end) -- until it waits for a job
  return self
end

return member
