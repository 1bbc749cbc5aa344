-- SPDX-License-Identifier: MIT
--
-- picture.lua - collects what the page and the trace of a scenario's run show.

local doubts = require "raft.internal.checker.doubts"
local culprit = require "raft.internal.harness.scenario.result.culprit"
local nemesis = require "raft.nemesis"
local sim = require "raft.sim"
local trace = require "raft.trace"
local trace_apps = require "raft.internal.harness.trace.apps"

local picture = {}

picture.TRACES = 200000 -- trace records to keep when a run is displayed
picture.STEPS = 20000 -- steps that the stage of a page shows

--- Returns the counterexample in a run's result, that is, the operations that
--- show why the history is not linearizable. Also returns the result of the
--- check that found them.
---@param result SimResult
---@return table? counterexample
---@return table? check
function picture.counterexample(result)
  for _, one in ipairs { result.check or false, result.detail or false } do
    if type(one) == "table" and one.counterexample then
      return one.counterexample, one
    end
  end
end

-- Returns whether a client call in the trace lies within the time span of an
-- operation in the history.
local function is_within(call, operation)
  return call.from >= (operation.call_time or math.huge)
    and (call.to or math.huge) <= (operation.end_time or math.huge)
end

-- An operation begins its call at once, but may learn of the end only after
-- other calls have ended. So the first call fits best, and then the longest.
local function fits_better(call, other)
  if call.from ~= other.from then
    return call.from < other.from
  end
  return (call.to or math.huge) > (other.to or math.huge)
end

-- Operations that begin together make their calls in the same order. Returns
-- the call of an operation, if each of them has made just one at that time.
local function call_in_order(run, history, operation)
  local calls, count, place = {}, 0, nil
  for _, call in ipairs(run.operations) do
    if call.from == operation.call_time then
      table.insert(calls, call)
    end
  end
  for _, other in ipairs(history and history.operations or {}) do
    if other.call_time == operation.call_time then
      count = count + 1
      place = other.process == operation.process and count or place
    end
  end
  local call = count == #calls and calls[place]
  return call and is_within(call, operation) and call or nil
end

-- Returns when the first message since a write was lost, if possible on its way
-- to the member that lacks the write.
local function time_of_loss(run, write, member)
  local first
  for _, message in ipairs(trace.messages(run)) do
    if message.lost and message.sent >= write.call_time then
      if message.to == member then
        return message.lost_at
      end
      first = first or message.lost_at
    end
  end
  return first
end

--- For each operation of a counterexample, finds the client call in the trace
--- and sets call.marked, so that reports highlight it. The calls are matched by
--- start and end time.
---@param run Run
---@param counterexample table 'wrong' is the operation to blame, if known
---@param history History?
function picture.mark(run, counterexample, history)
  local wrong = counterexample.wrong
  if wrong and counterexample.fates then
    run.lost_at = time_of_loss(run, counterexample.operations[1], wrong.member)
  end
  run.fates, run.anomalies = counterexample.fates, counterexample.examples
  for _, operation in ipairs(counterexample.operations) do
    local best
    for _, call in ipairs(run.operations) do
      if is_within(call, operation) and (not best or fits_better(call, best))
      then
        best = call
      end
    end
    best = call_in_order(run, history, operation) or best
    if best then
      best.marked, best.wrong = true, operation == wrong or nil
    end
  end
end

--- Gives a run that has not failed its verdict.
---@param run Run
---@param result SimResult
function picture.add_verdict(run, result)
  if run.violation or result.violation then
    return
  end
  local remarks = { result.not_applicable or result.unknown }
  for _, doubt in ipairs(result.ok and doubts.list(result) or {}) do
    table.insert(remarks, "Remark: " .. doubt.text)
  end
  run.verdict = { name = result.ok and "passed" or "inconclusive",
    remarks = remarks }
end

--- Runs a seed of the simulator again, and collects its trace.
---@param title string
---@param repeat_run fun(watch: function): SimResult runs the seed, with 'watch'
--- as in RunOptions
---@return Run? run nil: the scenario could not start
---@return SimResult
function picture.again(title, repeat_run)
  local run
  local result = repeat_run(function(handle, result, cluster)
    local bands = cluster and nemesis.bands(cluster) or {}
    run = trace.of(sim.of(handle, result.nodes), { title = title,
      notes = result.notes, violation = result.violation,
      faults = bands[1] and bands or nil })
    if cluster and cluster.workers then
      trace_apps.add(run, cluster.names, cluster.member_count)
      for _, fault in ipairs(run.faults) do
        fault.text = fault.text or cluster.names[fault.targets[1]]
      end
    end
    run.calls = cluster and cluster.counted or nil
  end)
  local counterexample = picture.counterexample(result)
  if counterexample then
    picture.mark(run, counterexample, result.history)
  end
  culprit.show(run, result)
  if run then
    run.story = result.story
    picture.add_verdict(run, result)
  end
  return run, result
end

return picture
