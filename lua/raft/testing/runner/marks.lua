-- SPDX-License-Identifier: MIT
--
-- marks.lua - lets a runner return to a point of an earlier sequence.

local Reads = require "raft.testing.compare.reads"
local work = require "raft.testing.runner.work"

local marks = {}

local CLOCKS = { "index", "time", "wall", "counted", "wanted", "is_busy" }
local LISTS = { "steps", "log", "results" } -- a sequence only appends to them

--- Returns the present point of the sequence, for marks.resume.
---@param runner raft.testing.Runner
---@return table mark
function marks.take(runner)
  local mark = { image = runner.image and runner:snapshot() }
  for _, name in ipairs(CLOCKS) do
    mark[name] = runner[name]
  end
  for _, name in ipairs(LISTS) do
    mark[name] = { items = runner[name], count = #runner[name] }
  end
  return mark
end

--- Begins a sequence with the steps up to a mark. Without a snapshot, or after
--- the machine has halted, those steps are played again.
---@param runner raft.testing.Runner
---@param mark table
function marks.resume(runner, mark)
  if not (runner.image and mark.image and work.restore(runner, mark.image)) then
    runner:reset()
    for at = 1, mark.steps.count do
      runner:play(mark.steps.items[at])
    end
    return
  end
  runner.handle:forget()
  runner.handle:watch(true)
  runner.failure, runner.reads = nil, Reads.new(runner)
  for _, name in ipairs(CLOCKS) do
    runner[name] = mark[name]
  end
  for _, name in ipairs(LISTS) do
    runner[name] = {}
    for at = 1, mark[name].count do
      runner[name][at] = mark[name].items[at]
    end
  end
end

return marks
