-- SPDX-License-Identifier: MIT
--
-- program.lua - says what a user's program did in one step: which input it had,
-- how its state changed, and what it sent. Only the program knows its reasons;
-- it can give them with node:log.

local member = require "raft.internal.harness.report.frames.member"
local message = require "raft.internal.harness.report.frames.message"
local words = require "raft.internal.harness.report.frames.words"

local program = {}

local function cause_of(event)
  local turn, one = event.turn or {}, event.received
  if one then
    return ("receives %s from %d%s"):format(one.kind, one.from,
      event.turn and "" or ", which must wait until its sync has ended")
  elseif turn.input == "timer" and tostring(turn.name):find "^%$service " then
    return "talks to a service" -- see Process:later
  elseif turn.input == "timer" then
    return ("wakes for its timer “%s”"):format(turn.name)
  end
  return turn.input == "request" and "receives a client's request"
    or turn.input == "synced" and "has synced its writes" or "runs"
end

local function add_changes(parts, before, after)
  local removed = member.first_removed(before, after)
  local kept = math.max(removed and removed - 1 or before.last, after.base)
  local function add(is_true, format, ...)
    parts[#parts + 1] = is_true and format:format(...) or nil
  end
  add(after.term ~= before.term, "enters term %d", after.term)
  add(after.role ~= before.role, "becomes %s", after.role)
  add(after.vote > 0 and (after.vote ~= before.vote
    or after.term ~= before.term), "votes for %d", after.vote)
  add(after.base > before.base, "has a snapshot up to index %d", after.base)
  add(removed, "discards %s", words.entries(removed or 0, before.last))
  add(after.last > kept, "appends %s", words.entries(kept + 1, after.last))
  add(after.commit > before.commit, "commits up to index %d", after.commit)
end

-- Adds the changes of a state that has nothing of Raft.
local function add_shown(parts, before, after)
  local old = {}
  for _, pair in ipairs(before.shown) do
    old[pair[1]] = pair[2]
  end
  for _, pair in ipairs(after.shown) do
    parts[#parts + 1] = old[pair[1]] ~= pair[2]
      and ("sets %s to %s"):format(pair[1], pair[2]) or nil
  end
end

-- Returns whether all messages are routine.
local function add_sent(parts, sent)
  local kinds, receivers, is_quiet = {}, {}, true
  for _, one in ipairs(sent) do
    local kind = one.kind .. (one.ok == nil and "" or one.ok and " (yes)"
      or " (no)")
    kinds[#kinds + 1] = not receivers[kind] and kind or nil
    receivers[kind] = receivers[kind] or {}
    table.insert(receivers[kind], one.to)
    is_quiet = is_quiet and one.quiet
  end
  for _, kind in ipairs(kinds) do
    parts[#parts + 1] = ("sends %s to %s"):format(kind,
      words.list(receivers[kind]))
  end
  return is_quiet
end

-- Names the messages that are lost as they are sent.
local function losses_of(event)
  local names = {}
  for _, one in ipairs(event.frame.ended or {}) do
    if one.lost then
      table.insert(names, "the " .. message.name(event.messages[one.id]))
    end
  end
  return names[1] and ". Lost: " .. words.list(names) or ""
end

--- Describes what a member did.
---@param event FrameEvent
---@param before FrameMember
---@param after FrameMember
---@return string sentence
---@return boolean? is_quiet
function program.describe(event, before, after)
  local parts, logged = { cause_of(event) }, event.records["program.log"]
  add_changes(parts, before, after)
  if after.term == 0 then
    add_shown(parts, before, after)
  end
  local is_quiet = #parts == 1 and not logged
    and (not event.received or event.received.quiet)
    and (event.turn or {}).input ~= "request"
  is_quiet = add_sent(parts, event.frame.sent or {}) and is_quiet
  return ("%d %s%s%s"):format(after.id, words.list(parts),
    logged and ": " .. logged.fields.text or "", losses_of(event)), is_quiet
end

return program
