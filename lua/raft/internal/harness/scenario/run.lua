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
---@param options table the options of the scenario
---@param opts table the options of Scenario:run
---@return table flat
function run.flat_of(self, options, opts)
  local mixed = sim.mix(options.sim_options or {}, {
    members = opts.members or options.members,
    seed = opts.seed or options.seed or 1,
    keep_traces = result_calls.traces(options, opts.keep_traces),
    bug = opts.bug or options.bug,
    schedule = options.schedule, starts = options.starts == false and 0 or nil,
    record = (opts.record or opts.story) and 1 or nil,
  })
  local ok, flat = pcall(sim.read_options, mixed, scenario_options.NO_PLACE)
  local problem = flat ---@type any
  if ok then
    ok, problem = pcall(scenario_options.check_members, flat, options)
  end
  if ok and opts.is_first then
    ok, problem = pcall(sim.check, flat, options.program and "program")
  end
  if not ok then
    error(self.place .. tostring(problem), 0)
  end
  return snapshot.with_short_log(flat, options)
end

--- Prepares the scenario's program. Raises a one-line error if it cannot run.
---@param source Scenario the scenario whose directory has the program
---@param options table the options of the scenario
---@param flat table options of the simulator
---@param is_watched boolean? whether somebody will read the trace
---@param real_time RealTimeOptions?
---@return ProgramStart
function run.program_of(source, options, flat, is_watched, real_time)
  local ok, start = pcall(scenario_program.prepare, source, {
    program = options.program, options = options.program_options,
    dir = (source.dir or ""):gsub("^%./", ""), count = run.count_of(flat),
    is_watched = is_watched or false, real_time = real_time,
    environment = require("raft.internal.harness.scenario.file").environment })
  return ok and start or error(source.place .. tostring(start), 0)
end

local function open_simulation(source, options, runtime, is_watched, real_time)
  local flat = bounds.add(runtime.flat, options)
  if not options.program then
    return sim.open(flat, runtime.machine, source.place)
  end
  local start = run.program_of(source, options, flat, is_watched, real_time)
  local handle = sim.open(flat, nil, source.place,
    options.exactly_once and "program with sessions" or "program")
  return require("raft.internal.harness.program.host").new(handle, flat,
    options, start, real_time)
end

