-- SPDX-License-Identifier: MIT
--
-- run.lua - runs nemesis.tour. Each attempt brings a part to a moment of a job,
-- injects a fault, and waits until the application works again.
--
-- Example: for each job, the part 'worker' sends POST /charge to the part
-- 'pay'. So the plan has the cell "worker>pay kill". In its first attempt, the
-- relay holds back the answer to a charge. The tour kills the waiting worker,
-- starts it again, and waits until new jobs take effect. If the worker now
-- charges the interrupted job once more, the cell will say REPEATED. The second
-- attempt holds back the request instead. If the worker had acknowledged the
-- job before it sent that request, the cell will say LOST. The link has no
-- other step, so the tour goes on to the next cell.

local active_faults = require "raft.internal.harness.nemesis.active"
local cycle = require "raft.internal.harness.nemesis.cycle"
local faults = require "raft.internal.harness.tour.faults"
local messages = require "raft.internal.support.messages"
local moments = require "raft.internal.harness.tour.moments"
local ordered = require "raft.ordered"
local plan = require "raft.internal.harness.tour.plan"
local traffic = require "raft.internal.harness.tour.traffic"

---@class Attempt
---@field cell PlanCell
---@field moment string see tour/moments.lua
---@field kinds string? the kinds of steps that it may choose from
---@field step BlockedStep?
---@field ids integer[] the processes that the fault hits
---@field first integer the number of its first operation
---@field probe integer? the number of the first operation after its fault
---@field band table? its time span
---@field at integer? the time of the injection
---@field is_mid_job boolean? the part had a job in progress
---@field has_jobs boolean? jobs were waiting, or took effect, in any part
---@field is_forced boolean? SIGTERM has not ended the part
---@field limit_us integer how long the application may take to work again
---@field ending AttemptEnding?

---@alias AttemptEnding
---| "recovered" # in time
---| "slow" # in time after only one of two injections
---| "stalled" # a restart was needed after both injections
---| "stuck" # a restart did not help

---@class Tour
---@field cluster Cluster
---@field process Process reads the effects; others send the operations
---@field hosts Hosts
---@field apps App[]
---@field options table
---@field timeout_us integer the scenario's, which applies to each attempt
---@field start_us integer how long the store and the parts took to get ready
---@field burst integer how many operations begin an attempt
---@field is_kept table<string, true>
---@field is_chosen table<string, true>
---@field is_for_reads table<string, true> the links that only 'effects' uses
---@field traffic Traffic
---@field cells PlanCell[]
---@field attempts Attempt[]
---@field is_stuck boolean? it has ended early, since nothing took effect
---@field problem string? why the tour is inconclusive

---@class Cluster
---@field tour Tour|false

local run = {}

-- A crash is silent, and heartbeats often take two minutes to detect it. So the
-- option 'recover' is multiplied by this factor.
local CRASH_FACTOR = 3

-- The steps that one cell tests at most. A crash of the store takes seconds to
-- heal, and looks to the caller much like a reset, so it gets only two.
local STEPS_MAX, CRASH_STEPS = 24, 2

-- A kill before a request leaves other parts as one before the previous answer
-- does. So in a worker without a disk, only a short job gets both.
local SHORT_JOB = 6

local IDLE_US = 1200 * 1000 -- most polls and heartbeats come more often
local IDLE_TRIES = 5 -- to find such a time in which no late job ends

local function set_of(list)
  local set = {}
  for _, name in ipairs(list or {}) do
    set[name] = true
  end
  return set
end

local function extend_timeout(tour)
  tour.cluster.processes:set_bound(tour.cluster:now() + tour.timeout_us
    + 20 * tour.options.recover + 2 * tour.traffic.workload.options.converge)
end

local function begin_stage(tour, text)
  tour.cluster.handle:report_stage("tour: " .. text)
  extend_timeout(tour)
end

local function end_faults(tour)
  tour.hosts:begin_round()
  tour.cluster:heal()
  tour.cluster:restart "store"
  tour.cluster:restart(tour.cluster.handle.plan.app_names)
end

local function new_attempt(tour, cell, moment, kinds)
  return { cell = cell, moment = moment, kinds = kinds,
    ids = tour.cluster:ids { cell.app.name },
    first = tour.cluster:history():count() + 1,
    limit_us = (cell.fault == "crash" and CRASH_FACTOR or 1)
      * tour.options.recover }
end

