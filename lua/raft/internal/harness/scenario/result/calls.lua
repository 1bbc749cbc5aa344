-- SPDX-License-Identifier: MIT
--
-- calls.lua - notes each call of a scenario's clients, for the statistics of
-- the run (trace/statistics.lua) and for its expectations.

local active_faults = require "raft.internal.harness.nemesis.active"
local expect = require "raft.internal.harness.scenario.result.expect"
local nemesis = require "raft.nemesis"
local refusal = require "raft.internal.support.refusal"
local statistics = require "raft.internal.harness.trace.statistics"
local trace_fault = require "raft.internal.harness.trace.fault"

local result_calls = {}

--- Notes the beginning of a call. The final reads of a workload are left out,
--- because they come after a pause and are no part of the load. So are the
--- reads with which a tour watches the effects.
---@param cluster Cluster
---@param verb "propose"|"query"
---@param value any the command or query
---@return CountedCall? call nil: it is not counted
function result_calls.begin(cluster, verb, value)
  if not cluster.counted or cluster.is_stopping
     or cluster.tour and cluster.tour.process == cluster.processes.active then
    return nil
  end
  local name = type(value) == "table"
    and value[cluster.counts_by_type and "type" or 1]
  local call = { f = type(name) == "string" and name or verb,
    is_write = verb == "propose", from = cluster.handle:now(),
    outcome = "unknown", waits = cluster.handle:count_blind_waits(),
    pauses = cluster.pauses }
  table.insert(cluster.counted, call)
  return call
end

--- Notes the end of a call.
---@param call CountedCall
---@param now integer
---@param results table what Call:try returns
function result_calls.finish(call, now, results)
  local message, code, detail = results[2], results[3], results[4]
  call.to = now
  if results[1] then
    call.outcome = "ok"
    return
  elseif not call.is_write or refusal.is_certain(code) or detail.refused
         or code == "apply_failed" then
    call.outcome = "fail"
    call.is_refused = detail and detail.refused and not call.status or nil
  end
  call.error = ("%s: %s"):format(tostring(code), tostring(message))
end

local TRACES = 200000 -- records that are kept to find the faults

--- Returns how many trace records a run must keep.
---@param options table the options of the scenario
---@param asked integer? how many the caller wants
---@return integer?
function result_calls.traces(options, asked)
  local own = (options.sim_options or {}).keep_traces
  if asked and type(own) == "number" then
    asked = math.max(asked, own)
  end
  return asked and options.expect and options.expect.recovery
    and math.max(asked, TRACES) or asked
end

-- Lists the faults of a run. Those that no ready-made nemesis has named are
-- known only from the trace. Returns nil if there are no others, and the
-- beginning of the trace is lost.
local function faults_of(cluster, options)
  local bands, handle = nemesis.bands(cluster), cluster.handle
  local are_all_named = bands[1] and options.nemesis and options.nemesis.lack
    and not active_faults.of(cluster).has_unnamed
  if are_all_named or not (options.expect and options.expect.recovery) then
    return bands
  end
  local records = handle:fault_records()
  if not records then
    return bands[1] and bands or nil
  end
  for _, band in ipairs(trace_fault.bands { records = records,
      nodes = cluster.member_count, now = handle:now() }) do
    bands[#bands + 1] = band
  end
  return bands
end

local LOST = "recovery could not be measured, because the trace has lost the"
  .. " first faults: shorten the run, or use a built-in nemesis"

--- Adds the statistics to a result, and checks the scenario's expectations
--- unless the run has failed or was interrupted.
---@param run EndedRun
---@return Findings
function result_calls.examine(run)
  local result, cluster, options = run.result, assert(run.cluster), run.options
  if not cluster.counted then
    return nil
  end
  local faults = faults_of(cluster, options)
  result.statistics = statistics.of(cluster.counted, faults or {})
  if result.calls then -- on real processes
    result.longest_us = result.statistics.outage_us or 0
  end
  if not options.expect or result.violation or result.not_applicable
     or result.interrupted then
    return nil
  end
  local missed, unmeasured, time = expect.check(options.expect,
    result.statistics)
  if missed then
    return { name = "expectation", text = missed, time = time }
  elseif unmeasured or not faults then
    return { name = "unmeasured", text = faults and unmeasured or LOST }
  end
end

return result_calls
