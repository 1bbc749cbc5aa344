-- SPDX-License-Identifier: MIT
--
-- cluster.lua - the cluster that a scenario's functions receive.
--
-- Its methods start and stop members, cause faults (cluster/verbs.lua),
-- create clients and coroutines, and wait. A scenario sees only what clients,
-- status and logs show, never the internal state of a member. The members are
-- simulated, or real processes (chaos/cluster.lua); in both cases the
-- back end in the field 'handle' controls them (backend/interface.lua).
--
-- An invalid argument raises a one-line error that points to the user's code.

local actions = require "raft.internal.harness.scenario.cluster.actions"
local apps = require "raft.internal.harness.scenario.cluster.apps"
local arguments = require "raft.internal.harness.scenario.arguments"
local cycle = require "raft.internal.harness.nemesis.cycle"
local events = require "raft.internal.harness.scenario.cluster.events"
local evidence = require "raft.internal.harness.scenario.evidence"
local healing = require "raft.internal.harness.scenario.cluster.healing"
local messages = require "raft.internal.support.messages"
local moments = require "raft.internal.harness.scenario.cluster.moments"
local processes = require "raft.internal.harness.scenario.processes"
local quantity = require "raft.internal.support.quantity"
local random_numbers = require "raft.internal.support.random"
local scenario_client = require "raft.internal.harness.scenario.client"
local steps = require "raft.internal.harness.scenario.steps"
local user_line = require "raft.internal.support.user_code.user_line"
local verbs = require "raft.internal.harness.scenario.cluster.verbs"

---@class Cluster
---@field handle Backend
---@field member_count integer how many members there are, spares included
---@field names table<integer, string> of the application's processes, by id
---@field spare_count integer
---@field place string "file.lua:1: ", where the scenario is defined
---@field generator Streams
---@field clients (Client|WorkerHandle)[]
---@field client_timeout_us integer|false replaces the default of cluster:client
---@field workers Workers|false the functions in the option 'apps'
---@field processes Processes
---@field recorded History
---@field counts table<string, integer> how often each fault method was called
---@field initial table the initial network options
---@field notes table[]
---@field awaited { record: integer, step: integer? }|false the event that
--- cluster:await has last returned, and when it did
---@field pauses integer see CountedCall
---@field doubts Doubt[]
---@field counts_by_type boolean a command's 'type' names its call in 'counted'
---@field counted CountedCall[]|false see scenario/result/calls.lua
---@field errors table why commands have failed, see scenario/evidence.lua
---@field evidence CallEvidence
---@field steps ScriptSteps
---@field inject fun(self, label: string?, verb: string, ...): ...
---@field has_leases boolean
---@field is_replay boolean
---@field has_rare_fault table<integer, boolean> members that were given clock
--- drift or a disk that skips syncs; heal_all resets both
---@field may_fail table<string, table<integer, boolean>> for "disk" and
--- "machine", the members with a failure that has not been cancelled
---@field was_left_out table<integer, boolean> members that some call of
--- set_members has not listed
---@field is_on table<string, boolean> the switches, by fault and member
---@field skews table<integer, integer> offsets of wall clocks, by member
---@field is_stopping boolean
---@field recovery Recovery|false false: the scenario has settle = false
---@field keep_traces integer
---@field retained number the limit retained_entries, if the run sets it
---@field watchers MomentWatchers
---@field ties Ties|false
---@field versions ScenarioVersions
---@field takes_snapshots fun(): boolean?, string?
local Cluster = {}

local check_id = arguments.check_id

-- ---- members --------------------------------------------------------------

--- Returns the ids of all members, including spares that have not joined yet.
---@return integer[]
function Cluster:members()
  local list = {}
  for id = 1, self.member_count do
    list[id] = id
  end
  return list
end

