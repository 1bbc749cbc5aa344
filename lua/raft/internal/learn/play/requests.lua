-- SPDX-License-Identifier: MIT
--
-- requests.lua - answers the requests of the page of luaraft play.
--
-- The page holds the playback (report/frames.lua) and moves through it by
-- itself. It asks only for more future, or to act. A request is a table with
-- its name in 'do', and with 'take' and 'have', which say what the page holds:
--
--   look              only fetches
--   run, next         lets time pass 'until' a time, or to the next loud frame
--                     (with 'all': to any frame)
--   open              starts over; with a 'story' or a 'challenge', with that
--   bug               starts over with the known bug 'name', or "" for none
--   any other         an action of play/actions.lua, after 'frame' frames and
--                     at the time 't'

local actions = require "raft.internal.learn.play.actions"
local challenges = require "raft.internal.learn.play.challenges"
local core = require "raft.core"
local limits = require "raft.internal.support.user_code.limits"
local save = require "raft.internal.learn.play.save"
local session = require "raft.internal.learn.play.session"
local stories = require "raft.internal.learn.play.stories"
local subjects = require "raft.internal.learn.play.subjects"
local tables = require "raft.internal.support.tables"

---@class PlayAnswer
---@field take integer changes whenever frames are discarded
---@field keep integer how many of its frames the page keeps
---@field frames Frame[] the frames after those
---@field more true? further frames wait for the next request
---@field to integer the present
---@field busy number? the share of a replay that is done; 'look' continues it
---@field go { frame: integer, t: integer }? the moment that the page must show
---@field ended string? why the playback cannot grow
---@field left integer? see Playback
---@field error string? why the request was refused
---@field setup table? what is being played; only if 'keep' is 0

---@class Play
---@field first_choice PlayChoice of the command line
---@field choice PlayChoice
---@field session PlaySession
---@field take integer
---@field kept integer the frames that this take has in common with the last
---@field shown integer the frames that a new page shows; 0: all
---@field job thread? a replay that has not ended
local Play = {}
Play.__index = Play

local play = {}

--- Processor seconds of work for one request, and frames in one answer.
play.limits = { seconds = 0.1, frames = 4000 }

local TIME_MAX = 2 ^ 53

--- Returns the challenge of that name.
---@param name any
---@return PlayChallenge?
function play.challenge(name)
  for _, challenge in ipairs(challenges) do
    if challenge.name == name then
      return challenge
    end
  end
end

-- ---- requests ---------------------------------------------------------------

local function number_of(value)
  return type(value) == "number" and value >= 0 and value < TIME_MAX
    and math.floor(value) or nil
end

local function open(self, choice)
  local subject, message = subjects.of(choice)
  if not subject then
    return message
  end
  local new_session, shown = session.new(subject, function(done)
    if self.job and os.clock() >= self.pauses_at then
      coroutine.yield(done)
    end
  end)
  if self.session then
    self.session:close()
  end
  self.choice, self.session, self.shown = choice, new_session, shown
  self.take, self.kept, self.has_moved = self.take + 1, 0, true
end

local function changed(choice, changes)
  local copy = tables.copy(choice)
  for name, value in pairs(changes) do
    copy[name] = value or nil
  end
  return copy
end

-- Each function performs a request, or returns why it is refused.
local REQUESTS = {}

function REQUESTS.look() end

function REQUESTS.run(self, request)
  local time = number_of(request["until"])
  if not time then
    return "Expected a time to run until."
  end
  self.session:advance(time)
end

function REQUESTS.next(self, request)
  self.session:next(request.all == true)
end

function REQUESTS.open(self, request)
  local challenge = play.challenge(request.challenge)
  if request.story and not stories.has(request.story)
     or request.challenge and not challenge then
    return "There is no such story or challenge."
  elseif request.story or challenge then
    return open(self, { story = request.story, challenge = challenge,
      bug = not challenge and self.choice.bug or nil })
  end
  return open(self, changed(self.first_choice, { story = false,
    challenge = false, bug = self.choice.bug or false }))
end

