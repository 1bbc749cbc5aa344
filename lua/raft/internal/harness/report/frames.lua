-- SPDX-License-Identifier: MIT
--
-- frames.lua - a simulated run as a list of frames, which the cluster view
-- draws.
--
-- luaraft play, its shared pages and --view all draw a playback. A frame is one
-- event, and has only what that event changed. Times are microseconds.

local json = require "raft.internal.support.json"
local reader = require "raft.internal.harness.report.frames.reader"

---@class Playback
---@field title string
---@field members integer how many there are, spares included
---@field program boolean whether they run a user's program
---@field from integer
---@field to integer
---@field frames Frame[]
---@field cut true? the beginning of the run is left out
---@field names_from integer? see Run
---@field about string? what a story shows
---@field left integer? how many frames belong to a story that a player has
--- left
---@field gaps integer[][]? the times to fold, each as { from, to }
---@field verdict string? the name of Run.verdict
---@field challenge { title: string, goal: string }?

---@class Frame
---@field t integer
---@field text string? what happened, and why
---@field quiet true? routine, such as a heartbeat
---@field member integer? the member that the text is about
---@field action true? a fault or a request
---@field set table[]? for each changed member, its 'id' and the changed fields
--- of its FrameMember
---@field sent FrameMessage[]?
---@field held { id: integer, due: integer }[]? messages that are delayed
---@field ended { id: integer, lost: string? }[]? messages that arrive or are
--- lost
---@field entries { index: integer, term: integer, kind: string,
--- text: string }[]? new log entries
---@field has_cuts true? 'cuts' replaces the earlier list
---@field cuts integer[][]? all blocked directions, as { from, to }
---@field calls FrameCall[]? each replaces the call with the same id
---@field note string? from cluster:note
---@field is_past_point true? the step of the latest note has ended
---@field violation { name: string, text: string, rule: string? }?
---@field solved string? how a challenge was met

---@class FrameMember
---@field id integer
---@field state "up"|"down"|"paused"
---@field role string
---@field term integer
---@field vote integer 0: none
---@field leader integer 0: none
---@field timer integer[]|false when the election timer began, and when it ends
---@field base integer the entries up to here are in a snapshot
---@field last integer
---@field durable integer
---@field commit integer
---@field applied integer
---@field log integer[][] { first index, term } for each of the latest terms
---@field peers { id: integer, next: integer, match: integer }[] of a leader
---@field voters integer[]
---@field outgoing integer[] the old voters of a joint configuration
---@field learners integer[]
---@field votes integer[] the votes that a candidate has received
---@field shown string[][] { name, text } for other fields of a program's state

---@class FrameMessage
---@field id integer
---@field from integer
---@field to integer
---@field kind string
---@field term integer
---@field due integer when it will arrive, unless it is lost
---@field quiet true?
---@field ok boolean? of a result: whether it grants or accepts
---@field fields string[][] { name, text }
---@field entries { index: integer, term: integer }[]?

---@class FrameCall
---@field id integer
---@field member integer the only member that the client asks; 0: any
---@field kind string "write", "read", "stale" and so on
---@field text string
---@field outcome "open"|"ok"|"refused"|"error"|"fail"|"unknown" "refused": by
--- a service. "error": the machine has raised one
---@field result string?
---@field mark "wrong"|"suspect"|nil its part in the counterexample

local frames = {}

--- Makes the playback of a run. If the run is long, the playback shows its end.
---@param run Run
---@return Playback? playback nil: the run has no steps, as with real processes
function frames.of(run)
  if not run.steps then
    return nil
  end
  local offset = run.records[1] and run.records[1].number - 1 or 0
  local frame_reader = reader.new { members = run.nodes, notes = run.notes,
    operations = run.operations,
    is_program = run.is_program, records = function(first, last)
      local list = {}
      for number = math.max(first, offset + 1), last do
        list[#list + 1] = run.records[number - offset]
      end
      return list
    end }
  for _, step in ipairs(run.steps) do
    frame_reader:read(step)
  end
  frame_reader:add_notes(math.huge, run.now)
  if run.violation then
    frame_reader:add_violation(run.violation)
  end
  local playback = frame_reader:playback(run.title or "run", run.now)
  playback.names_from = run.names_from
  for _, call in pairs(run.lost_at and run.violation
                       and frame_reader.calls or {}) do
    if call.mark == "wrong" then
      playback.about =
        ("%s. In the end, %d gives the wrong answer “%s”."):format(
        run.violation.text, call.member, call.result)
    end
  end
  return playback
end

--- Encodes a playback, or a part of one, as JSON that is safe inside <script>.
--- It is faster than json.encode, because a playback repeats its texts and
--- numbers and each of its tables is either a list or has only names as keys.
---@param value table
---@return string
function frames.json(value)
  local parts, count = {}, 0
  local known = setmetatable({}, { __index = function(cache, plain)
    cache[plain] = json.encode(plain):gsub("<", "\\u003c")
    return cache[plain]
  end })
  local function put(before, item)
    count = count + 2
    parts[count - 1] = before
    if type(item) ~= "table" then
      parts[count] = known[item]
      return
    end
    local names = {}
    for name in next, item[1] == nil and item or names do
      names[#names + 1] = name
    end
    table.sort(names)
    parts[count] = names[1] and "{" or "["
    for i, name in ipairs(names) do
      put((i > 1 and "," or "") .. known[name] .. ":", item[name])
    end
    for i = 1, #item do
      put(i > 1 and "," or "", item[i])
    end
    count = count + 1
    parts[count] = names[1] and "}" or "]"
  end
  put("", value)
  return table.concat(parts)
end

return frames
