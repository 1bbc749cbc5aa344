-- SPDX-License-Identifier: MIT
--
-- judge.lua - checks a trace of the engine against the rules of the course.

local events_of = require "spec.tla.events"
local monitor = require "raft.lab.monitor"

local judge = { STAGE = 6 } -- restarts; the last stage that Raft.tla covers

--- Returns the first rule that a run breaks, and the monitor that followed it.
---@param records table[] as runs.record returns them
---@param members integer
---@return string? rule
---@return LabMonitor
function judge.broken_rule(records, members)
  local run = monitor.new(judge.STAGE, members)
  for _, event in ipairs(events_of(records)) do
    run:see(event)
    if event.kind == "turn" then -- records show only at a restart what was kept
      run:see { kind = "store", id = event.id, time = event.time }
      run:see { kind = "sync", id = event.id, time = event.time }
    end
  end
  return run.broken and run.broken.rule.name, run
end

return judge