function REQUESTS.bug(self, request)
  local is_known = request.name == ""
  for _, bug in ipairs(core.bugs) do
    is_known = is_known or bug.name == request.name
  end
  if not is_known then
    return "This build has no such bug."
  elseif self.choice.challenge then
    return "Not in a challenge."
  end
  return open(self, changed(self.choice,
    { bug = request.name ~= "" and request.name }))
end

local function act(self, request)
  local count = #self.session:frames()
  local kept, message = self.session:act(request, number_of(request.frame),
    number_of(request.t))
  if kept and kept < count then
    self.take, self.kept = self.take + 1, kept
  end
  if kept then
    self.shown, self.has_moved = 0, true
  end
  return message
end

-- Works on the job for a while. Returns the share that is done if it has not
-- ended, or nil and its message.
local function work(self, ...)
  self.pauses_at = os.clock() + play.limits.seconds
  local job = assert(self.job)
  local ok, result = limits.interpreted(coroutine.resume, job, ...)
  if ok and coroutine.status(job) ~= "dead" then
    return result
  end
  self.job = nil
  if not ok then
    error(limits.is_interrupt(result) and result
      or debug.traceback(job, tostring(result)), 0)
  end
  return nil, result
end

local function perform(self, request)
  local name = request["do"]
  local handler = REQUESTS[name] or actions.has(name) and act
  if not handler then
    return nil, "There is no such action."
  elseif self.job then
    local done, message = work(self)
    if done or name == "look" then
      return done, message or name ~= "look" and "A replay is running." or nil
    end
  end
  if handler == act and request.take ~= self.take then
    return nil, "The play has changed in another window."
  end
  self.job = coroutine.create(handler)
  return work(self, self, request)
end

-- ---- answers ----------------------------------------------------------------

local function setup_of(self)
  local subject, playback = self.session.subject, self:playback()
  local menu, bugs = {}, {}
  for i, one in ipairs(challenges) do
    menu[i] = { name = one.name, title = one.title, goal = one.goal,
      hint = one.hint }
  end
  for i, bug in ipairs(playback.program and {} or core.bugs) do
    bugs[i] = { name = bug.name, text = bug.text or bug.name }
  end
  return { title = playback.title, members = playback.members,
    program = playback.program,
    from = playback.from, delay = subject.delay_us, about = subject.about,
    can = { members = subject.has_operator, reads = subject.reads },
    example = subject.example, usages = subject.usages,
    stories = stories.list(), story = self.choice.story,
    challenges = menu, challenge = subject.challenge and subject.challenge.name,
    bugs = bugs, bug = subject.bug, has_file = self.first_choice.file ~= nil }
end

--- Performs a request of the page.
---@param request table
---@return PlayAnswer
function Play:answer(request)
  local busy, message = perform(self, request)
  local frames, run = self.session:frames(), self.session.run
  local keep = math.min(number_of(request.have) or 0,
    request.take == self.take and #frames
      or request.take == self.take - 1 and self.kept or 0)
  local last = math.min(#frames, keep + play.limits.frames)
  local answer = { take = self.take, keep = keep, frames = {}, busy = busy,
    error = message, more = last < #frames or nil, ended = run.ended,
    to = last < #frames and frames[last].t or run:now(),
    left = self.session.left, setup = keep == 0 and setup_of(self) or nil }
  for i = keep + 1, last do
    answer.frames[i - keep] = frames[i]
  end
  self.has_moved = self.has_moved or keep == 0
  if self.has_moved and not (busy or answer.more) then
    local shown = self.shown > 0 and self.shown or #frames
    answer.go = { frame = shown,
      t = self.shown > 0 and frames[shown].t or run:now() }
    self.has_moved = false
  end
  return answer
end

--- Returns the play so far as a playback.
---@return Playback
function Play:playback()
  return self.session:playback()
end

--- Returns the play so far as a scenario file.
---@return string? source
---@return string? message
function Play:save()
  if self.job then
    return nil, "A replay is running."
  end
  return (limits.interpreted(save.text, self.session))
end

function Play:close()
  self.session:close()
end

--- Opens a play.
---@param choice PlayChoice
---@return Play?
---@return string? message
function play.new(choice)
  local self = setmetatable({ first_choice = choice, take = 0 }, Play)
  local message = limits.interpreted(open, self, choice)
  return not message and self or nil, message
end

return play
