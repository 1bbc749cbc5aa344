-- SPDX-License-Identifier: MIT
--
-- moments.lua - brings a part to the moment at which a tour injects a fault.
--
-- Each function returns whether its moment has come, and notes in the attempt
-- whether a job was in progress. tour/run.lua restores the links.

local cycle = require "raft.internal.harness.nemesis.cycle"

---@alias Moment fun(tour: Tour, cell: PlanCell, attempt: Attempt): boolean
---@type table<string, Moment>
local moments = {}

local CLIENTS = 0
local AFTER_US = 400 * 1000 -- a delay that outlasts a read of the effects
local CUT_US = 600 * 1000 -- for work to reach a cut that a heartbeat has met
local UNUSED_US = 8 * 1000 * 1000 -- a link that is silent for so long is unused
local ARMED_US = 600 * 1000 -- between two reads of the effects
local POLL_US = 3 * 1000 -- short, since a passed answer holds nobody back
local SETTLE_US = 250 * 1000 -- for the process to finish what it can
local IS_PROMPT = { pause = true, reset = true } -- these need no such wait

-- Operations beyond one for each process. They fill a batch in the first
-- attempts of a cell; later ones only need a second job.
local BACKLOG, BATCH_ATTEMPTS = 3, 6

-- Lists the callers and callees whose steps belong to a cell.
local function ends_of(tour, cell)
  local cluster = tour.cluster
  local app_ids, others = cluster:ids { cell.app.name }, { CLIENTS }
  if cell.to[1] then
    return app_ids, cluster:ids(cell.to)
  end
  for id = 1, (cluster.handle --[[@as AppCluster]]).plan.last_id do
    table.insert(others, id)
  end
  return others, app_ids
end

-- An idle part would take each job alone, so it is paused while jobs arrive.
local function give_backlog(tour, cell)
  local ids = tour.cluster:ids { cell.app.name }
  local is_paused = not tour.is_kept[cell.app.name]
  if is_paused then
    tour.cluster:pause(ids)
  end
  tour.traffic:send(#ids + (cell.attempts[BATCH_ATTEMPTS] and 1 or BACKLOG))
  if is_paused then
    tour.cluster:sleep "100ms"
    tour.cluster:resume(ids)
  end
end

-- Disarms the traps afterwards, so that no read waits at a blocked link.
local function await_step(tour)
  local hosts, ends = tour.hosts, tour.cluster:now() + ARMED_US
  while not hosts:blocked_step() and tour.cluster:now() < ends do
    cycle.sleep(tour.cluster, POLL_US)
  end
  hosts:order_steps "armed 0"
  return hosts:blocked_step()
end

-- One process waits at a step of a job that the cell has not tested yet. There
-- is none if the backlog and later jobs get done without such a step.
function moments.step(tour, cell, attempt)
  local cluster, hosts, traffic = tour.cluster, tour.hosts, tour.traffic
  local callers, callees = ends_of(tour, cell)
  hosts:begin_round()
  hosts:trap(callers, callees, attempt.kinds)
  hosts:order_steps "armed 1"
  give_backlog(tour, cell)
  local done, since = 0, cluster:now()
  local step = await_step(tour)
  while not step do
    if traffic:look() and traffic:count_from(attempt.first) > done then
      done, since = traffic:count_from(attempt.first), cluster:now()
    end
    if done >= cell.app.count + BACKLOG + 2
       or cluster:now() - since > UNUSED_US + 2 * traffic.latency_us then
      return false
    end
    hosts:order_steps "armed 1"
    traffic:send(2)
    step = await_step(tour)
  end
  attempt.step, attempt.is_mid_job = step, step.has_job
  attempt.ids = { cell.to[1] and step.caller or step.callee }
  if not IS_PROMPT[cell.fault] and step.kind ~= "passed" then
    cycle.sleep(cluster, SETTLE_US)
    cell.is_front = cell.is_front or traffic:calls()[1] ~= nil
  end
  return true
end

-- Returns whether a link of the cell has carried a step of a job in this round.
local function has_worked(tour, cell)
  local callers, callees = ends_of(tour, cell)
  local works = tour.hosts:links_that "works"
  for _, caller in ipairs(callers) do
    for _, callee in ipairs(callees) do
      if works[caller] and works[caller][callee] then
        return true
      end
    end
  end
  return false
end

-- An effect has happened, and the part has not heard of it yet, since its
-- answers are late. If its own timeouts allow no progress, the delay shrinks.
function moments.after(tour, cell, attempt)
  local traffic, delay_us = tour.traffic, AFTER_US
  local done = traffic.done
  tour.hosts:begin_round()
  for _, share in ipairs { 0.25, 0.75 } do
    if cell.to[1] then
      tour.cluster:slow_link(cell.to, cell.app.name,
        ("%.0fus"):format(delay_us))
    end
    traffic:send(tour.burst)
    if traffic:send_until(share * tour.options.recover, function()
      return traffic:look() and traffic.done > done
    end) then
      attempt.has_jobs = true
      attempt.is_mid_job = cell.to[1] and has_worked(tour, cell)
      break
    end
    delay_us = delay_us / 4
  end
  return true
end

-- For a link without steps: the part waits at a cut, perhaps before it has a
-- job. During a stop, answers still arrive.
function moments.cut(tour, cell, attempt)
  local cluster, traffic = tour.cluster, tour.traffic
  local held, pending = tour.hosts:count_held(), traffic.pending
  cluster:cut(cell.app.name, cell.to)
  if cell.fault ~= "stop" then
    cluster:cut(cell.to, cell.app.name)
  end
  traffic:send(tour.burst)
  if traffic:send_until(UNUSED_US + 2 * traffic.latency_us, function()
    return tour.hosts:count_held() > held
  end) then
    cycle.sleep(cluster, CUT_US + traffic.latency_us)
    attempt.has_jobs = traffic:calls()[1] ~= nil -- a read might wait too
      or not traffic:look() or traffic.pending > pending
      or select(2, traffic:count_from(attempt.first)) > 0
  end
  return true
end

return moments
