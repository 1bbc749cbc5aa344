-- SPDX-License-Identifier: MIT
--
-- travel.lua - runs nemesis.tour. Each visit holds a part, strikes, and waits
-- until the application works again.

local active_faults = require "raft.nemesis.active"
local messages = require "raft.support.messages"
local ordered = require "raft.ordered"
local route = require "raft.tour.route"
local strikes = require "raft.tour.strikes"
local traffic = require "raft.tour.traffic"

---@class Visit
---@field cell RouteCell
---@field hold string
---@field first integer the number of its first operation
---@field probe integer? the number of the first operation after its fault
---@field band table its time span
---@field at integer? the time of its strike
---@field has_work boolean? the hold has caught work
---@field is_front boolean? a cut has held the calls of clients
---@field is_forced boolean? SIGTERM has not ended the part
---@field limit_us integer how long the application may take to work again
---@field ending VisitEnding?

---@alias VisitEnding
---| "recovered" # in time
---| "slow" # in time after only one of two strikes
---| "stalled" # a restart was needed after both strikes
---| "stuck" # a restart did not help

---@class Tour
---@field cluster Cluster
---@field process Process reads the effects; others send the operations
---@field hosts Hosts
---@field apps App[]
---@field options table
---@field timeout_us integer the scenario's, which applies to each visit
---@field start_us integer how long the store and the parts took to get ready
---@field burst integer how many operations begin a hold
---@field is_kept table<string, true>
---@field is_chosen table<string, true>
---@field traffic Traffic
---@field cells RouteCell[]
---@field visits Visit[]
---@field is_stuck boolean? it has ended early, since nothing took effect
---@field problem string? why the tour is inconclusive

---@class Cluster
---@field tour Tour|false

local travel = {}

-- A crash is silent, and heartbeats often take two minutes to detect it. So the
-- option 'recover' is multiplied by this factor.
local CRASH_FACTOR = 3

local function set_of(list)
  local set = {}
  for _, name in ipairs(list or {}) do
    set[name] = true
  end
  return set
end

local function begin_stage(tour, text)
  tour.cluster.handle:report_stage("tour: " .. text)
  tour.cluster.processes:set_bound(tour.cluster:now() + tour.timeout_us
    + 20 * tour.options.recover + 2 * tour.traffic.workload.options.converge)
end

local function end_faults(tour)
  tour.cluster:heal()
  tour.cluster:restart "store"
  tour.cluster:restart(tour.cluster.handle.plan.app_names)
end

local function strike(tour, visit)
  local cell = visit.cell
  local has_work = strikes.holds[visit.hold](tour, cell)
  if not visit.at then
    visit.at, visit.has_work = tour.cluster:now(), has_work
  end
  strikes.faults[cell.fault](tour, cell, visit)
  end_faults(tour)
end

local function restart_helps(tour)
  for name in ordered.pairs((route.links(tour))) do
    if not tour.is_kept[name] then
      tour.cluster:kill { name }
    end
  end
  end_faults(tour)
  return tour.traffic:await_flow(tour.options.recover / 2)
end

-- If the application works after a restart, a slow start or a lease may just
-- have ended. So the same strike must stop it again, and an earlier restart
-- must help too.
local function await_recovery(tour, visit)
  if tour.traffic:await_flow(visit.limit_us + tour.start_us) then
    return "recovered"
  elseif not restart_helps(tour) then
    return "stuck"
  end
  tour.traffic:drain()
  strike(tour, visit)
  if tour.traffic:await_flow(tour.options.recover / 3) then
    return "slow"
  end
  return restart_helps(tour) and "stalled" or "stuck"
end

-- After an effect, a crash hits the workers, so it belongs in their rows.
local function hits_other_caller(tour, cell)
  for caller, callees in pairs((route.links(tour))) do
    if cell.fault == "crash" and caller ~= cell.from and callees[cell.victim]
    then
      return true
    end
  end
  return false
end

