-- SPDX-License-Identifier: MIT
--
-- picture.lua - collects what the page and the trace of a scenario's run show.

local guilty = require "raft.scenario.result.guilty"
local nemesis = require "raft.nemesis"
local sim = require "raft.sim"
local trace = require "raft.trace"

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

--- For each operation of a counterexample, finds the client call in the trace
--- and sets call.marked, so that reports highlight it. The calls are matched by
--- start and end time.
---@param run Run
---@param counterexample table
function picture.mark(run, counterexample)
  run.fates, run.anomalies = counterexample.fates, counterexample.examples
  for _, operation in ipairs(counterexample.operations) do
    local best
    for _, call in ipairs(run.operations) do
      if is_within(call, operation) and (not best or fits_better(call, best))
      then
        best = call
      end
    end
    if best then
      best.marked = true
    end
  end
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
    run.calls = cluster and cluster.counted or nil
  end)
  local counterexample = picture.counterexample(result)
  if counterexample then
    picture.mark(run, counterexample)
  end
  guilty.show(run, result)
  if run then
    run.story = result.story
  end
  return run, result
end

return picture
