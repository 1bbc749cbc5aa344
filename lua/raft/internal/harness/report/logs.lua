-- SPDX-License-Identifier: MIT
--
-- logs.lua - a playback for a simulated run that has not kept its steps. It has
-- one frame for each note and for the violation, with the logs at that moment.

local trace = require "raft.trace"

local logs = {}

local function members_of(moment)
  local members = {}
  for i, log in ipairs(moment.logs) do
    local runs = {}
    for at, term in ipairs(log.terms) do
      runs[at] = { log.first + at - 1, term }
    end
    members[i] = { id = log.member, state = log.down and "down" or "up",
      last = log.last, durable = log.last, commit = log.commit, log = runs }
  end
  return members
end

--- Makes a playback of the logs that a run has recorded.
---@param run Run
---@return Playback? playback nil: the run has no logs, as with real processes
function logs.playback(run)
  local frames, violation = {}, run.violation
  for _, note in ipairs(run.notes or {}) do
    frames[#frames + 1] = note.logs
      and { t = note.time, note = note.text, set = members_of(note) }
  end
  if violation and violation.logs then
    frames[#frames + 1] = { t = violation.time, set = members_of(violation),
      violation = { name = violation.name, text = violation.text } }
  end
  local _, last = trace.span(run)
  return frames[1] and { title = run.title or "run", members = run.nodes,
    program = false, from = frames[1].t, to = last, frames = frames }
end

return logs
