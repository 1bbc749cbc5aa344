-- SPDX-License-Identifier: MIT
--
-- processes.lua - the faults that end or suspend the processes of members.
--
-- Each begins a fault, as described in nemesis/kinds.lua.

local processes = {}

-- The scenario's own code, or an error, may have ended a member.
local function is_dead(status)
  return status.state == "down" or status.state == "stopped"
end

--- Defines a fault that stops a member, and restarts it when the fault ends.
---@param verb string the method of the cluster that stops the member
---@return fun(cluster: Cluster, active: ActiveFaults, o: table): Fault?
function processes.death(verb)
  return function (cluster, active, o)
    local id = active:pick(cluster, o.target, "process")
    if not id then
      return nil
    end
    -- Unlike a kill, a power loss can change the disk of a dead member.
    local is_void = verb == "kill" and is_dead(cluster:status(id))
    cluster[verb](cluster, id)
    return {
      targets = { id }, what = "process", is_void = is_void,
      finish = function ()
        cluster:restart(id)
      end,
    }
  end
end

--- Cuts the power of all members, except those that another fault has stopped
--- or paused and those that have lost their disk.
---@param cluster Cluster
---@param active ActiveFaults
---@return Fault?
function processes.crash_all(cluster, active)
  local down = {}
  for _, id in ipairs(cluster:members()) do
    if not active:is_held("process", id) and not active.lost[id]
       and cluster.handle:takes_part(id) then
      down[#down + 1] = id
    end
  end
  local from = cluster:now() -- real crashes take time
  cluster.handle:freeze(down)
  for _, id in ipairs(down) do
    cluster:crash(id)
  end
  return down[1] and {
    targets = down, what = "process", from = from,
    finish = function ()
      for _, id in ipairs(down) do
        cluster:restart(id)
      end
    end,
  }
end

--- Suspends a member, and resumes it when the fault ends.
---@param cluster Cluster
---@param active ActiveFaults
---@param o table the options of the fault
---@return Fault?
function processes.pause(cluster, active, o)
  local id = active:pick(cluster, o.target, "process")
  if not id then
    return nil
  end
  local status = cluster:status(id)
  cluster:pause(id)
  return {
    targets = { id }, what = "process",
    is_void = is_dead(status) or status.paused,
    finish = function ()
      cluster:resume(id)
    end,
  }
end

return processes
