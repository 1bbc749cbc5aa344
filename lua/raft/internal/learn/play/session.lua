-- SPDX-License-Identifier: MIT
--
-- session.lua - a play: a subject, and the one run of it that is open.
--
-- The state of a play is a schedule and a time. An action in the present acts
-- on the open run, which records it. An action in the past replays the schedule
-- up to that moment in a new run, which then replaces the open one.

local actions = require "raft.internal.learn.play.actions"
local replay = require "raft.internal.learn.play.replay"

---@class PlaySession
---@field subject PlaySubject
---@field run PlayReplay
---@field clients PlayClient[] the clients that commands were sent with
---@field left integer? how many frames of a story precede the first action
---@field breathe fun(done: number) is called often during long work
local Session = {}
Session.__index = Session

local NEXT_US = 5000000 -- how far Session:next looks

--- Returns the frames so far.
---@return Frame[]
function Session:frames()
  return self.run.reader.frames
end

--- Returns the play so far as a playback.
---@return Playback
function Session:playback()
  local subject = self.subject
  local playback = self.run.reader:playback(subject.title, self.run:now())
  playback.about, playback.left = subject.about, self.left
  playback.challenge = subject.challenge
    and { title = subject.challenge.title, goal = subject.challenge.goal }
  return playback
end

--- Lets time pass.
---@param time integer
function Session:advance(time)
  self.run:advance(time)
end

--- Runs until there is another frame.
---@param is_any boolean? whether a quiet frame counts
function Session:next(is_any)
  local run, frames = self.run, self:frames()
  local seen, ends = #frames, run:now() + NEXT_US
  while run:now() < ends and run:step() do
    for i = seen + 1, #frames do
      if is_any or not frames[i].quiet then
        return
      end
    end
    seen = #frames
    self.breathe(0)
  end
end

-- ---- going back -------------------------------------------------------------

local function notes_of(frames, steps, count)
  local notes = {}
  for i = 1, count do
    notes[#notes + 1] = frames[i].note
      and { step = steps[i], time = frames[i].t, text = frames[i].note }
  end
  return notes
end

-- The action "settle" runs until the cluster has recovered, and cannot stop
-- earlier. Replaces the last one up to a time by actions with the same effect.
local function unsettle(rows, time, members)
  local kept, last = {}, nil
  for i, row in ipairs(rows.schedule) do
    last = row[1] == "settle" and row.at <= time and i or last
  end
  for i, row in ipairs(rows.schedule) do
    local at, after = row.at, row.after
    if i == last then
      kept[#kept + 1] = { at = at, after = after, "heal" }
      for id = 1, #members do
        for _, verb in ipairs { "resume", "start" } do
          kept[#kept + 1] = { at = at, after = after, verb, id }
        end
      end
    elseif not (last and at and i > last) then
      kept[#kept + 1] = row
    end
  end
  rows.schedule = kept
  return rows
end

-- Returns a new run that has the first 'count' frames of the open one, and
-- whose clock shows 'time'.
local function replay_to(self, count, time)
  local old = self.run.reader
  local frame, later = old.frames[count], old.frames[count + 1]
  local rows = self.run:schedule()
  local notes = notes_of(old.frames, old.steps, count)
  local run = replay.new(self.subject, self.breathe, rows, notes)
  time = math.max(frame.t, math.min(time, later and later.t - 1 or time))
  run:advance(frame.t - 1)
  while run.handle:counts() < old.steps[count] and run:step() do
    self.breathe(1)
  end
  if run:now() > time or #run.reader.frames > count then
    run:close()
    run = replay.new(self.subject, self.breathe, unsettle(rows,
      time - (run.flat.start_us or 1000000), old.members), notes)
    run:advance(time)
  elseif not later or later.t > time then
    run:advance(time)
  end
  run.handle:forget_schedule()
  if run:now() < time then
    run:advance(time)
  end
  return run
end

-- Returns how many frames two playbacks begin with in common.
local function common(left, right)
  local count = 0
  for i, frame in ipairs(left) do
    if not right[i] or right[i].t ~= frame.t or right[i].text ~= frame.text then
      break
    end
    count = i
  end
  return count
end

--- Performs an action after a number of frames, and discards the later ones.
---@param request table its name in 'do', and its arguments; see actions.lua
---@param count integer? default: all frames
---@param time integer? the moment, between that frame and the next
---@return integer? kept how many frames have stayed; nil: nothing has changed
---@return string? message
function Session:act(request, count, time)
  local frames, run = self:frames(), self.run
  count = math.max(1, math.min(count or #frames, #frames))
  if count < #frames then
    run = replay_to(self, count, time or 0)
  end
  local perform, message = actions.prepare(self, run, request)
  if not perform or run.ended then
    if run ~= self.run then
      run:close()
    end
    return nil, run.ended and run.ended .. " Go back to act." or message
  end
  local kept = #frames
  if run ~= self.run then
    kept = common(run.reader.frames, frames)
    self.run:close()
    self.run = run
  end
  if self.subject.notes and self.subject.notes[1] then
    self.left = math.min(self.left or kept, kept)
  end
  run:forget()
  perform()
  run:collect()
  return kept
end

function Session:close()
  self.run:close()
end

local session = {}

-- Returns the number of frames that a play shows when it opens.
local function first_shown(frames)
  if frames[#frames].violation then
    local count = #frames - 2
    while count > 1 and frames[count].quiet
          and frames[count].t == frames[#frames].t do
      count = count - 1
    end
    return math.max(count, 1)
  end
  for i, frame in ipairs(frames) do
    if frame.note then
      return i
    end
  end
  return #frames
end

--- Opens a play. A story or a failed run is replayed to its end.
---@param subject PlaySubject
---@param breathe fun(done: number)?
---@return PlaySession
---@return integer shown how many frames to show first: up to the first note of
--- a story, or up to the event before a failure
function session.new(subject, breathe)
  local self = setmetatable({ subject = subject, clients = {},
    breathe = breathe or function() end }, Session)
  self.run = replay.new(subject, self.breathe)
  self.run:advance(subject.ends or self.run:now())
  return self, first_shown(self:frames())
end

return session
