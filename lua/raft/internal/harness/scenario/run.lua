-- SPDX-License-Identifier: MIT
--
-- run.lua - runs a scenario once, with one seed.

local active_faults = require "raft.internal.harness.nemesis.active"
local bounds = require "raft.internal.harness.scenario.bounds"
local core = require "raft.core"
local custom_faults = require "raft.internal.harness.nemesis.custom"
local drain = require "raft.internal.harness.scenario.drain"
local effects = require "raft.internal.harness.scenario.verdict.effects"
local history = require "raft.history"
local limits = require "raft.internal.support.user_code.limits"
local nemeses = require "raft.nemesis"
local notes = require "raft.internal.harness.scenario.result.notes"
local parallel = require "raft.internal.harness.nemesis.parallel"
local recorder = require "raft.internal.harness.scenario.recorder"
local result_calls = require "raft.internal.harness.scenario.result.calls"
local scenario_machine = require "raft.internal.harness.scenario.machine"
local scenario_options = require "raft.internal.harness.scenario.options"
local scenario_program = require "raft.internal.harness.scenario.program"
local schedule = require "raft.schedule"
local script = require "raft.internal.harness.scenario.verdict.script"
local sim = require "raft.sim"
local sim_options = require "raft.internal.harness.sim.options"
local snapshot = require "raft.internal.harness.scenario.cluster.snapshot"
local tables = require "raft.internal.support.tables"
local trigger = require "raft.internal.harness.nemesis.trigger"
local verdict = require "raft.internal.harness.scenario.verdict"
local workers = require "raft.internal.harness.scenario.workers"

local run = {}

-- How long to wait for calls that are still open after a replay.
local LAST_CALLS_US = 10000000
-- A script's calls raise an error at their timeout, so beside a nemesis they
-- must outlast its faults.
local PATIENT_US = 60000000

--- Builds the simulator options for a run. Invalid options raise an error that
--- points to the scenario's definition.
---@param self Scenario
---@param read table the options of the scenario
---@param given table the options of Scenario:run
---@return table flat
function run.flat_of(self, read, given)
  local mixed = sim.mix(read.sim_options or {}, {
    members = given.members or read.members,
    seed = given.seed or read.seed or 1,
    keep_traces = result_calls.traces(read, given.keep_traces),
    bug = given.bug or read.bug,
    schedule = read.schedule, starts = read.starts == false and 0 or nil,
    record = (given.record or given.story) and 1 or nil,
  })
  local ok, flat = pcall(sim.read_options, mixed, scenario_options.NO_PLACE)
  local problem = flat ---@type any
  if ok then
    ok, problem = pcall(scenario_options.check_members, flat, read)
  end
  if ok and given.is_first then
    ok, problem = pcall(sim.check, flat, read.program and "program")
  end
  if not ok then
    error(self.place .. tostring(problem), 0)
  end
  return snapshot.with_short_log(flat, read)
end

--- Prepares the scenario's program. Raises a one-line error if it cannot run.
---@param source Scenario the scenario whose directory has the program
---@param read table the options of the scenario
---@param flat table options of the simulator
---@param is_watched boolean? whether somebody will read the trace
---@param real_time RealTimeOptions?
---@return ProgramStart
function run.program_of(source, read, flat, is_watched, real_time)
  local ok, start = pcall(scenario_program.prepare, source, {
    program = read.program, options = read.program_options,
    folder = (source.folder or ""):gsub("^%./", ""), count = run.count_of(flat),
    is_watched = is_watched or false, real_time = real_time,
    environment = require("raft.internal.harness.scenario.file").environment })
  return ok and start or error(source.place .. tostring(start), 0)
end

local function open_simulation(source, read, runtime, is_watched, real_time)
  local flat = bounds.add(runtime.flat, read)
  if not read.program then
    return sim.open(flat, runtime.machine, source.place)
  end
  local start = run.program_of(source, read, flat, is_watched, real_time)
  local handle = sim.open(flat, nil, source.place,
    read.exactly_once and "program with sessions" or "program")
  return require("raft.internal.harness.program.host").new(handle, flat, read,
    start, real_time)
end

--- Creates the cluster of a run, in the simulator or as real processes.
---@param source Scenario the scenario in whose directory the machine is
---  searched
---@param read table the options of the scenario
---@param flat table options of the simulator
---@param make function? creates real processes; nil: the cluster is simulated
---@param is_watched boolean? whether somebody will read the trace
---@param counts_lines boolean? of the machine's files, in the simulator
---@return table runtime the cluster ('handle'), the options ('flat'), the
--- initial network options ('initial'), the 'machine' with its 'versions', and
--- the 'checks' that 'make' has added to the verdict
function run.new_runtime(source, read, flat, make, is_watched, counts_lines)
  local runtime = { flat = flat,
    counts_calls = read.expect ~= nil or make ~= nil or is_watched,
    machine = scenario_machine.of(read, source.folder, source.place) }
  local machine = runtime.machine
  if machine and not make then
    machine.lines = counts_lines
    machine.paced = true
  end
  runtime.versions = { machine = machine, folder = source.folder, codes = {},
    records = {} }
  local function simulate(real_time)
    return open_simulation(source, read, runtime, is_watched, real_time),
      sim_options.initial(flat)
  end
  if make then
    flat.members = flat.members or 3
    runtime.handle, runtime.initial, runtime.checks = make { flat = flat,
      machine = machine, read = read, folder = source.folder,
      simulate = simulate }
  else
    runtime.handle, runtime.initial = simulate()
  end
  return runtime
