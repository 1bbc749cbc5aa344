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
  -- Only the whole recording has the history by which its workload failed.
  local is_whole = run.is_recording and subject.violation and run.violation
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
      run.handle:result().trace_hash)
    .. schedule.text(made):gsub('\n  of = "%-",', function()
      return table.concat(head)
    end, 1)
end

return save
