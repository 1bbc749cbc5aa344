-- SPDX-License-Identifier: MIT
--
-- replay.lua - an open run that follows a schedule, and its playback so far.
--
-- Methods that may take long call 'breathe' with the share of their work that
-- is done, so that the caller can show progress.

local reader = require "raft.internal.harness.report.frames.reader"
local schedule = require "raft.schedule"

local replay = {}

--- A play ends at the first of these limits. The page holds all frames.
replay.limits = { frames = 100000, us = 600 * 1000000 }

-- Simulated time between two looks at a run. A program's is short, because a
-- broken rule does not stop the simulator.
local SLICE_US, PROGRAM_SLICE_US = 50000, 1000
-- What a slice may leave to read. Only the settling of a scenario, which is a
-- single action, comes near it.
local STEPS, RECORDS = 60000, 400000

---@class PlayReplay
---@field subject PlaySubject
---@field handle raft.core.Sim
---@field is_program boolean
---@field flat table options of the simulator
---@field reader FrameReader
---@field breathe fun(done: number)
---@field is_recording boolean whether it still follows the subject's recording
---@field from integer when the playback begins
---@field rules_from number from when on a broken rule ends the playback
---@field violation table? 'is_recorded' if only the recording has found it
---@field ended string? why the playback cannot grow
local Replay = {}
Replay.__index = Replay

-- Returns the first rule of the course that a program has broken. The course
-- lets a run go on, so that the harm can show; a play stops there.
local function broken_rule(self)
  local monitor = self.handle:observer_memory().monitor
  local finding = type(monitor) == "table" and monitor.broken
  return finding and { name = finding.rule.name, text = finding.text,
    time = finding.time,
    rule = ("%s (%s)"):format(finding.rule.text, finding.rule.source) } or nil
end

local function violation_of(self, goes_on)
  local recorded = self.is_recording and self.subject.violation
  local broken = broken_rule(self)
  local detected = not goes_on and self.handle:result().violation
  if not detected and broken and (recorded and recorded.name == broken.name
     or not recorded and broken.time >= self.rules_from) then
    return broken
  end
  local violation = detected
    or recorded and self:now() >= recorded.time and recorded
  return violation and { name = violation.name, text = violation.text,
    time = violation.time, is_recorded = not detected, rule = broken
      and ("%s This rule was broken before: %s"):format(broken.rule,
        broken.text) } or nil
end

--- Returns the simulated time.
---@return integer
function Replay:now()
  return self.handle:now()
end

--- Adds the frames of what has happened since the last call.
---@param done number? for 'breathe'
function Replay:collect(done)
  local frame_reader, limits = self.reader, replay.limits
  -- No time passes here, but a program takes the inputs that wait for it.
  local goes_on = self.handle:advance(0, true)
  for i, step in ipairs(self.handle:take_steps() or {}) do
    frame_reader:read(step)
    if i % 200 == 0 then
      self.breathe(done or 0)
    end
  end
  frame_reader:add_notes((self.handle:counts()), self:now())
  self.violation = violation_of(self, goes_on)
  if self.violation then
    frame_reader:add_violation(self.violation)
    self.ended = ("The check “%s” has failed.%s"):format(self.violation.name,
      self.violation.is_recorded
        and " It judges only this recording, not what you change." or "")
  elseif #frame_reader.frames >= limits.frames
    or self:now() >= self.from + limits.us
  then
    self.ended = ("A play ends after %d events or %g simulated seconds. Save"
      .. " it, go back, or start over."):format(limits.frames, limits.us / 1e6)
  end
end

--- Runs up to a time, unless the playback ends first.
---@param time integer
function Replay:advance(time)
  local first = self:now()
  local recorded = self.is_recording and self.subject.violation
  time = math.min(time, recorded and recorded.time or time,
    self.from + replay.limits.us)
  while not self.ended and self:now() <= time do
    local done = (self:now() - first) / (time - first + 1)
    self.handle:run_for(math.min(time - self:now(),
      self.is_program and PROGRAM_SLICE_US or SLICE_US))
    self:collect(done)
    if self:now() >= time then
      break
    end
    self.breathe(done)
  end
end

--- Runs the next event or action.
---@return boolean has_run false: there is none, or the playback has ended
function Replay:step()
  local count = self.handle:counts()
  if not self.ended then
    self.handle:step()
    self:collect()
  end
  return self.handle:counts() > count
end

--- Discards the rest of the schedule, and the notes about it.
function Replay:forget()
  local frame_reader, kept = self.reader, {}
  for i = 1, frame_reader.notes_read do
    kept[i] = frame_reader.source.notes[i]
  end
  frame_reader.source.notes, self.is_recording = kept, false
  self.rules_from = math.min(self.rules_from, self:now())
  self.handle:forget_schedule()
end

--- Returns the schedule of what has happened so far.
---@return Schedule
function Replay:schedule()
  return schedule.of(self.handle, self.flat, true)
end

function Replay:close()
  self.handle:close()
end

--- Begins a run.
---@param subject PlaySubject
---@param breathe fun(done: number)
---@param rows Schedule? default: the subject's recording
---@param notes table[]? default: the subject's
---@return PlayReplay
function replay.new(subject, breathe, rows, notes)
  local handle, flat = subject.scenario:of_schedule(rows or subject.schedule)
    :open { record = true, keep_traces = RECORDS, bug = subject.bug }
  local self = setmetatable({ subject = subject, handle = handle, flat = flat,
    breathe = breathe, is_recording = rows == nil,
    is_program = handle.kind == "program",
    rules_from = (rows or subject.violation) and math.huge or 0 }, Replay)
  self.reader = reader.new { members = flat.members + (flat.spares or 0),
    is_program = self.is_program, notes = notes or subject.notes,
    judge = subject.challenge and subject.challenge.judge(),
    records = function(first, last)
      return handle:records(first, last)
    end }
  if subject.skipped_us then
    handle:begin()
    handle:run_for(subject.skipped_us)
  end
  handle:keep_steps(STEPS)
  self.from = handle:now()
  if not subject.skipped_us then
    handle:begin()
  end
  self:collect()
  return self
end

return replay