end

--- Counts the members, spares included.
---@param flat table options of the simulator
---@return integer
function run.count_of(flat)
  return flat.members + (flat.spares or 0)
end

local function new_cluster(self, read, runtime)
  local handle, flat = runtime.handle, runtime.flat
  local workload = read.workload or {}
  local recorded = history.new { model = workload.model,
                                 initial = workload.initial }
  local own = read.has_workers
    and workers.new(read.workers, handle, run.count_of(flat))
  local cluster = require("raft.internal.harness.scenario.cluster").new {
    handle = own and own:as_backend() or handle,
    member_count = run.count_of(flat), spares = flat.spares,
    seed = flat.seed, is_replay = read.is_replay,
    keep_traces = flat.keep_traces or 0, limits = flat.limits,
    has_leases = (flat.lease_us or 0) > 0,
    place = self.place, bound = handle:now() + read.timeout,
    options = runtime.initial, settle = read.settle,
    history = recorded, ties = recorder.new(recorded),
    versions = runtime.versions, counts_calls = runtime.counts_calls,
    takes_snapshots = scenario_machine.snapshots_of(runtime.machine),
    client_timeout_us = own and read.nemesis and not read.workload
      and PATIENT_US or nil,
  }
  if own then
    own:attach(cluster)
  end
  return cluster
end

--- Lets the clients and the nemesis run. Specs replace this function.
---@type fun(cluster: Cluster, duration_us: integer, nemesis: Process?)
run.await_end = function(cluster, duration_us)
  cluster:sleep(("%.0fus"):format(duration_us))
end

-- Waits until the faults are to end. Without a nemesis, a script decides that.
local function await_last_fault(cluster, read, faults, scripted)
  if scripted and not faults then
    scripted:wait()
  elseif (read.strikes or 0) > 0 then
    trigger.await_strikes(cluster, read.strikes, read.duration)
  else
    run.await_end(cluster, read.duration, faults)
  end
  if cluster.workers then
    drain.sleep(cluster, cluster.workers.pauses_end - cluster:now())
  end
end

-- Runs the clients of a workload, or the script of a scenario with apps, and
-- the nemesis concurrently for the scenario's duration. Then all faults end,
-- the cluster settles, and the last checks are made.
local function run_workload(cluster, read)
  local workload, nemesis = read.workload or {}, read.nemesis
  local scripted = read.run
    and cluster:spawn(script.call, "run", read.run, cluster)
  local clients, faults, finish_options = {}, nil, nil
  if workload.setup then
    workload:setup(cluster)
  end
  cluster:wait_until(function() return cluster.handle:leader() ~= nil end,
    cluster.handle.startup_timeout)
  if nemesis and rawget(nemesis, "tour_options") then
    clients, finish_options =
      require("raft.internal.harness.tour.run").tour(cluster, read)
  else
    for process = 1, read.workload and read.concurrency or 0 do
      clients[process] = cluster:spawn(workload.client, workload, cluster,
        process)
    end
    if nemesis then
      custom_faults.register(cluster, read)
      faults = cluster:spawn(nemesis.run, nemesis, cluster)
      cluster.handle.journal:follow(faults.thread)
      cluster.nemesis_process = faults
    end
    await_last_fault(cluster, read, faults, scripted)
  end
  if faults and rawget(nemesis, "must_finish") then
    faults:wait()
    cluster:sleep "1s" -- so that the clients meet the last fault
  end
  cluster.is_stopping = true
  if faults then
    faults:stop()
    active_faults.of(cluster).healed = cluster:now()
  end
  cluster:heal_all()
  for _, client in ipairs(clients) do
    client:stop()
  end
  custom_faults.end_all(cluster)
  for _, client in ipairs(clients) do
    client:wait()
  end
  if scripted then
    scripted:wait()
  end
  if not (finish_options and finish_options.is_stuck) then
    cluster:settle()
  end
  drain.run(cluster, read)
  if workload.finish then
    workload:finish(cluster, finish_options)
  end
  if read.check then
    script.call("check", read.check, cluster)
  end
  parallel.end_all(cluster)
end

