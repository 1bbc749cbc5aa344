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

local AFTER_US = 400 * 1000 -- a delay that outlasts a read of the effects
local BEFORE_US = 250 * 1000 -- shorter, since it adds up over three jobs
local LEAD_US = 150 * 1000 -- from a strike to the predicted effect
local TURNS = 4 -- each pause may miss a critical section
local CUT_US = 600 * 1000 -- for work to reach a cut that a heartbeat has met
local UNUSED_US = 8 * 1000 * 1000 -- a link that is silent for so long is unused

-- Delays the answers to a part until there is a new effect, and estimates its
-- time. If the part's own timeouts allow no progress, the delay is shortened.
local function await_effect(tour, cell, delay_us)
  local cluster, traffic = tour.cluster, tour.traffic
  local done, earliest = traffic.done, cluster:now()
  local function has_effect()
    local began = cluster:now()
    if traffic:look() and traffic.done > done then
      return true
    end
    earliest = began
  end
  for _, share in ipairs { 0.25, 0.75 } do
    cluster:slow_link(cell.to, cell.from, ("%.0fus"):format(delay_us))
    if traffic:send_until(share * tour.options.recover, has_effect) then
      return (earliest + cluster:now()) / 2
    end
    delay_us = delay_us / 4
  end
end

-- Waits until just before an effect. The time between two predicts the third.
local function approach_effect(tour, cell, delay_us)
  local first = await_effect(tour, cell, delay_us)
  local second = first and await_effect(tour, cell, delay_us)
  if not second then
    return false
  end
  tour.traffic:send(1)
  cycle.sleep(tour.cluster, 2 * second - first - LEAD_US - tour.cluster:now())
  return true
end

-- Lets one process of a part run, and pauses the others.
local function give_turn(cluster, cell, turn)
  local ids = cluster:ids { cell.from }
  cluster:pause(ids)
  cluster:resume(ids[turn % #ids + 1])
end

-- ---- holds -----------------------------------------------------------------

-- An effect has happened, and the part has not heard of it yet.
function holds.after(tour, cell)
  tour.cluster:slow_link(cell.to, cell.from, ("%dus"):format(AFTER_US))
  tour.traffic:send(tour.burst)
  return await_effect(tour, cell, AFTER_US) ~= nil
end

-- The part waits for the last answer before an effect.
function holds.before(tour, cell)
  return approach_effect(tour, cell, BEFORE_US)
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
    traffic.visit.is_front = true
    return true
  end
  traffic:look()
  local _, unfinished = traffic:count_from(traffic.visit.first)
  return unfinished > 0 or traffic.pending > pending
end

-- As 'before', but only the part's first process runs, so it has the work.
function holds.alone(tour, cell)
  give_turn(tour.cluster, cell, 0)
  return holds.before(tour, cell)
end

-- ---- faults ----------------------------------------------------------------

-- As a container stops: SIGTERM to the first process, then SIGKILL to the rest.
function faults.stop(tour, cell, visit)
  local cluster, ids = tour.cluster, tour.cluster:ids { cell.from }
  local handle = cluster.handle --[[@as AppCluster]]
  for _, id in ipairs(ids) do
    handle:terminate(id)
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

-- The processes take turns, and each continues with what it knew before. If a
-- lock outlasts the pause, the next one does nothing, which is correct.
function faults.pause(tour, cell)
  for turn = 1, TURNS do
    give_turn(tour.cluster, cell, turn)
    if not approach_effect(tour, cell, 0) then
      break
    end
  end
  tour.cluster:resume { cell.from }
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
