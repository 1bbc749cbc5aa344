-- SPDX-License-Identifier: MIT
--
-- checkpoints.lua - lets a runner return to a point of an earlier sequence.
--
-- The search continues from the same states many times, and playing their steps
-- again each time would be slow. So a checkpoint holds a snapshot of the
-- machine and the runner's clocks. It also keeps the steps that led there,
-- because a failure must be reported with its whole sequence. Without a usable
-- snapshot, those steps are played again.

local Reads = require "raft.internal.fuzz.compare.reads"
local work = require "raft.internal.fuzz.run.work"

local checkpoints = {}

local CLOCKS = { "index", "time", "wall", "counted", "tick_at", "is_busy" }
local LISTS = { "steps", "log", "results" } -- a sequence only appends to them

--- Returns the present point of the sequence, for checkpoints.resume.
---@param runner raft.fuzz.Runner
---@return table saved
function checkpoints.take(runner)
  local saved = { image = runner.image and runner:snapshot() }
  for _, name in ipairs(CLOCKS) do
    saved[name] = runner[name]
  end
  for _, name in ipairs(LISTS) do
    saved[name] = { items = runner[name], count = #runner[name] }
  end
  return saved
end

--- Begins a sequence with the steps up to a checkpoint. Without a snapshot, or
--- after the machine has halted, those steps are played again.
---@param runner raft.fuzz.Runner
---@param saved table
function checkpoints.resume(runner, saved)
  if not (runner.image and saved.image and work.restore(runner, saved.image))
  then
    runner:reset()
    for at = 1, saved.steps.count do
      runner:play(saved.steps.items[at])
    end
    return
  end
  runner.handle:forget()
  runner.handle:watch(true)
  runner.failure, runner.reads = nil, Reads.new(runner)
  for _, name in ipairs(CLOCKS) do
    runner[name] = saved[name]
  end
  for _, name in ipairs(LISTS) do
    runner[name] = {}
    for at = 1, saved[name].count do
      runner[name][at] = saved[name].items[at]
    end
  end
end

return checkpoints