-- A run on real processes cannot be repeated, so Ctrl-C does not discard it.
local function is_cut_short(handle)
  return (handle.kind == "processes" or handle.kind == "service")
    and core.sim_interrupted()
end

local function run_processes(cluster, read)
  local handle = cluster.handle
  for id = 1, cluster.member_count do
    handle:start(id)
  end
  if cluster.workers then
    cluster.workers:start_all()
  end
  cluster.watchers.at_start = select(2, handle:trace_span())
  if handle.kind == "service" then -- its start has limits of its own
    cluster.processes:set_bound(handle:now() + read.timeout)
  end
  local function main(own)
    if read.run and not (read.has_workers or read.check) then
      script.call("run", read.run, own)
    else
      run_workload(own, read)
    end
  end
  cluster.processes:spawn(cluster.place, main, cluster)
  local function is_over()
    return is_cut_short(handle)
  end
  local has_ended = cluster.processes:run(is_over)
  notes.end_step(cluster)
  if has_ended and cluster.workers then
    cluster.workers:kill_all()
  end
  if has_ended and read.settle and not is_over()
     and (read.run or read.has_workers or not cluster.is_settled) then
    handle:settle()
  end
end

local function has_open(handle)
  for _, operation in ipairs(handle:operations()) do
    if not operation.to then
      return true
    end
  end
  return false
end

-- Replays a schedule. The simulator executes the recorded faults and requests
-- itself, without running the scenario's Lua code. If the schedule has the data
-- to rebuild a history of the clients' operations, the run continues until the
-- last call has ended, for at most LAST_CALLS_US.
local function replay(read, handle)
  handle:run()
  if recorder.has_operations(read.schedule) then
    local ends = handle:now() + LAST_CALLS_US
    while handle:now() < ends and has_open(handle)
          and handle:run_for(LAST_CALLS_US / 100) do -- luacheck: ignore
    end
  end
  return handle:result()
end

local function result_of(cluster)
  local result = cluster.handle:result()
  result.verbs, result.notes = cluster.counts, cluster.notes
  effects.conclude(cluster, result)
  result.worker_faults = cluster.workers and cluster.workers.faults or nil
  result.nemeses = nemeses.counts(cluster)
  if is_cut_short(cluster.handle) then
    result.interrupted, cluster.recorded.is_cut_short = true, true
  end
  return result
end

--- Runs the scenario or replays its recorded schedule, and returns the verdict.
---@param is_strict boolean? whether a warning fails the run
---@return SimResult
---@return Cluster? nil: a schedule was replayed
function run.play(self, read, runtime, is_strict)
  local cluster, result
  if read.schedule and not read.live then
    result = replay(read, runtime.handle)
  else
    cluster = new_cluster(self, read, runtime)
    run_processes(cluster, read)
    result = result_of(cluster)
  end
  result.nodes = run.count_of(runtime.flat)
  verdict.of_run { result = result, read = read, flat = runtime.flat,
    place = self.place, handle = runtime.handle, cluster = cluster,
    is_strict = is_strict, checks = runtime.checks or {} }
  if cluster and result.violation then
    result.violation.refusals = effects.refusals(cluster, read)
  end
  return result, cluster
end

--- Finds the exact log entry at which the members' machine states diverged. The
--- simulator compares large states only at random log indexes. If such a
--- comparison failed, this function repeats the run and compares after every
--- command since the last matching comparison.
---@param self Scenario
---@param source Scenario as for run.new_runtime
---@param read table the options of the scenario
---@param flat table options of the simulator
---@param result SimResult its violation text is updated to name the exact entry
function run.find_first_difference(self, source, read, flat, result)
  local violation = result.violation
  if not (violation and violation.compare_from) then
    return
  end
  flat.compare_from = violation.compare_from
  local runtime = run.new_runtime(source, read, flat)
  local ran, again = pcall(limits.interpreted, run.play, self, read, runtime)
  runtime.handle:close()
  if ran and again.violation and again.violation.name == violation.name then
    violation.text = again.violation.text
    violation.entry = again.violation.entry
  end
end

--- Returns the recorded schedule of a run, in which each client call names its
--- operation in the history.
---@return Schedule
function run.schedule_of(self, read, runtime, cluster)
  local made = schedule.of(runtime.handle, runtime.flat)
  made.name, made.machine = self.name, read.machine
  if cluster then
    cluster.ties:mark(made.schedule)
  else
    recorder.carry(read.schedule, made.schedule)
  end
  return made
end

--- Returns a copy of the scenario's options ('read') with the given 'duration'.
--- The copy's timeout is the original timeout plus 'duration'.
---@param duration integer? microseconds; nil: returns 'read' unchanged
---@return table read
function run.lasting(read, duration)
  if not duration then
    return read
  end
  local copy = tables.copy(read)
  copy.duration, copy.timeout = duration, read.timeout + duration
  return copy
end

return run