--- Returns the ids of the spares: processes that are not members at the
--- beginning, and can be added with cluster:set_members.
---@return integer[]
function Cluster:spares()
  local list = {}
  for id = self.member_count - self.spare_count + 1, self.member_count do
    list[#list + 1] = id
  end
  return list
end

--- Returns the leader's id, or nil. With a driver, it waits for the end of an
--- election.
---@return integer? id
function Cluster:leader()
  local handle, active = self.handle, self.processes.active
  if handle:is_electing() and active
     and active.thread == coroutine.running() then
    self:wait_until(function() return not handle:is_electing() end, "60s")
  end
  return handle:leader()
end

--- Waits for a leader, and returns its id. Just after a partition, that is
--- still the old leader. Raises an error at the timeout.
---@param timeout string? default: "30s"
---@return integer id
function Cluster:await_leader(timeout)
  local where = "cluster:await_leader"
  local us = arguments.read_duration(where, "timeout", timeout or "30s")
  if not self:wait_until(function() return self.handle:leader() ~= nil end,
                         timeout or "30s") then
    user_line.raise(("%s: expected a leader within %s, got none"):format(where,
      timeout or ("%.0fs"):format(us / 1e6)))
  end
  -- Real members may have elected it before the script began, so that this call
  -- has not waited. That election is no moment for await_moment.
  self.watchers.seen = math.max(self.watchers.seen, self.watchers.at_start)
  return self:leader() --[[@as integer]]
end

--- Returns all ids but the given ones, which may be one list. Spares are
--- included.
---@param ... integer|integer[]
---@return integer[]
function Cluster:others(...)
  local without, rest = {}, {}
  local ids, count = { ... }, math.max(select("#", ...), 1)
  local first = ...
  if type(first) == "table" then
    ids, count = first, messages.length(first)
  end
  for i = 1, count do
    without[check_id(self, "cluster:others", ids[i])] = true
  end
  for id = 1, self.member_count do
    if not without[id] then
      rest[#rest + 1] = id
    end
  end
  return rest
end

local SHOWN = { "id", "state", "paused", "role", "term", "leader", "last",
                "commit", "applied", "snapshot_index", "log_base",
                "result_hash", "machine_version", "code", "detail", "program",
                "ticks", "tick_failures", "next_tick_us", "waiting_reads",
                "witness", "slow", "voters", "learners", "outgoing" }

--- Returns a table with `id`, and a 'state' such as "up" or "down". 'id' may
--- also name an application's process. A running member adds 'role', 'term',
--- 'leader', 'last', 'commit', 'applied', snapshot_index, log_base and more.
--- The lists 'voters' and 'learners' are those of its latest configuration, and
--- 'outgoing' has the old voters while that is a joint one.
--- If an error has stopped the member, 'code' names that error.
---@param id integer|string
---@return table
function Cluster:status(id)
  local all = self.handle:status(
    arguments.check_process(self, "cluster:status", id))
  local shown = {}
  for _, name in ipairs(SHOWN) do
    shown[name] = all[name]
  end
  return shown
end

--- Returns a copy of the machine's fields, or of what a plain machine's own
--- snapshot() returns, unless that is a function. The call changes nothing in
--- a simulated run.
---
--- In the simulator, a plain machine without rollback needs the method
--- 'snapshot'. A real member is read by
--- [`luaraft state`](docs/debugging.md#inspect-the-state), which needs the
--- sandbox. Raises an error if the machine cannot give a state.
---@param id integer
---@return any state
---@return string? message
---@return string? code "unreachable" while the member is down, or "busy" while
--- it restores or converts its state, or "not_found" for a simulated witness
function Cluster:state(id)
  check_id(self, "cluster:state", id)
  local ok, value, code = self.handle:state(id, function(condition)
    self:wait_until(condition, "60s")
  end)
  if ok then
    return value
  end
  local message = ("cluster:state: member %d: %s"):format(id, value)
  if code == "unsupported" then
    self:not_applicable(message)
  elseif code == "machine" then
    user_line.raise(message)
  end
  return nil, message, code
end

-- ---- time, random decisions -----------------------------------------------

--- Returns the clock of the run, in microseconds.
---@return integer
function Cluster:now()
  return self.handle:now()
end

--- Waits for a 'duration' such as "150ms", or for a random time within { "1ms",
--- "2s" }.
---@param duration string|string[]
function Cluster:sleep(duration)
  local list = type(duration) == "table" and duration or { duration, duration }
  local least, message = quantity.duration(list[1])
  local most, other = quantity.duration(list[2])
  if not least or not most then
    user_line.raise("cluster:sleep: " .. (message or other))
  elseif least > most then
    user_line.raise(("cluster:sleep: expected the shorter time first, got %s"
      .. " before %s"):format(list[1], list[2]))
  end
  self.processes:sleep_until(self:now() + cycle.draw(self, { least, most }),
    "cluster:sleep")
end

--- Returns an integer from 1 to 'bound', or an item if 'bound' is a list. The
--- seed decides.
---@param bound integer|any[]
---@return any
function Cluster:random(bound)
  if type(bound) == "table" and #bound > 0 then
    return bound[self.generator:number(#bound)]
  elseif type(bound) ~= "number" or bound % 1 ~= 0 or bound < 1
         or bound > random_numbers.MAX then
    user_line.raise("cluster:random: " .. select(2, messages.expected(
      "an integer from 1 or a list that is not empty", bound)))
  end
  return self.generator:number(bound --[[@as integer]])
end

-- ---- processes, clients ---------------------------------------------------

--- Starts fn(...) as a concurrent process, and returns that process.
---@param fn function
---@param ... any
---@return Process process
function Cluster:spawn(fn, ...)
  processes.check_function("cluster:spawn", fn)
  local process = self.processes:spawn(user_line.place() or self.place, fn, ...)
  self.generator:split(process.thread)
  self.handle.journal:inherit(process.thread)
  return user_line.wrap("process", process)
end

--- Returns a client that tries this 'member' first. You may also pass only the
--- options.
---@param member integer?
---@param options ClientOptions?
---@return Client
---@overload fun(self: Cluster, given: ClientOptions): Client
function Cluster:client(member, options)
  if type(member) == "table" and options == nil then
    member, options = nil, member
  end
  if member ~= nil then
    check_id(self, "cluster:client", member)
  end
  return scenario_client.new(self, member, options)
end

--- Returns the history in which a workload's clients record their operations.
---@return History
function Cluster:history()
  return self.recorded
end

--- Returns whether the scenario's duration still lasts, so that the clients of
--- a workload should continue.
---@return boolean is_running
function Cluster:is_running()
  return not self.is_stopping
    or self.recovery and self.recovery.sender == self.processes.active
end

-- ---- the end of a run, upgrades -------------------------------------------

--- Ends the run as not applicable, which is inconclusive: the cluster lacks
--- something that the scenario needs.
---@param text string what is missing
function Cluster:not_applicable(text)
  error({ not_applicable = (user_line.place() or self.place or "")
          .. tostring(text) }, 0)
end

--- [Changes the code](docs/upgrade.md) to 'machine', a module or a Lua file,
--- and waits for the outcome. Without 'machine', the run ends as not
--- applicable.
---@param machine string
---@param options ScenarioUpgrade?
---@return true?
---@return any result the new version's 'number' and 'hash'
---@return string? code as for admin:upgrade
function Cluster:upgrade(machine, options)
  if type(machine) ~= "string" then
    self:not_applicable("the simulator has no upgrade")
  end
  return require("raft.internal.harness.scenario.cluster.upgrade").run(self,
    machine, options)
end

-- ---- the class ------------------------------------------------------------

for _, part in ipairs { actions, apps.methods, events, healing,
                        moments.methods } do
  for name, method in pairs(part) do
    Cluster[name] = method
  end
end

verbs.add(Cluster)

user_line.check_calls("cluster", Cluster, arguments.MOST)

local strict = user_line.strict("cluster", Cluster)
local meta = { __metatable = "cluster", __index = function(_, key)
  local verb = Cluster[key]
  if verb ~= nil then
    return verb
  end
  return strict(nil, key)
end }

local scenario_cluster = {}

---@class ClusterParts
---@field handle Backend
---@field member_count integer how many members there are, spares included
---@field spares integer?
---@field seed integer
---@field bound integer when the run must have ended, in microseconds
---@field place string "file.lua:1: ", where the scenario is defined
---@field options table the initial network options
---@field history History
---@field ties Ties? maps client calls to the operations of the history
---@field versions ScenarioVersions
---@field takes_snapshots (fun(): boolean?, string?)?
---@field keep_traces integer how many trace events are kept
---@field limits table? of the members
---@field counts_calls boolean? whether the result will have statistics
---@field settle boolean? the option of the scenario
---@field has_leases boolean?
---@field client_timeout_us integer?
---@field is_replay boolean? its nemesis is a saved schedule

--- Creates the cluster of one run.
---@param parts ClusterParts
---@return Cluster
function scenario_cluster.new(parts)
  local cluster = {
    handle = parts.handle, member_count = parts.member_count,
    place = parts.place,
    spare_count = parts.spares or 0, names = parts.handle:app_names() or {},
    generator = parts.handle:new_streams(parts.seed),
    clients = {}, custom_runs = {}, parallel_runs = {}, first_nemesis = false,
    evidence = evidence.new(), steps = steps.new(), inject = verbs.inject,
    has_leases = parts.has_leases or false,
    is_replay = parts.is_replay or false, nemesis_process = false,
    recorded = parts.history, counts = {}, initial = parts.options,
    awaited = false, pauses = 0,
    notes = {}, has_rare_fault = {}, is_on = {}, skews = {}, errors = {},
    doubts = {},
    may_fail = { disk = {}, machine = {} },
    counted = parts.counts_calls and {} or false, was_left_out = {},
    is_stopping = false, is_settled = false, counts_by_type = false,
    recovery = parts.settle and { sender = false } or false,
    keep_traces = parts.keep_traces, ties = parts.ties or false,
    versions = parts.versions, tour = false, workers = false,
    client_timeout_us = parts.client_timeout_us or false,
    watchers = { seen = 0, waiting = {}, returned = {}, at_start = 0 },
    retained = parts.limits and parts.limits.retained_entries or math.huge,
    takes_snapshots = parts.takes_snapshots or function()
      return true
    end,
  }
  cluster.processes = processes.new({
    now = function()
      return cluster.handle:now()
    end,
    advance = function(time)
      local goes_on = moments.advance(cluster, time)
      scenario_client.collect(cluster.clients)
      return goes_on
    end,
  }, { bound = parts.bound })
  return user_line.wrap("cluster", setmetatable(cluster, meta))
end

return scenario_cluster
