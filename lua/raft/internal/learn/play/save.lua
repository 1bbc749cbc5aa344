-- SPDX-License-Identifier: MIT
--
-- save.lua - writes a play as a scenario file that luaraft sim replays.

local ordered = require "raft.ordered"
local schedule = require "raft.schedule"
local shrink = require "raft.internal.harness.scenario.result.shrink"

local save = {}

-- Returns the schedule, the head and the hash of a file for a recording that
-- has failed a check of its scenario. An assertion or an expectation fails only
-- if the scenario's code runs again, with the recorded random decisions.
local function of_failure(subject)
  local origin, options = subject.origin, subject.scenario:resolved()
  local function replay(rows)
    if rows.live and options.workload then -- a shrunk run may have its own
      rows.duration = schedule.time_text(options.duration)
      rows.concurrency = options.concurrency
    end
    return (origin or subject.scenario):of_schedule(rows)
      :run { record = true, bug = subject.bug }
  end
  local rows, method = shrink.repeating({ replay = replay,
    is_scenario = origin ~= nil, sim_options = options.sim_options },
    subject.result)
  rows = rows or subject.result.schedule
  return rows, method ~= "simulation" and subject.origin_head or subject.head,
    replay(rows).trace_hash
end

--- Returns the scenario of a play so far. A replay cannot end between two
--- events of one microsecond, so the play first runs the remaining ones.
---@param session PlaySession
---@return string source
function save.text(session)
  local run, subject = session.run, session.subject
  run:advance(run:now())
  local rows, fields, hash
  if run.violation and run.violation.is_recorded then
    rows, fields, hash = of_failure(subject)
  else
    rows, fields = run:schedule(), subject.head
    hash = run.handle:result().trace_hash
  end
  local definition, head = {}, {}
  for name, value in pairs(rows) do
    definition[name] = value
  end
  definition.name, definition.bug = subject.title, subject.bug
  definition.machine, definition.of = nil, "-" -- the line for 'head'
  for name, text in ordered.pairs(fields) do
    head[#head + 1] = ("\n  %s = %s,"):format(name, text)
  end
  return ("-- Saved by luaraft play. Run it with luaraft sim, or open it with"
    .. " luaraft play.\n-- The hash of its trace is %s.\n"):format(hash)
    .. schedule.text(definition):gsub('\n  of = "%-",', function()
      return table.concat(head)
    end, 1)
end

return save