local function restart_helps(tour)
  for name in ordered.pairs(plan.links(tour)) do
    if not tour.is_kept[name] then
      tour.cluster:kill { name }
    end
  end
  end_faults(tour)
  return tour.traffic:await_flow(tour.options.recover / 2)
end

-- If the application works after a restart, a slow start or a lease may just
-- have ended. So the same fault must stop it again, and an earlier restart
-- must help too.
local function await_recovery(tour, attempt)
  if tour.traffic:await_flow(attempt.limit_us + tour.start_us) then
    return "recovered"
  elseif not restart_helps(tour) then
    return "stuck"
  end
  tour.traffic:drain()
  tour.hosts:order_steps "forget last"
  local cell = attempt.cell
  local again = new_attempt(tour, cell, attempt.moment, attempt.kinds)
  moments[again.moment](tour, cell, again)
  faults[cell.fault](tour, cell, again)
  end_faults(tour)
  if tour.traffic:await_flow(tour.options.recover / 3) then
    return "slow"
  end
  return restart_helps(tour) and "stalled" or "stuck"
end

-- Returns how the attempt has ended, or nil if its moment has not come.
local function make_attempt(tour, cell, moment, kinds)
  local cluster = tour.cluster
  extend_timeout(tour)
  tour.traffic:drain(moment == "step" and cell.attempts[1] ~= nil)
  local attempt, began = new_attempt(tour, cell, moment, kinds), cluster:now()
  if not moments[moment](tour, cell, attempt) then
    return nil
  end
  attempt.band = active_faults.of(cluster):open(cluster, cell.name,
    cell.fault == "crash" and cluster:ids { cell.victim } or attempt.ids)
  attempt.band.from, attempt.at = began, cluster:now()
  tour.traffic:blame(attempt)
  table.insert(cell.attempts, attempt)
  table.insert(tour.attempts, attempt)
  faults[cell.fault](tour, cell, attempt)
  end_faults(tour)
  attempt.band.to, attempt.probe = cluster:now(), cluster:history():count() + 1
  attempt.ending = await_recovery(tour, attempt)
  return attempt.ending
end

-- After an effect, a crash hits the workers, so it belongs in their rows.
local function hits_other_caller(tour, cell)
  for caller, callees in pairs(plan.links(tour)) do
    if cell.fault == "crash" and caller ~= cell.app.name
       and callees[cell.victim] then
      return true
    end
  end
  return false
end

-- Injects the fault at each step in turn. Returns an ending that is bad.
local function sweep(tour, cell, kinds)
  local is_brief = cell.fault == "crash" and cell.victim == "store"
  while #cell.attempts < (is_brief and CRASH_STEPS or STEPS_MAX) do
    local ending = make_attempt(tour, cell, "step", kinds)
    if ending ~= "recovered" then
      return ending
    end
  end
  cell.is_cut_short = not is_brief
end

-- Returns the ending of the cell's last attempt, if it matters.
local function test_cell(tour, cell)
  local ending, with_repeats = nil, {}
  tour.hosts:order_steps "forget all"
  tour.hosts:order_steps "repeating 0"
  for _, kinds in ipairs(cell.sweeps) do
    if kinds ~= "request" or #cell.attempts <= SHORT_JOB or cell.is_front
       or cell.app.disk then
      ending = ending or sweep(tour, cell, kinds)
      if next(tour.hosts:links_that "repeats") then
        table.insert(with_repeats, kinds)
      end
    end
  end
  -- Repeated requests come last, so that STEPS_MAX leaves them out first.
  tour.hosts:order_steps "repeating 1"
  for _, kinds in ipairs(with_repeats) do
    ending = ending or sweep(tour, cell, kinds)
  end
  if cell.row ~= cell.app.name and not cell.attempts[1] then
    return make_attempt(tour, cell, "cut")
  elseif not ending and cell.has_after
         and not (cell.is_front and hits_other_caller(tour, cell)) then
    return make_attempt(tour, cell, "after")
  end
  return ending
end

-- Returns the links that carry bytes while a function runs.
local function links_during(tour, action)
  local links = {}
  tour.hosts:begin_round()
  action()
  tour.cluster:sleep "50ms" -- for the relay's output
  for caller, callees in pairs(tour.hosts:links_that "uses") do
    for callee in pairs(callees) do
      links[plan.name_of(tour, caller) .. ">" .. plan.name_of(tour, callee)] =
        true
    end
  end
  return links
end

