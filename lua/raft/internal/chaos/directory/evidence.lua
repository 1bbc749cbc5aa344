-- SPDX-License-Identifier: MIT
--
-- evidence.lua - collects what the reports of a run on real processes show: the
-- records, operations and faults around its failure.

local culprit = require "raft.internal.harness.scenario.result.culprit"
local nemesis = require "raft.nemesis"
local picture = require "raft.internal.harness.scenario.result.picture"
local sim = require "raft.sim"
local trace = require "raft.trace"
local trace_apps = require "raft.internal.harness.trace.apps"

local evidence = {}

-- Time that a report shows before a failure.
evidence.BEFORE_US = 3 * 1000 * 1000
local AFTER_US = 2 * 1000 * 1000 -- time that a report shows after a failure
-- A report covers at most this much time of a long counterexample.
local LONGEST_US = 30 * 1000 * 1000

--- Returns the start and end time of the failure, or nil if the run did not
--- fail. If the history is not linearizable, these times span the operations
--- that prove it (the counterexample). If a check has named an operation, they
--- span that one. Otherwise both are the time at which the violation was found.
---@param result SimResult
---@return number? first
---@return number? last
function evidence.moment_of(result)
  local named = culprit.of(result)
  if named then
    return named.call_time, named.end_time or named.call_time
  end
  local first, last
  local found = picture.counterexample(result)
  for _, operation in ipairs(found and found.operations or {}) do
    local from, to = operation.call_time, operation.end_time
    first = math.min(first or math.huge, from or to or math.huge)
    last = math.max(last or 0, to or from or 0)
  end
  if result.violation and not last then
    last = result.violation.time or result.now
  end
  return last and math.min(first or last, last), last
end

local function after_us(result)
  return AFTER_US + (culprit.of(result) and culprit.FOLLOWED_US or 0)
end

-- Decides whether the report needs older trace records than those in memory,
-- which go back to the time 'since'. If so, returns the time window around the
-- failure ('from' and 'to'), for which the caller reads the log files.
-- Otherwise, or if there is no failure, returns nil.
local function window_of(result, since)
  local first, last = evidence.moment_of(result)
  local from = last and math.max(first or last, last - LONGEST_US)
    - evidence.BEFORE_US
  if from and from < since then
    return { from = from, to = last + after_us(result) }
  end
end

local function operations_within(window, handle)
  local list = {}
  for _, part in ipairs { handle:operations(), handle:app_operations() } do
    for _, operation in ipairs(part) do
      if not window or operation.from <= window.to
         and (operation.to or math.huge) >= window.from then
        list[#list + 1] = operation
      end
    end
  end
  return list
end

local DOWN = { ["sim.crash"] = true, ["sim.kill"] = true, ["sim.stop"] = true,
               ["sim.start"] = false }

-- Lists the members that were down just before a time.
local function down_before(handle, member_count, time)
  local is_up, list = {}, {}
  for _, note in ipairs(handle:fault_records()) do
    if note.time < time and DOWN[note.kind] ~= nil then
      is_up[note.member] = not DOWN[note.kind]
    end
  end
  for id = 1, member_count do
    list[#list + 1] = not is_up[id] and id or nil
  end
  return list
end

-- Each cell of a tour gets its share of the output, so that the lines of later
-- cells do not displace it.
local function with_tour_output(handle, records, cells)
  local ends, from = { math.huge }, 0
  for _, cell in ipairs(cells) do
    if cell.from_us then
      table.insert(ends, cell.from_us)
    end
  end
  table.sort(ends)
  for _, to in ipairs(ends) do
    records = handle:with_output(records,
      { now = handle:now(), from = from, to = to, shares = #ends })
    from = to + 1
  end
  return records
end

-- Returns the records that a report shows, and its time window, if any.
local function records_of(handle, result)
  local records, since = handle:merged()
  if result.tour then
    return with_tour_output(handle, records, result.tour)
  end
  local window = window_of(result, since)
  records = window and handle:around(window.from, window.to) or records
  local _, failed = evidence.moment_of(result)
  records = handle:with_output(records, { now = handle:now(),
    from = window and window.from or since,
    to = failed and failed + after_us(result) or math.huge })
  return records, window
end

local function completed(run, result, cluster)
  run.calls = cluster and cluster.counted or nil
  local found = picture.counterexample(result)
  if found then
    picture.mark(run, found, result.history)
  end
  culprit.show(run, result)
  picture.add_verdict(run, result)
  return run
end

--- Collects the data for the report. Call it before the cluster is closed.
---@param handle RealBackend|ProgramHost
---@param result SimResult
---@param cluster Cluster
---@param options { title: string, bands: table[]? }
---@return Run run if it covers only the time around the failure, run.window
--- holds that time span
function evidence.collect(handle, result, cluster, options)
  local bands = options.bands or cluster and nemesis.bands(cluster) or {}
  if handle.kind == "program" then
    local simulation = sim.of(handle --[[@as raft.core.Sim]], result.nodes)
    local run = trace.of(simulation, { title = options.title,
      notes = result.notes, faults = bands[1] and bands or nil,
      violation = result.violation })
    if not result.violation then
      run.violation = nil -- the simulator's own, which an overload has excused
    end
    return completed(run, result, cluster)
  end
  local records, window = records_of(handle, result)
  local recorded = { members = handle.member_count, handle = handle,
    result = function()
      return result
    end,
    records = function()
      return records
    end,
    operations = function()
      return operations_within(window, handle)
    end }
  local run = trace.of(recorded, { title = options.title, notes = result.notes,
    faults = bands[1] and bands or nil })
  run.window, run.tour = window, result.tour
  run.dropped = not window and handle:trace_span() - 1 or nil
  run.violation = result.violation
  run.service = handle:service_report()
  local names = (cluster and cluster.handle or handle):app_names()
  if names then
    trace_apps.add(run, names, handle.member_count)
  end
  run.down = down_before(handle, run.nodes, records[1] and records[1].time
    or window and window.from or 0)
  return completed(run, result, cluster)
end

--- Returns a function that collects the report when the cluster is closed, as
--- long as the directory of the members exists.
---@param handle RealBackend|ProgramHost not yet closed
---@param result SimResult
---@param cluster Cluster
---@return fun(title: string): Run?, string?
function evidence.collector(handle, result, cluster)
  local bands = cluster and nemesis.bands(cluster)
  return function(title)
    if handle.kind == "program" then
      return nil, "the trace of a program ends with its run: use luaraft chaos"
        .. " --keep"
    end
    return evidence.collect(handle, result, cluster,
      { title = title, bands = bands })
  end
end

return evidence
