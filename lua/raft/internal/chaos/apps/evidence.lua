-- SPDX-License-Identifier: MIT
--
-- evidence.lua - says what the faults of an application have reached.

local gaps = require "raft.internal.chaos.evidence.gaps"

local evidence = {}

-- Returns whether a part's links were cut for long, but no packet was stopped.
local function has_idle_cuts(cluster, cuts, name)
  local is_long = false
  for _, cut in ipairs(cuts) do
    for _, link in ipairs(cut.links) do
      local from, to = cluster.plan.apps[link[1]], cluster.plan.apps[link[2]]
      if from and from.name == name or to and to.name == name then
        if cut.stopped > 0 then
          return false
        end
        is_long = is_long or gaps.is_long(cut, cluster:now())
      end
    end
  end
  return is_long
end

--- Returns a doubt for each part whose cuts or disk have reached nothing.
---@param run EndedRun
---@return Doubt[]
function evidence.examine(run)
  local cluster = run.handle --[[@as AppCluster]]
  local result, findings = run.result, {}
  local function doubt(text)
    table.insert(findings, { name = "missed_fault", key = text, text = text })
  end
  result.watched = result.watched or {} -- the workload may add a warning
  if not cluster.has_hit_app then
    result.unhit_apps = cluster.plan.app_names
  end
  local cuts, has_written = cluster.apps.links:count_stopped(), {}
  for _, name in ipairs(cluster.plan.app_names) do
    -- A tour says that in its own table.
    if not result.tour and has_idle_cuts(cluster, cuts, name) then
      doubt(("the partitions of %s have stopped no packets; name the other end"
        .. " of a link that it uses in the option from"):format(name))
    end
  end
  for id, app in pairs(cluster.plan.apps) do
    has_written[app] = has_written[app] or cluster.apps.devices:has_followed(id)
  end
  for _, crash in ipairs(cluster.apps.fault_log.crashes) do
    local app = cluster.plan.apps[crash.member]
    if not has_written[app] then
      doubt(("the crashes of %s could lose no data: it wrote to no file in"
        .. " APP_DIR"):format(app.name))
    end
  end
  return findings
end

return evidence
