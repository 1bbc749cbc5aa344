-- SPDX-License-Identifier: MIT
--
-- save.lua - writes a play as a scenario file that luaraft sim replays.

local ordered = require "raft.ordered"
local schedule = require "raft.schedule"

local save = {}

--- Returns the scenario of a play so far. A replay cannot end between two
--- events of one microsecond, so the play first runs the remaining ones.
---@param session PlaySession
---@return string source
function save.text(session)
  local run, subject = session.run, session.subject
  run:advance(run:now())
  -- Only the recording has the history and the end by which it was judged.
  local is_whole = run.violation and run.violation.is_recorded
  local result = is_whole and subject.scenario:of_schedule(subject.recorded)
    :run { bug = subject.bug } or run.handle:result()
  local made, head = {}, {}
  for name, value in pairs(is_whole and subject.recorded or run:schedule()) do
    made[name] = value
  end
  made.name, made.bug = subject.title, subject.bug
  made.machine, made.of = nil, "-" -- the line for 'head'
  for name, text in ordered.pairs(subject.head) do
    head[#head + 1] = ("\n  %s = %s,"):format(name, text)
  end
  return ("-- Saved by luaraft play. Run it with luaraft sim, or open it with"
    .. " luaraft play.\n-- The hash of its trace is %s.\n"):format(
      result.trace_hash)
    .. schedule.text(made):gsub('\n  of = "%-",', function()
      return table.concat(head)
    end, 1)
end

return save
