-- SPDX-License-Identifier: MIT
--
-- shrink.lua - shrinks a run in which a set or counter does not converge.
--
-- The small run lists its additions and faults. The workload still heals the
-- faults and waits before its last reads, so a correct program passes it.

local chunks = require "raft.internal.support.chunks"
local core = require "raft.core"
local history = require "raft.history"
local processes = require "raft.internal.harness.scenario.processes"
local source = require "raft.internal.harness.schedule.source"
local tables = require "raft.internal.support.tables"

local shrink = {}

local EVENTS = 500000 -- of the simulator, in all runs together
local START_US =
  require("raft.internal.harness.scenario.result.subject").START_US
local FAULTS = { cut = true, mend = true, crash = true, kill = true,
  start = true, pause = true, resume = true }

-- Times count from the first request, with which the nemesis starts too.
local function steps_of(options, result, duration_us)
  local steps, began = {}, result.history.operations[1].call_time
  if options.additions then
    return tables.append(tables.copy(options.faults), options.additions)
  end
  for _, row in ipairs(result.schedule.schedule) do
    local at = FAULTS[row[1]] and row.at and START_US + row.at - began
    if at and at > 0 and at < duration_us then
      table.insert(steps, { at = source.time_text(at), row[1], row[2], row[3] })
    end
  end
  for _, op in ipairs(result.history.operations) do
    if op.f == "add" then
      table.insert(steps, { at = source.time_text(op.call_time - began),
        client = history.client_of(op.process), value = op.input })
    end
  end
  return steps
end

-- Returns options of raft.maelstrom, without the steps from 'first' to 'last'.
local function options_of(options, steps, first, last)
  local o, kept = tables.copy(options), {}
  o.additions, o.faults, o.nemesis = {}, {}, nil
  for i, step in ipairs(steps) do
    if i < first or i > last then
      table.insert(kept, step)
      table.insert(step.client and o.additions or o.faults, step)
    end
  end
  return o, kept
end

--- Removes steps in chunks, from halves down to single steps.
---@param original Scenario
---@param options table its options of raft.maelstrom
---@param new fun(options: table): Scenario
---@param result SimResult with its schedule
---@param path string of the small file
---@return string? text of the small file; nil: this way does not apply
---@return string? summary
function shrink.run(original, options, new, result, path)
  local identity = result.detail and result.detail.identity
  if identity ~= "no-lost-writes broken" and identity ~= "sum" then
    return nil
  elseif (path:match "^.*/" or "") ~= (original.dir or ""):gsub("^%./", "")
  then
    return nil -- the file would not find its program
  end
  local steps, events = steps_of(options, result, original.options.duration), 0
  local best
  local function try_without(first, last)
    processes.check_interrupt()
    local o, kept = options_of(options, steps, first, last)
    o.seed, o.release = result.seed, core.version
    local candidate = new(o)
    candidate.dir = original.dir
    local again = candidate:run()
    events = events + (again.cost or again.events)
    if o.additions[1] and again.detail and again.detail.identity == identity
    then
      best, steps = o, kept
    end
    return best == o
  end
  if not try_without(0, 0) then
    return nil
  end
  chunks.halve(chunks.backward,
    function() return events < EVENTS and #steps or 0 end, try_without)
  return ('return require "raft.maelstrom" %s\n'):format(source.value(best)),
    ("%d of its requests and %d of its faults"):format(#best.additions,
      #best.faults)
end

return shrink
