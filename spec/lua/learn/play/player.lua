-- SPDX-License-Identifier: MIT
--
-- player.lua - plays as the page of luaraft play does: it sends requests, and
-- keeps its own copy of the playback.

local json = require "raft.internal.support.json"
local requests = require "raft.internal.learn.play.requests"
local scenario_file = require "raft.internal.harness.scenario.file"

local Player = {}
Player.__index = Player

--- Sends a request, and fetches all that it causes. Returns the last answer.
function Player:try(request)
  local answer, message
  repeat
    request.take, request.have = self.take, #self.frames
    answer = self.play:answer(request)
    for i = #self.frames, answer.keep + 1, -1 do
      self.frames[i] = nil
    end
    for _, frame in ipairs(answer.frames) do
      self.frames[#self.frames + 1] = frame
    end
    self.take, self.now = answer.take, answer.to
    self.setup, self.go = answer.setup or self.setup, answer.go or self.go
    self.progress[#self.progress + 1] = answer.busy
    message, request = message or answer.error, { ["do"] = "look" }
  until not (answer.busy or answer.more)
  answer.error = message
  return answer
end

--- Performs an action, which must succeed. A number stands for a member.
function Player:act(name, given)
  given = type(given) == "number" and { member = given } or given or {}
  given["do"] = name
  local answer = self:try(given)
  assert(not answer.error, answer.error)
  return answer
end

--- Returns why an action is refused.
function Player:refusal(name, given)
  given = given or {}
  given["do"] = name
  return self:try(given).error
end

function Player:wait(ms)
  return self:act("run", { ["until"] = self.now + ms * 1000 })
end

--- Steps until a sentence matches. Returns the frame and the captures.
function Player:await(pattern)
  local seen, ends = #self.frames, self.now + 20000000
  while self.now < ends do
    local answer = self:act "next"
    for i = seen + 1, #self.frames do
      local frame = self.frames[i]
      if (frame.text or ""):find(pattern) then
        return frame, frame.text:match(pattern)
      end
    end
    seen = #self.frames
    assert(not answer.ended, answer.ended)
  end
  error("no sentence matches " .. pattern, 2)
end

--- Waits for an election, and for the commit of the 4 entries with which a new
--- cluster begins. Returns the leader and the other members.
function Player:elect()
  local leader, others = self:await "becomes the leader".member, {}
  repeat
    self:await "commits"
  until self:member(leader).commit >= 4
  for id = 1, 5 do
    others[#others + 1] = id ~= leader and id or nil
  end
  return leader, others
end

--- Sends a command and returns the finished call.
function Player:call(text, member, kind)
  self:act("command", { text = text, member = member, kind = kind })
  return self:await "^The client's".calls[1]
end

--- Returns a member as the first 'count' frames show it.
function Player:member(id, count)
  local shown = {}
  for i = 1, count or #self.frames do
    for _, changes in ipairs(self.frames[i].set or {}) do
      for name, value in pairs(changes.id == id and changes or {}) do
        shown[name] = value
      end
    end
  end
  return shown
end

--- Returns the first frame that has a field or whose text matches, and its
--- number.
function Player:find(wanted)
  for i, frame in ipairs(self.frames) do
    if frame[wanted] or (frame.text or ""):find(wanted) then
      return frame, i
    end
  end
end

--- Saves the play and runs the file. Asserts that both have the same hash, and
--- that the page has the playback of the server. Returns the result and the
--- text.
function Player:replay()
  local text, path = assert(self.play:save()), os.tmpname()
  local file = assert(io.open(path, "wb"))
  file:write(text)
  file:close()
  local loaded, message = scenario_file.load(path)
  os.remove(path)
  local result = assert(loaded, message):run()
  assert(result.trace_hash == text:match "its trace is (%x+)", "another hash")
  self:act "look"
  local own = self.play:playback().frames
  assert(#own == #self.frames, "another playback")
  for i, frame in ipairs(own) do
    assert(frame == self.frames[i] or json.encode(frame.set)
      == json.encode(self.frames[i].set), "another playback")
  end
  return result, text
end

--- Opens a play; see PlayChoice.
return function(choice)
  local self = setmetatable({ play = assert(requests.new(choice or {})),
    take = 0, frames = {}, progress = {} }, Player)
  self:act "look"
  return self
end
