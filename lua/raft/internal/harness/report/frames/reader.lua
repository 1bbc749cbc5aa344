-- SPDX-License-Identifier: MIT
--
-- reader.lua - turns the steps of a run (core/sim/trace/steps.h) and their
-- trace records into frames.

local checks = require "raft.internal.harness.report.frames.checks"
local json = require "raft.internal.support.json"
local member = require "raft.internal.harness.report.frames.member"
local message = require "raft.internal.harness.report.frames.message"
local refusal = require "raft.internal.support.refusal"
local sentence = require "raft.internal.harness.report.frames.sentence"
local words = require "raft.internal.harness.report.frames.words"

---@class FrameEvent what a step did, for sentences and judges
---@field frame Frame
---@field before FrameMember[] all members before the step
---@field after FrameMember[]
---@field records table<string, table> the last trace record of each kind
---@field messages table<integer, FrameMessage> all so far, by id
---@field action table? the item of that kind
---@field cuts table[]? if it is a cut: also the cuts just before it
---@field turn table? the item of a program's turn
---@field received FrameMessage?
---@field content table? the item that describes 'received'
---@field lost FrameMessage? a message that was lost on its way

---@class FrameSource
---@field members integer
---@field is_program boolean?
---@field operations table[]? those of the Run, by id
---@field notes { step: integer, time: integer, text: string,
--- last_step: integer?, last_record: integer? }[]? see notes.end_step
---@field records fun(first: integer, last: integer): table[]
---@field judge (fun(event: FrameEvent): string?)? returns a text if a challenge
--- is met

---@class FrameReader
---@field source FrameSource
---@field frames Frame[]
---@field steps integer[] the step of each frame
---@field members FrameMember[]
---@field messages table<integer, FrameMessage>
---@field flying table<integer, integer> when each message in flight is due
---@field calls table<integer, FrameCall>
---@field latest_calls table<integer, integer> the id of each client's last call
---@field cuts table<integer, integer[]> whom each member cannot reach
---@field notes_read integer
local Reader = {}
Reader.__index = Reader

local function add(frame, name, value)
  frame[name] = frame[name] or {}
  table.insert(frame[name], value)
end

-- ---- items ------------------------------------------------------------------

-- By enum raft_entry_kind.
local ENTRIES = { "noop", "configuration", "command", "session", "session",
  "features", "version", "switch", "tick", "forget", [128] = "snapshot",
  [129] = "erase" }

local ITEMS = {}