--- Creates the cluster of a run, in the simulator or as real processes.
---@param source Scenario the scenario in whose directory the machine is
---  searched
---@param options table the options of the scenario
---@param flat table options of the simulator
---@param make function? creates real processes; nil: the cluster is simulated
---@param is_watched boolean? whether somebody will read the trace
---@param counts_lines boolean? of the machine's files, in the simulator
---@return table runtime the cluster ('handle'), the options ('flat'), the
--- initial network options ('initial'), the 'machine' with its 'versions', and
--- the 'checks' that 'make' has added to the verdict
function run.new_runtime(source, options, flat, make, is_watched, counts_lines)
  local runtime = { flat = flat,
    counts_calls = options.expect ~= nil or make ~= nil or is_watched,
    machine = scenario_machine.of(options, source.dir, source.place) }
  local machine = runtime.machine
  if machine and not make then
    machine.lines = counts_lines
    machine.paced = true
  end
  runtime.versions = { machine = machine, dir = source.dir, codes = {},
    records = {} }
  local function simulate(real_time)
    return open_simulation(source, options, runtime, is_watched, real_time),
      sim_options.initial(flat)
  end
  if make then
    flat.members = flat.members or 3
    runtime.handle, runtime.initial, runtime.checks = make { flat = flat,
      machine = machine, options = options, dir = source.dir,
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

local function new_cluster(self, options, runtime)
  local handle, flat = runtime.handle, runtime.flat
  local workload = options.workload or {}
  local recorded = history.new { model = workload.model,
                                 initial = workload.initial }
  local app_workers = options.has_workers
    and workers.new(options.workers, handle, run.count_of(flat))
  local cluster = require("raft.internal.harness.scenario.cluster").new {
    handle = app_workers and app_workers:as_backend() or handle,
    member_count = run.count_of(flat), spares = flat.spares,
    seed = flat.seed, is_replay = options.is_replay,
    keep_traces = flat.keep_traces or 0, limits = flat.limits,
    has_leases = (flat.lease_us or 0) > 0,
    place = self.place, bound = handle:now() + options.timeout,
    options = runtime.initial, settle = options.settle,
    history = recorded, ties = recorder.new(recorded),
    versions = runtime.versions, counts_calls = runtime.counts_calls,
    takes_snapshots = scenario_machine.snapshots_of(runtime.machine),
    client_timeout_us = app_workers and options.nemesis and not options.workload
      and PATIENT_US or nil,
  }
  if app_workers then
    app_workers:attach(cluster)
  end
  return cluster
end

--- Lets the clients and the nemesis run. Specs replace this function.
---@type fun(cluster: Cluster, duration_us: integer, nemesis: Process?)
run.await_end = function(cluster, duration_us)
  cluster:sleep(("%.0fus"):format(duration_us))
end

-- Waits until the faults are to end. Without a nemesis, a script decides that.
local function await_last_fault(cluster, options, faults, scripted)
  if scripted and not faults then
    scripted:wait()
  elseif (options.strikes or 0) > 0 then
    trigger.await_strikes(cluster, options.strikes, options.duration)
  else
    run.await_end(cluster, options.duration, faults)
  end
  if cluster.workers then
    drain.sleep(cluster, cluster.workers.pauses_end - cluster:now())
  end
end

-- Runs the clients of a workload, or the script of a scenario with apps, and
-- the nemesis concurrently for the scenario's duration. Then all faults end,
-- the cluster settles, and the last checks are made.
local function run_workload(cluster, options)
  local workload, nemesis = options.workload or {}, options.nemesis
  local scripted = options.run
    and cluster:spawn(script.call, "run", options.run, cluster)
  local clients, faults, finish_options = {}, nil, nil
  if workload.setup then
    workload:setup(cluster)
  end
  cluster:wait_until(function() return cluster.handle:leader() ~= nil end,
    cluster.handle.startup_timeout)
  if nemesis and rawget(nemesis, "tour_options") then
    clients, finish_options =
      require("raft.internal.harness.tour.run").tour(cluster, options)
  else
    for process = 1, options.workload and options.concurrency or 0 do
      clients[process] = cluster:spawn(workload.client, workload, cluster,
        process)
    end
    if nemesis then
      custom_faults.register(cluster, options)
      faults = cluster:spawn(nemesis.run, nemesis, cluster)
      cluster.handle.journal:follow(faults.thread)
      cluster.nemesis_process = faults
    end
    await_last_fault(cluster, options, faults, scripted)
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
  drain.run(cluster, options)
  if workload.finish then
    workload:finish(cluster, finish_options)
  end
  if options.check then
    script.call("check", options.check, cluster)
  end
  parallel.end_all(cluster)
end

-- A run on real processes cannot be repeated, so Ctrl-C does not discard it.
local function is_cut_short(handle)
  return (handle.kind == "processes" or handle.kind == "service")
    and core.sim_interrupted()
end

local function run_processes(cluster, options)
  local handle = cluster.handle
  for id = 1, cluster.member_count do
    handle:start(id)
  end
  if cluster.workers then
    cluster.workers:start_all()
  end
  cluster.watchers.at_start = select(2, handle:trace_span())
  if handle.kind == "service" then -- its start has limits of its own
    cluster.processes:set_bound(handle:now() + options.timeout)
  end
  local function main(script_cluster)
    if options.run and not (options.has_workers or options.check) then
      script.call("run", options.run, script_cluster)
    else
      run_workload(script_cluster, options)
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
  if has_ended and options.settle and not is_over()
     and (options.run or options.has_workers or not cluster.is_settled) then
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
local function replay(options, handle)
  handle:run()
  if recorder.has_operations(options.schedule) then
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
function run.play(self, options, runtime, is_strict)
  local cluster, result
  if options.schedule and not options.live then
    result = replay(options, runtime.handle)
  else
    cluster = new_cluster(self, options, runtime)
    run_processes(cluster, options)
    result = result_of(cluster)
  end
  result.nodes = run.count_of(runtime.flat)
  verdict.of_run { result = result, options = options, flat = runtime.flat,
    place = self.place, handle = runtime.handle, cluster = cluster,
    is_strict = is_strict, checks = runtime.checks or {} }
  if cluster and result.violation then
    result.violation.refusals = effects.refusals(cluster, options)
  end
  return result, cluster
end

--- Finds the exact log entry at which the members' machine states diverged. The
--- simulator compares large states only at random log indexes. If such a
--- comparison failed, this function repeats the run and compares after every
--- command since the last matching comparison.
---@param self Scenario
---@param source Scenario as for run.new_runtime
---@param options table the options of the scenario
---@param flat table options of the simulator
---@param result SimResult its violation text is updated to name the exact entry
function run.find_first_difference(self, source, options, flat, result)
  local violation = result.violation
  if not (violation and violation.compare_from) then
    return
  end
  flat.compare_from = violation.compare_from
  local runtime = run.new_runtime(source, options, flat)
  local ran, again = pcall(limits.interpreted, run.play, self, options, runtime)
  runtime.handle:close()
  if ran and again.violation and again.violation.name == violation.name then
    violation.text = again.violation.text
    violation.entry = again.violation.entry
  end
end

--- Returns the recorded schedule of a run, in which each client call names its
--- operation in the history.
---@return Schedule
function run.schedule_of(self, options, runtime, cluster)
  local recording = schedule.of(runtime.handle, runtime.flat)
  recording.name, recording.machine = self.name, options.machine
  if cluster then
    cluster.ties:mark(recording.schedule)
  else
    recorder.carry(options.schedule, recording.schedule)
  end
  return recording
end

--- Returns a copy of the scenario's 'options' with the given 'duration'.
--- The copy's timeout is the original timeout plus 'duration'.
---@param duration integer? microseconds; nil: returns 'options' unchanged
---@return table read
function run.lasting(options, duration)
  if not duration then
    return options
  end
  local copy = tables.copy(options)
  copy.duration, copy.timeout = duration, options.timeout + duration
  return copy
end

return run
