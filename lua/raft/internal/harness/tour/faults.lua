-- SPDX-License-Identifier: MIT
--
-- faults.lua - the faults that a tour injects. tour/run.lua ends them.

local cycle = require "raft.internal.harness.nemesis.cycle"

---@type table<string, fun(tour: Tour, cell: PlanCell, attempt: Attempt)>
local faults = {}

local TAKEOVER_US = 6 * 1000 * 1000 -- for the others to get a paused job
local ALONE_US = 300 * 1000 -- beyond the time of a job
local BLOCKED_US = 2 * 1000 * 1000 -- each wait of a pause, once one was in vain

-- As a container stops: SIGTERM to the first process, then SIGKILL to the rest.
-- Operations go on arriving, unless the cell is about one link of a worker.
function faults.stop(tour, cell, attempt)
  local cluster = tour.cluster
  local function has_exited()
    for _, id in ipairs(attempt.ids) do
      if cluster:status(id).state == "up" then
        return false
      end
    end
    return true
  end
  for _, id in ipairs(attempt.ids) do
    (cluster.handle --[[@as AppCluster]]):terminate(id)
  end
  cluster:sleep "200ms"
  cluster:heal()
  tour.hosts:begin_round()
  if cell.is_front or cell.row == cell.app.name then
    tour.traffic:send_until(tour.options.recover, has_exited)
  else
    cluster:wait_until(has_exited, ("%.0fus"):format(tour.options.recover))
  end
  attempt.is_forced = not has_exited()
  cluster:kill(attempt.ids)
end

-- Without the reset, the kernel would still deliver what the part has sent.
function faults.kill(tour, cell, attempt)
  tour.cluster.handle:freeze(attempt.ids)
  if cell.to[1] then
    tour.cluster:reset(attempt.ids, cell.to)
  elseif attempt.step and attempt.step.kind ~= "passed" then
    tour.hosts:reset(attempt.step.caller, attempt.step.callee)
  end
  tour.cluster:kill(attempt.ids)
end

-- The other processes work on, and may take over the job. The paused one then
-- continues with what it knew before. It does so alone, since another job might
-- overwrite a stale write. If a lock outlasts the pause, the others do nothing,
-- which is correct, and the later pauses are short.
function faults.pause(tour, cell, attempt)
  local cluster, traffic = tour.cluster, tour.traffic
  cluster:pause(attempt.ids)
  tour.hosts:begin_round()
  traffic:look()
  local done = traffic.done
  local is_in_time = traffic:send_until(
    cell.is_blocked and BLOCKED_US or tour.options.recover,
    function() return traffic:look() and traffic.done > done end, true)
  is_in_time = is_in_time and cluster:wait_until(function()
    cluster:sleep "50ms"
    return traffic:look() and traffic.pending == 0
  end, ("%dus"):format(cell.is_blocked and BLOCKED_US or TAKEOVER_US))
  cell.is_blocked = cell.is_blocked or not is_in_time
  cluster:resume(attempt.ids)
  cycle.sleep(cluster, ALONE_US + traffic.latency_us)
end

function faults.reset(tour, cell, attempt)
  if attempt.moment == "after" then
    tour.cluster:cut(cell.to, cell.app.name)
    tour.traffic:send(tour.burst)
    tour.cluster:sleep "1500ms" -- for the part's own timeouts
  end
  tour.cluster:reset(attempt.ids, cell.to)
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

return faults