function ITEMS.action(self, event, item)
  local last, frame = self.frames[#self.frames], event.frame
  event.action, frame.action = item, true
  if item.kind == "cut" and #words.ids(item.from) == 1
     and #words.ids(item.to) == 1 then
    if last and last == self.cut_frame and last.t == frame.t then
      last.quiet, last.action = true, nil -- the new sentence covers both
    else
      self.latest_cuts = {}
    end
    table.insert(self.latest_cuts, item)
    self.cut_frame, event.cuts = frame, self.latest_cuts
  end
end

function ITEMS.message(self, _, item)
  self.contents[item.id] = item
end

function ITEMS.due(self, event, item)
  if self.flying[item.id] then
    add(event.frame, "held", { id = item.id, due = item.due })
  end
  self.flying[item.id] = item.due
end

function ITEMS.member(_, event, item)
  event.after[item.id] = member.after(event.after[item.id], item, event.frame.t)
end

function ITEMS.program(self, event, item)
  ITEMS.member(self, event, item)
  event.turn = event.turn or item
end

function ITEMS.entry(_, event, item)
  local kind = ENTRIES[item.kind] or "command"
  add(event.frame, "entries", { index = item.index, term = item.term,
    kind = kind, text = kind ~= "command" and (kind == "noop" and "no-op"
      or kind) or item.value and words.encoded(item)
      or words.value(item.command) })
end

---@param self FrameReader
function ITEMS.cuts(self, event, item)
  local frame, ids = event.frame, words.ids(item.to)
  if words.list(ids) ~= words.list(self.cuts[item.from]) then
    self.cuts[item.from] = ids
    frame.has_cuts, frame.cuts = true, {}
    for from, list in ipairs(self.cuts) do
      for _, to in ipairs(list) do
        add(frame, "cuts", { from, to })
      end
    end
  end
end

function ITEMS.call(self, event, item)
  self.latest_calls[item.client] = item.id
  self.calls[item.id] = { id = item.id, member = item.member, kind = item.kind,
    text = words.encoded(item, self.source.is_program), outcome = "open" }
  add(event.frame, "calls", self.calls[item.id])
end

local function outcome_of(call, item, is_program)
  if item.code == "ok" then
    return "ok", words.encoded(item, is_program)
  elseif item.code == "apply_failed" then
    local text = words.error(item)
    local reason = refusal.reason(text, item.code)
    return reason and "refused" or "error", reason or text
  end
  return (call.kind ~= "write" or refusal.is_certain(item.code)) and "fail"
    or "unknown", item.code
end

function ITEMS.answer(self, event, item)
  local call = self.calls[item.id]
  if call then
    local outcome, result = outcome_of(call, item, self.source.is_program)
    local operation = (self.source.operations or {})[item.id] or {}
    self.calls[item.id] = { id = call.id, member = call.member,
      kind = call.kind, text = call.text, result = result, outcome = outcome,
      mark = operation.wrong and "wrong" or operation.marked and "suspect" }
    add(event.frame, "calls", self.calls[item.id])
  end
end

-- ---- trace records ----------------------------------------------------------

local RECORDS = {}

RECORDS["sim.sent"] = function(self, event, record)
  local id, label = record.fields.message, event.records["program.send"]
  local view = { id = id, from = record.member, to = record.fields.to,
    kind = "message", term = event.after[record.member].term, fields = {},
    due = self.flying[id] or record.time }
  if label then
    message.fill_from_label(view, label.fields.text)
  else
    message.fill(view, self.contents[id] or {})
  end
  if view.kind == "append_result" and view.ok ~= false then
    view.quiet = event.received and event.received.quiet
  end
  self.messages[id] = view
  add(event.frame, "sent", view)
end

-- A message that is duplicated ends only once.
local function finish(self, event, id, why)
  local one = self.messages[id]
  if one and (self.flying[id] or self.contents[id]) then
    add(event.frame, "ended", { id = id, lost = why })
  end
  event.lost = why and self.flying[id] and one or event.lost
  self.flying[id], self.contents[id] = nil, nil
end

RECORDS["sim.lost"] = function(self, event, record)
  finish(self, event, record.fields.message, record.fields.why)
end

RECORDS["sim.arrived"] = function(self, event, record)
  local id, to = record.fields.message, event.after[record.member]
  local one = self.messages[id]
  event.received, event.content = one, self.contents[id]
  finish(self, event, id)
  if one and one.ok and one.kind == to.role:gsub("candidate", "vote_result")
     and one.term == to.term + (to.role == "candidate" and 0 or 1) then
    event.after[to.id] = member.with_vote(to, one.from)
  end
end

-- ---- frames -----------------------------------------------------------------

local function push(self, frame, step)
  self.frames[#self.frames + 1] = frame
  self.steps[#self.frames] = step
end

--- Adds a frame for each note that was made up to a step and a time.
---@param step number
---@param time integer
function Reader:add_notes(step, time)
  local notes = self.source.notes or {}
  local note = notes[self.notes_read + 1]
  while note and note.step <= step and note.time <= time do
    if self.has_begun then
      push(self, { t = note.time, note = note.text }, note.step)
    end
    self.notes_read = self.notes_read + 1
    note = notes[self.notes_read + 1]
  end
end

--- Adds the last frame of a run that has failed.
---@param violation { name: string, text: string, time: integer, rule: string? }
function Reader:add_violation(violation)
  local last = self.frames[#self.frames]
  push(self, { t = math.max(violation.time, last and last.t or 0),
    text = violation.text, violation = { name = violation.name,
      text = violation.text, rule = violation.rule or checks[violation.name] },
  }, self.steps[#self.frames] or 0)
end

local function event_of(self, step)
  local event = { frame = { t = step.time }, before = self.members, after = {},
    records = {}, messages = self.messages }
  for id, one in ipairs(self.members) do
    event.after[id] = one
  end
  for _, item in ipairs(step.items) do
    ITEMS[item.is](self, event, item)
  end
  for _, record in ipairs(self.source.records(step.first, step.last)) do
    event.records[record.kind] = record
    if RECORDS[record.kind] then
      RECORDS[record.kind](self, event, record)
    end
  end
  for id, after in ipairs(event.after) do
    local changes = after ~= event.before[id]
      and member.changes(event.before[id], after)
    if changes then
      add(event.frame, "set", changes)
    end
  end
  return event
end

-- Returns whether the latest note has made its point before this step.
local function is_past_point(self, step)
  local note = (self.source.notes or {})[self.notes_read] or {}
  return step.step > (note.last_step or math.huge)
    or step.first > (note.last_record or math.huge)
end

--- Reads the description of the next step. It makes one frame or none.
---@param text string
function Reader:read(text)
  local step = select(2, assert(json.decode(text)))
  self:add_notes(step.step - 1, step.time)
  local is_first = not self.has_begun
  self.has_begun = self.has_begun or step.is_full
  if not self.has_begun then
    return
  end
  local event = event_of(self, step)
  local frame, source = event.frame, self.source
  self.members = event.after
  if not (source.is_program or self.frames[1]) then
    add(frame, "entries", { index = 1, term = 1, kind = "configuration",
      text = "the first members" })
  end
  if is_first and step.step > 0 then
    self.is_cut = true
    frame.text = "The run is long, so its beginning is left out"
  else
    sentence.add(event, source.is_program)
  end
  if source.judge and not self.is_solved then
    frame.solved = source.judge(event)
    self.is_solved = frame.solved ~= nil
  end
  frame.quiet = not frame.solved and frame.quiet or nil
  frame.is_past_point = is_past_point(self, step) or nil
  if frame.text or frame.set or frame.sent or frame.ended or frame.solved then
    push(self, frame, step.step)
  end
end

--- Returns the frames so far as a playback.
---@param title string
---@param now integer
---@return Playback
function Reader:playback(title, now)
  return { title = title, members = #self.members, frames = self.frames,
    program = self.source.is_program or false, to = now, cut = self.is_cut,
    from = self.frames[1] and self.frames[1].t or now }
end

local reader = {}

---@param source FrameSource
---@return FrameReader
function reader.new(source)
  local self = setmetatable({ source = source, frames = {}, steps = {},
    members = {}, messages = {}, contents = {}, flying = {}, calls = {},
    latest_calls = {}, cuts = {}, notes_read = 0 }, Reader)
  for id = 1, source.members do
    self.members[id], self.cuts[id] = member.new(id), {}
  end
  return self
end

return reader
