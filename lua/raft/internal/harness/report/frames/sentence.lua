-- SPDX-License-Identifier: MIT
--
-- sentence.lua - gives a frame its sentence, and decides whether it is routine.
--
-- This file describes actions, clients and the network. engine.lua and
-- program.lua describe what a member did.

local engine = require "raft.internal.harness.report.frames.engine"
local faults = require "raft.internal.harness.backend.faults"
local message = require "raft.internal.harness.report.frames.message"
local program = require "raft.internal.harness.report.frames.program"
local words = require "raft.internal.harness.report.frames.words"

local sentence = {}

-- ---- actions ----------------------------------------------------------------

local function side(bits)
  local list = words.ids(bits) ---@type (string|integer)[]
  list[#list + 1] = bits % 2 == 1 and "the clients" or nil
  return words.list(list)
end

-- The actions whose sentence is not simply that of backend/faults.lua.
local ACTIONS = {}

local HELD_US = 600 * 1000000 -- a delay that outlasts any playback

function ACTIONS.drop_message(event)
  return event.lost and ("The %s is dropped"):format(message.name(event.lost))
end

function ACTIONS.delay_message(event, action)
  local one = event.messages[action.value]
  if one and action.more >= HELD_US then
    return ("The %s is held back"):format(message.name(one))
  end
  return one and ("The %s is delayed by %g ms"):format(message.name(one),
    action.more / 1000)
end

function ACTIONS.deliver_message(event, action)
  local one = event.messages[action.value]
  return one and ("The %s is let through"):format(message.name(one))
end

function ACTIONS.copy_message(event, action)
  local one = event.messages[action.value]
  return one and ("The network repeats the %s"):format(message.name(one))
end

function ACTIONS.hold_timers()
  return nil -- a script does this so often that it would hide the story
end

function ACTIONS.set_members(_, action)
  return ("The leader is asked to make %s the voters%s"):format(
    side(action.from), action.to > 0
      and (", and %s learners"):format(side(action.to)) or "")
end

function ACTIONS.set_self(_, action)
  return ("%d asks the leader to change its membership"):format(action.value)
end

function ACTIONS.transfer(_, action)
  return ("The leader is asked to hand over to %s"):format(
    action.value > 0 and action.value or "another member")
end

-- A scenario makes a partition as one cut per direction. Returns a sentence
-- for all cuts of that moment so far, if they amount to one.
local function of_cuts(cuts)
  local from, to = 0, 0
  for _, cut in ipairs(cuts) do
    from = from + (cut.to == cuts[1].to and cut.from or 0)
    to = to + (cut.from == cuts[1].from and cut.to or 0)
  end
  local count = #words.ids(from) * #words.ids(to)
  if #cuts == count or #cuts == 2 * count then
    local fault = faults.row(#cuts == count and "cut" or "partition")
    return fault.sentence:format(side(from), side(to))
  end
end

local function of_action(event)
  local action = event.action
  local kind, fault = action.kind, faults.row(action.kind)
  local subject = faults.subject(fault)
  if (kind == "start" or kind == "resume") and not event.frame.set then
    return nil -- the member was running
  elseif ACTIONS[kind] then
    return ACTIONS[kind](event, action)
  elseif not fault.sentence then
    return ("The scenario acts: %s"):format(kind)
  elseif subject == "member" then
    return fault.sentence:format(action.target), action.target
  elseif subject == "link" then
    return event.cuts and event.cuts[2] and of_cuts(event.cuts)
      or fault.sentence:format(side(action.from), side(action.to))
  end
  return fault.sentence
end

-- ---- clients and the network ------------------------------------------------

local OUTCOMES = {
  ok = "The client's “%s” returns %s",
  refused = "The client's “%s” is refused (%s)",
  error = "The client's “%s” makes the machine raise an error: %s",
  fail = "The client's “%s” fails (%s) and has had no effect",
  unknown = "The client's “%s” ends with %s: it may or may not take effect",
}

local function of_call(call)
  if call.outcome == "ok" and call.kind == "write" and call.result == "null"
  then
    return ("The client's “%s” succeeds"):format(call.text)
  elseif call.outcome ~= "open" then
    return OUTCOMES[call.outcome]:format(call.text, call.result)
  end
  return ("A client sends “%s” to %s%s"):format(call.text,
    call.member > 0 and call.member or "the cluster",
    call.kind == "write" and "" or call.kind == "read" and " as a linear read"
      or (" as a %s read"):format(call.kind))
end

local LOSSES = { ["the link is partitioned"] = "the link is cut",
  ["no process listens"] = "the process that it was sent to has ended",
  lost = "the network drops it" }

local function of_loss(event)
  local why = event.records["sim.lost"].fields.why
  return ("The %s is lost: %s"):format(message.name(event.lost),
    LOSSES[why] or why), event.lost.to, event.lost.quiet
end

-- Returns the sentence, the member that it is about, and whether it is routine.
local function describe(event, is_program)
  local frame, start = event.frame, event.records["sim.start"]
  if frame.calls then
    return of_call(frame.calls[#frame.calls])
  elseif event.action then
    return of_action(event)
  elseif start then
    return faults.row("start").sentence:format(start.member), start.member
  elseif event.lost then
    return of_loss(event)
  end
  local id = event.received and event.received.to
    or frame.set and frame.set[1].id or frame.sent and frame.sent[1].from
    or event.turn and event.turn.id
  if id then
    local text, is_quiet = (is_program and program or engine).describe(event,
      event.before[id], event.after[id])
    return text, id, is_quiet
  end
end

--- Sets the fields 'text', 'member' and 'quiet' of an event's frame.
---@param event FrameEvent
---@param is_program boolean?
function sentence.add(event, is_program)
  local frame = event.frame
  local text, id, is_quiet = describe(event, is_program)
  frame.text, frame.member = text, id
  frame.quiet = (is_quiet or not text) and true or nil
end

return sentence