-- Returns whether the tour can continue.
local function visit_cell(tour, cell)
  local cluster, limit_us = tour.cluster, tour.options.recover
  if cell.fault == "crash" then
    limit_us = CRASH_FACTOR * limit_us
  end
  for _, hold in ipairs(cell.holds) do
    tour.traffic:drain()
    local visit = { cell = cell, hold = hold, limit_us = limit_us,
      first = cluster:history():count() + 1,
      band = active_faults.of(cluster):open(cluster, cell.name,
        cluster:ids { cell.victim or cell.from }) }
    table.insert(cell.visits, visit)
    table.insert(tour.visits, visit)
    tour.traffic.visit = visit
    strike(tour, visit)
    visit.band.to, visit.probe = cluster:now(), cluster:history():count() + 1
    visit.ending = await_recovery(tour, visit)
    if visit.ending ~= "recovered" or not visit.has_work then
      return visit.ending ~= "stuck"
    elseif visit.is_front and hits_other_caller(tour, cell) then
      break
    end
  end
  return true
end

-- Links show only when work flows, and one operation may not use all of them.
local function warm_up(tour)
  begin_stage(tour, "looking for links")
  if not tour.traffic:await_flow(2 * tour.options.recover) then
    return false
  end
  tour.traffic:send(2 * tour.burst)
  tour.traffic:drain()
  local began = tour.cluster:now()
  local flows = tour.traffic:await_flow(tour.options.recover)
  tour.traffic.latency_us = tour.cluster:now() - began
  return flows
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

-- A link may come into use late, so the route is renewed after each cell.
local function visit_all(tour)
  local visited = {}
  for number = 1, math.huge do
    local next_cell
    tour.cells = route.cells(tour)
    for i, cell in ipairs(tour.cells) do
      if visited[cell.name] then
        tour.cells[i] = visited[cell.name]
      else
        next_cell = next_cell or cell
      end
    end
    if not next_cell then
      return
    end
    visited[next_cell.name] = next_cell
    begin_stage(tour, ("%d of %d, %s"):format(number, #tour.cells,
      next_cell.name))
    if not visit_cell(tour, next_cell) then
      tour.is_stuck = true
      return
    end
  end
end

local function new_tour(cluster, read, options)
  if not read.apps then
    cluster:not_applicable "nemesis.tour needs the option apps"
  elseif not read.workload.read_effects then
    cluster:not_applicable("nemesis.tour needs workload.exactly_once, whose"
      .. " effects tell it when to strike")
  elseif not cluster.handle.apps.links.hosts then
    cluster:not_applicable("nemesis.tour needs "
      .. (cluster.handle.plan.needs:network() or "--namespaces"))
  end
  local tour = { cluster = cluster, hosts = cluster.handle.apps.links.hosts,
    apps = read.apps, options = options, timeout_us = read.timeout,
    start_us = cluster:now(), burst = read.concurrency,
    process = cluster.processes:current "nemesis.tour", cells = {}, visits = {},
    is_kept = set_of(options.keeps), is_chosen = set_of(options.only),
    traffic = traffic.new(cluster, read.workload) }
  local parts = { store = true }
  for _, app in ipairs(read.apps) do
    parts[app.name], tour.burst = true, math.max(tour.burst, app.count)
  end
  check_names(tour, "keeps", parts)
  return tour
end

--- Makes a tour, and leaves what it has seen in cluster.tour.
---@param cluster Cluster
---@param read table the options of the scenario
---@return Process[] calls that are still in flight
function travel.run(cluster, read)
  local tour = new_tour(cluster, read, read.nemesis.tour_options)
  cluster.tour = tour
  tour.hosts:use_real_endings()
  if warm_up(tour) then
    check_names(tour, "only", select(2, route.cells(tour)))
    visit_all(tour)
  else
    tour.problem = "operations took no effect even before the first fault; if"
      .. " the application starts slowly, raise the option recover"
  end
  local _, is_linked = route.links(tour)
  for _, app in ipairs(tour.apps) do
    if not (is_linked[app.name] or tour.is_kept[app.name] or tour.options.only)
    then
      tour.problem = tour.problem or ("the tour found no link of %s; to leave"
        .. " that part out, name it in the option keeps"):format(app.name)
    end
  end
  begin_stage(tour, "waiting for the last effects")
  return tour.traffic:calls()
end

return travel