-- Lets the relay learn what the application sends without work. The steps of a
-- late job would count as polls, so the relay starts over after such a job.
-- Returns the links that a read of the effects uses.
local function learn_polls(tour)
  local sender, of_reads = tour.traffic, {}
  for _ = 1, IDLE_TRIES do
    local done, pending = sender:count_from(1), sender.pending
    tour.hosts:order_steps "idle 1"
    cycle.sleep(tour.cluster, IDLE_US + sender.latency_us)
    of_reads = links_during(tour, function() sender:look() end)
    tour.hosts:order_steps "idle 0"
    sender:look()
    if sender:count_from(1) == done and sender.pending == pending then
      break
    end
    sender:drain()
  end
  return of_reads
end

-- Links show only when work flows, and one operation may not use all of them.
local function warm_up(tour)
  local cluster, sender = tour.cluster, tour.traffic
  begin_stage(tour, "looking for links")
  if not sender:await_flow(2 * tour.options.recover) then
    return false
  end
  sender:drain()
  local began = cluster:now()
  if not sender:await_flow(tour.options.recover) then
    return false
  end
  sender.latency_us = cluster:now() - began
  local of_jobs = links_during(tour, function()
    sender:send(2 * tour.burst)
    cycle.sleep(cluster, IDLE_US + 2 * sender.latency_us)
  end)
  sender:drain()
  tour.hosts:order_steps("jobs " .. 2 * tour.burst)
  for link in pairs(learn_polls(tour)) do
    tour.is_for_reads[link] = not of_jobs[link] or nil
  end
  return true
end

local function check_names(tour, option, known)
  for _, name in ipairs(tour.options[option] or {}) do
    if not known[name] then
      tour.cluster:not_applicable(("nemesis.tour: option %s: %s"):format(option,
        select(2, messages.expected("one of "
          .. table.concat(ordered.keys(known), ", "), name))))
    end
  end
end

-- A link may come into use late, so the plan is renewed after each cell.
local function test_all(tour)
  local tested = {}
  for number = 1, math.huge do
    local next_cell
    tour.cells = plan.cells(tour)
    for i, cell in ipairs(tour.cells) do
      if tested[cell.name] then
        tour.cells[i] = tested[cell.name]
      else
        next_cell = next_cell or cell
      end
    end
    if not next_cell then
      return
    end
    tested[next_cell.name] = next_cell
    begin_stage(tour, ("%d of %d, %s"):format(number, #tour.cells,
      next_cell.name))
    if test_cell(tour, next_cell) == "stuck" then
      -- The run must not wait until all are ready: a part may start slowly.
      tour.is_stuck, tour.cluster.is_settled = true, true
      return
    end
  end
end

local function new_tour(cluster, settings, options)
  if not settings.apps then
    cluster:not_applicable "nemesis.tour needs the option apps"
  elseif not settings.workload.read_effects then
    cluster:not_applicable("nemesis.tour needs workload.exactly_once, whose"
      .. " effects tell it when to inject a fault")
  elseif not cluster.handle.apps.links.hosts then
    cluster:not_applicable("nemesis.tour needs "
      .. (cluster.handle.plan.needs:network() or "--namespaces"))
  end
  local tour = { cluster = cluster, hosts = cluster.handle.apps.links.hosts,
    apps = settings.apps, options = options, timeout_us = settings.timeout,
    start_us = cluster:now(), burst = settings.concurrency,
    process = cluster.processes:current "nemesis.tour", cells = {},
    attempts = {}, is_for_reads = {},
    is_kept = set_of(options.keeps), is_chosen = set_of(options.only),
    traffic = traffic.new(cluster, settings.workload) }
  local parts = { store = true }
  for _, app in ipairs(settings.apps) do
    parts[app.name], tour.burst = true, math.max(tour.burst, app.count)
  end
  check_names(tour, "keeps", parts)
  return tour
end

--- Makes a tour, and leaves what it has seen in cluster.tour.
---@param cluster Cluster
---@param options table the options of the scenario
---@return Process[] calls that are still in flight
---@return FinishOptions for the workload
function run.tour(cluster, options)
  local tour = new_tour(cluster, options, options.nemesis.tour_options)
  cluster.tour = tour
  tour.hosts:begin_round()
  if warm_up(tour) then
    check_names(tour, "only", select(2, plan.cells(tour)))
    test_all(tour)
  else
    tour.problem = "operations took no effect even before the first fault; if"
      .. " the application starts slowly, raise the option recover"
      .. (cluster.handle --[[@as AppCluster]]):last_output()
  end
  begin_stage(tour, "waiting for the last effects")
  return tour.traffic:calls(),
    { reads_all_effects = true, is_stuck = tour.is_stuck }
end

return run
