-- SPDX-License-Identifier: MIT
--
-- verbs.lua - gives a scenario's cluster its fault methods, the verbs of
-- backend/faults.lua. Each call of one is counted, recorded for a replay, and
-- checked for its effect.

local admin = require "raft.internal.harness.scenario.cluster.admin"
local arguments = require "raft.internal.harness.scenario.arguments"
local devices = require "raft.internal.harness.scenario.cluster.devices"
local evidence = require "raft.internal.harness.scenario.evidence"
local fault_rows = require "raft.internal.harness.backend.faults"
local faults = require "raft.internal.harness.scenario.cluster.faults"
local recorded = require("raft.internal.harness.nemesis.journal").recorded
local snapshot = require "raft.internal.harness.scenario.cluster.snapshot"
local steps = require "raft.internal.harness.scenario.steps"
local user_line = require "raft.internal.support.user_code.user_line"

local verbs = {}

local METHODS = {} ---@type table<string, function>

--- Adds the verbs to the class, and wraps those that it has already.
---@param class table<string, function>
function verbs.add(class)
  class.heal = recorded("heal", class.heal)
  class.heal_all = recorded("heal_all", class.heal_all)
  for _, part in ipairs { devices, faults, snapshot.methods } do
    for name, method in pairs(part) do
      class[name] = evidence.counted(name, recorded(name, method))
    end
  end
  for name, method in pairs(admin) do -- these record each of their attempts
    class[name] = evidence.counted(name, method)
  end
  for _, row in ipairs(fault_rows.rows) do
    local name, method = row.name, class[row.name]
    if method and name ~= "settle" then
      assert(row.effect, name)
      METHODS[name] = method
      class[name] = function(self, ...)
        return steps.take(self, { place = user_line.caller(self.place) }, name,
          method, ...)
      end
    end
  end
end

-- Sends a schedule's request from a process of its own, which may retry it.
-- Requests of one verb keep their order, so that the last one prevails.
local function request(cluster, step, verb, ...)
  local earlier, processes = cluster.steps.requests[verb], cluster.processes
  cluster.steps.requests[verb] = cluster:spawn(function(...)
    if earlier then
      earlier:wait()
    end
    steps.take(cluster, step, verb, METHODS[verb], ...)
  end, ...)
  processes:wake(processes:current(step.name)) -- go on after its first attempt
  processes:wait(step.name)
end

--- Takes a step for a nemesis, whose other faults must not wait for this one.
---@param cluster Cluster
---@param label string? names the step, if a user has written it
---@param verb string
---@return any ...
function verbs.inject(cluster, label, verb, ...)
  user_line.check_count("cluster", verb, arguments.MOST[verb], select("#", ...))
  cluster = user_line.unwrap(cluster)
  local step = { place = label and cluster.place, name = label }
  if label and admin[verb] and not cluster.is_replay then
    step.is_scheduled = true
    return request(cluster, step, verb, ...)
  end
  step.is_at_once = true
  return steps.take(cluster, step, verb, METHODS[verb], ...)
end

return verbs
