-- SPDX-License-Identifier: MIT
--
-- replay.lua - an open run that follows a schedule, and its film so far.
--
-- Methods that may take long call 'breathe' with the share of their work that
-- is done, so that the caller can show progress.

local reader = require "raft.report.film.reader"
local schedule = require "raft.schedule"

local replay = {}

--- A play ends at the first of these limits. The page holds all frames.
replay.limits = { frames = 100000, us = 600 * 1000000 }

local SLICE_US = 50000 -- simulated time between two calls of 'breathe'
-- What a slice may leave to read. Only the settling of a scenario, which is a
-- single action, comes near it.
local STEPS, RECORDS = 60000, 400000

---@class PlayReplay
---@field subject PlaySubject
---@field handle raft.core.Sim
---@field flat table options of the simulator
---@field reader FilmReader
---@field breathe fun(done: number)
---@field is_recording boolean whether it still follows the subject's recording
---@field ended string? why the film cannot grow
local Replay = {}
Replay.__index = Replay

-- The course lets a run go on after a broken rule; a play stops there.
local function broken_rule(handle)
  local monitor = handle.turns and handle.turns.memory.monitor
  local finding = type(monitor) == "table" and monitor.broken
  return finding and { name = finding.rule.name, text = finding.text,
    time = finding.time,
    rule = ("%s (%s)"):format(finding.rule.text, finding.rule.source) } or nil
end

local function violation_of(self, goes_on)
  local recorded = self.is_recording and self.subject.violation
  local broken = broken_rule(self.handle)
  local violation = not goes_on and self.handle:result().violation
    or recorded and self:now() >= recorded.time and recorded
    or not recorded and broken or nil
  return violation and { name = violation.name, text = violation.text,
    time = violation.time, rule = broken and (broken.name == violation.name
      and broken.rule or broken.rule .. " " .. broken.text) }
end

--- Returns the simulated time.
---@return integer
function Replay:now()
  return self.handle:now()
end

--- Adds the frames of what has happened since the last call.
---@param done number? for 'breathe'
function Replay:collect(done)
  local own, limits = self.reader, replay.limits
  -- No time passes here, but a program takes the inputs that wait for it.
  local goes_on = self.handle:advance(0, true)
  for i, step in ipairs(self.handle:take_steps() or {}) do
    own:read(step)
    if i % 200 == 0 then
      self.breathe(done or 0)
    end
  end
  own:add_notes((self.handle:counts()), self:now())
  self.violation = violation_of(self, goes_on)
  if self.violation then
    own:add_violation(self.violation)
    self.ended = ("The check %s has failed."):format(self.violation.name)
  elseif #own.frames >= limits.frames or self:now() >= self.from + limits.us
  then
    self.ended = ("A play ends after %d events or %g simulated seconds. Save"
      .. " it, go back, or start over."):format(limits.frames, limits.us / 1e6)
  end
end

--- Runs up to a time, unless the film ends first.
---@param time integer
function Replay:advance(time)
  local first = self:now()
  local recorded = self.is_recording and self.subject.violation
  time = math.min(time, recorded and recorded.time or time,
    self.from + replay.limits.us)
  while not self.ended and self:now() <= time do
    local done = (self:now() - first) / (time - first + 1)
    self.handle:run_for(math.min(SLICE_US, time - self:now()))
    self:collect(done)
    if self:now() >= time then
      break
    end
    self.breathe(done)
  end
end

--- Runs the next event or action.
---@return boolean has_run false: there is none, or the film has ended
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
  local own, kept = self.reader, {}
  for i = 1, own.notes_read do
    kept[i] = own.source.notes[i]
  end
  own.source.notes, self.is_recording = kept, false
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
    breathe = breathe, is_recording = rows == nil }, Replay)
  self.reader = reader.new { members = flat.members + (flat.spares or 0),
    is_program = handle.runs_program, notes = notes or subject.notes,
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
