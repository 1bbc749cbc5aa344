-- SPDX-License-Identifier: MIT
--
-- strikes.lua - how a tour holds a part in the middle of its work, and the
-- faults with which it then strikes.
--
-- A hold returns whether it has caught work. tour/travel.lua ends all faults.

local cycle = require "raft.nemesis.cycle"

---@type table<string, fun(tour: Tour, cell: RouteCell): boolean>
local holds = {}
---@type table<string, fun(tour: Tour, cell: RouteCell, visit: Visit)>
local faults = {}

local DELAY_US = 400 * 1000 -- with the time that a read of the effects takes
local STEP_US = 150 * 1000 -- short, since it adds up over whole jobs
local CUT_US = 600 * 1000 -- for work to reach a cut that a heartbeat has met
local UNUSED_US = 8 * 1000 * 1000 -- a link that is silent for so long is unused

local function delay_answers(tour, cell, us)
  tour.cluster:slow_link(cell.to, cell.from, ("%.0fus"):format(us))
end

local function await_effect(tour)
  local traffic, done = tour.traffic, tour.traffic.done
  return traffic:send_until(tour.options.recover, function()
    return traffic:look() and traffic.done > done
  end)
end

-- ---- holds -----------------------------------------------------------------

-- An effect has happened, and the part has not heard of it yet.
function holds.after(tour, cell)
  local began = tour.cluster:now()
  tour.traffic:look()
  delay_answers(tour, cell, DELAY_US + tour.cluster:now() - began)
  tour.traffic:send(tour.burst)
  return await_effect(tour)
end

-- The part waits for the last answer before an effect. The time between two
-- effects predicts the third.
function holds.before(tour, cell)
  delay_answers(tour, cell, STEP_US)
  tour.traffic:look()
  tour.traffic:send(tour.burst)
  if not await_effect(tour) then
    return false
  end
  local began = tour.cluster:now()
  if not await_effect(tour) then
    return false
  end
  tour.traffic:send(1)
  cycle.sleep(tour.cluster, tour.cluster:now() - began - STEP_US)
  return true
end

-- The part waits at a cut link. During a stop, answers still arrive.
function holds.cut(tour, cell)
  local cluster, traffic = tour.cluster, tour.traffic
  local held, pending = tour.hosts:count_held(), traffic.pending
  cluster:cut(cell.from, cell.to)
  if cell.fault ~= "stop" then
    cluster:cut(cell.to, cell.from)
  end
  traffic:send(tour.burst)
  if not traffic:send_until(UNUSED_US + 2 * traffic.latency_us, function()
    return tour.hosts:count_held() > held
  end) then
    return false
  end
  cycle.sleep(cluster, CUT_US + traffic.latency_us)
  if traffic:calls()[1] then -- a read might wait at the cut too
    return true
  end
  traffic:look()
  local _, unfinished = traffic:count_from(traffic.visit.first)
  return unfinished > 0 or traffic.pending > pending
end

-- As 'before', but only the part's first process runs, so it has the work.
function holds.alone(tour, cell)
  local ids = tour.cluster:ids { cell.from }
  for i = 2, #ids do
    tour.cluster:pause(ids[i])
  end
  return holds.before(tour, cell)
end

-- ---- faults ----------------------------------------------------------------

-- As a container stops: SIGTERM to the first process, then SIGKILL to the rest.
function faults.stop(tour, cell, visit)
  local cluster, ids = tour.cluster, tour.cluster:ids { cell.from }
  for _, id in ipairs(ids) do
    cluster.handle:terminate(id)
  end
  cluster:sleep "200ms"
  cluster:heal()
  visit.is_forced = not cluster:wait_until(function()
    for _, id in ipairs(ids) do
      if cluster:status(id).state == "up" then
        return false
      end
    end
    return true
  end, ("%.0fus"):format(tour.options.recover))
  cluster:kill(ids)
end

-- Without the reset, the kernel would still deliver what the part has sent.
function faults.kill(tour, cell)
  tour.cluster.handle:freeze(tour.cluster:ids { cell.from })
  tour.cluster:reset(cell.from, cell.to)
  tour.cluster:kill { cell.from }
end

-- The other processes take over, and are then paused in their work too. If a
-- lock outlasts the pause, they do nothing, which is correct.
function faults.pause(tour, cell)
  local cluster, first = tour.cluster, tour.cluster:ids { cell.from }[1]
  cluster:pause(first)
  for _, id in ipairs(cluster:ids { cell.from }) do
    if id ~= first then
      cluster:resume(id)
    end
  end
  if holds.before(tour, cell) then
    cluster:pause { cell.from }
    cluster:resume(first)
    holds.before(tour, cell)
  end
  cluster:resume { cell.from }
end

function faults.reset(tour, cell, visit)
  if visit.hold == "after" then
    tour.cluster:cut(cell.to, cell.from)
    tour.traffic:send(tour.burst)
    tour.cluster:sleep "1500ms" -- for the part's own timeouts
  end
  tour.cluster:reset(cell.from, cell.to)
end

-- The tour tests the application, so it spares the disks of the store.
function faults.crash(tour, cell)
  local cluster, ids = tour.cluster, tour.cluster:ids { cell.victim }
  cluster.handle:freeze(ids)
  for _, id in ipairs(ids) do
    if cluster.names[id] then
      cluster:crash(id)
    else
      tour.hosts:vanish(id)
      cluster:kill(id)
    end
  end
end

return { holds = holds, faults = faults }
