-- SPDX-License-Identifier: MIT
--
-- prefixes.lua - what this member knows of the prefixes that its readers of
-- events ask for: which recent events have each of them.
--
-- With that, an event wakes only the readers of its key, and a reader passes
-- the other events without decoding them. But a reader's position then ages
-- while it waits, and another member would refuse it once its event is dropped.
-- So a *round* ends whenever a topic has got a quarter of what it keeps, and
-- the readers then get an empty answer with a new position.
--
-- None of this is state, and members differ in it. So raft.atomic neither
-- counts nor undoes what this file does, and gives it a string.sub and a pairs
-- that take no steps. An entry must call no other function that takes any.
--
-- Rule: each event after 'since' that has a prefix is in that prefix's list.
--       The list may have others too, as after a command that was rolled back.

local classes = require "raft.service.classes"
local room = require "raft.service.room"
local running = require "raft.service.running"

local prefixes = {
  --- Set if rules hide events, since a wake would reveal the keys of those.
  is_off = false,
}

local pairs, rawget, sub, type = pairs, rawget, string.sub, type

local ROUND = 1 / 4 -- of the events or bytes that are kept
local TEXT_MAX = 128 -- bytes of a topic, and those of a prefix that count
local NUMBERS_MAX = 16 -- in one list
local FORGET_US = 10 * 1000 * 1000 -- after a wake that no reader has followed
-- One prefix may be known for so many bytes of the option bytes. It takes less
-- than 1 KiB of memory.
local BYTES_PER_PREFIX = 16 * 1024

---@class raft.service.Prefix
---@field [integer] integer the numbers of the events that have it, ascending
---@field since integer
---@field signal string the topic for which its readers wait
---@field woken_at integer? by the end of a round, if no reader has come since

---@class raft.service.Watched
---@field prefixes table<string, raft.service.Prefix>
---@field lengths integer[] of those, each once
---@field last integer the number of the topic's last event
---@field first integer what 'last' was when the round began
---@field share number how much of what it keeps the topic has got since then
---@field waited table<integer, integer>? the times of the positions at which
--- readers have waited, by their numbers
---@field waited_before table<integer, integer>? the same for an earlier round

local watched = {} ---@type table<string, raft.service.Watched>
local count = 0 -- of the prefixes of all topics
local total_share = 0 -- like 'share', for the limits on all topics together

local function add_length(lengths, length)
  for i = 1, #lengths do
    if lengths[i] == length then
      return
    end
  end
  lengths[#lengths + 1] = length
end

-- ---- in entries -------------------------------------------------------------

--- Ends a topic's round: wakes all who wait for a prefix in it.
---@param topic string
---@param forgets boolean? forgets even the prefixes that have readers
function prefixes.end_round(topic, forgets)
  local own = watched[topic]
  if not own then
    return
  end
  local kept, lengths = {}, {}
  for text, prefix in pairs(own.prefixes) do
    if not prefix.woken_at then
      running.entry.wake(prefix.signal)
      prefix.woken_at = running.time
    end
    if forgets or running.time > prefix.woken_at + FORGET_US then
      count = count - 1
    else
      kept[text] = prefix
      add_length(lengths, #text)
    end
  end
  own.prefixes, own.lengths, own.first, own.share = kept, lengths, own.last, 0
  if not lengths[1] then
    watched[topic] = nil
  elseif own.waited then
    own.waited, own.waited_before = nil, own.waited
  end
end

local function add_number(prefix, number)
  local at = #prefix
  while at > 0 and prefix[at] >= number do -- these were rolled back
    prefix[at], at = nil, at - 1
  end
  if at == NUMBERS_MAX then
    prefix.since = prefix[at]
    while at > 0 do
      prefix[at], at = nil, at - 1
    end
  end
  prefix[at + 1] = number
  running.entry.wake(prefix.signal)
end

--- Notes a new event, and wakes the readers of the prefixes of its key.
---@param topic string
---@param value any
---@param number integer
---@param size integer
---@param keep raft.service.Keep
function prefixes.note(topic, value, number, size, keep)
  if count == 0 then
    return
  end
  local own = watched[topic]
  if own then
    local key = type(value) == "table" and rawget(value, "key")
    if type(key) == "string" then
      local lengths = own.lengths
      for i = 1, #lengths do
        local prefix = own.prefixes[sub(key, 1, lengths[i])]
        if prefix then
          add_number(prefix, number)
        end
      end
    end
    local by_count, by_bytes = 1 / keep.events, size / keep.bytes
    own.share = own.share + (by_count > by_bytes and by_count or by_bytes)
    own.last = number
    local hides_key = type(value) == "userdata" -- a compact map may have one
    if hides_key or own.share >= ROUND then
      prefixes.end_round(topic, hides_key)
    end
  end
  if keep.total then
    total_share = total_share + (size + #topic) / keep.total
  end
  if total_share >= ROUND then
    total_share = 0
    for name in pairs(watched) do
      prefixes.end_round(name)
    end
  end
end

--- Forgets everything, because the state is being replaced.
function prefixes.forget()
  watched, count, total_share = {}, 0, 0
end

-- ---- in queries -------------------------------------------------------------

local function add_prefix(topic, text, last)
  local most = (running.own.limits.bytes or room.DEFAULT_BYTES)
    / BYTES_PER_PREFIX
  if count >= most then
    total_share = total_share + ROUND / most -- so that unused ones make room
    return nil
  end
  local own = watched[topic]
    or { prefixes = {}, lengths = {}, first = last, share = 0 }
  local prefix = { since = last, signal = topic .. "\0" .. text }
  add_length(own.lengths, #text)
  watched[topic], own.prefixes[text], count = own, prefix, count + 1
  return prefix
end

--- Returns what is known of a prefix, and notes its events from now on.
---@param topic string
---@param text string?
---@param last integer the number of the topic's last event
---@return raft.service.Prefix? nil: its reader must look at each event
function prefixes.find(topic, text, last)
  -- A user's own restore would not call prefixes.forget.
  if not (text and running.view and classes.is_standard) or prefixes.is_off
     or #topic > TEXT_MAX then
    return nil
  end
  text = sub(text, 1, TEXT_MAX)
  local prefix = watched[topic] and watched[topic].prefixes[text]
    or add_prefix(topic, text, last)
  if not prefix then
    return nil
  end
  -- Any number above 'last' is that of an event that was rolled back.
  local own = watched[topic]
  own.last, own.first = last, math.min(own.first, last)
  prefix.since, prefix.woken_at = math.min(prefix.since, last), nil
  while prefix[1] and prefix[#prefix] > last do
    prefix[#prefix] = nil
  end
  return prefix
end

--- Returns the number of the next event that may have a prefix.
---@param prefix raft.service.Prefix
---@param number number
---@return number? nil: none has it
function prefixes.next(prefix, number)
  if number < prefix.since then
    return number + 1
  end
  for i = 1, #prefix do
    if prefix[i] > number then
      return prefix[i]
    end
  end
  return nil
end

--- Lets the query wait for a prefix, if its position is of this round and no
--- later event may have the prefix.
---@param topic string
---@param prefix raft.service.Prefix
---@param number number of a valid position
---@param time number of that position
function prefixes.wait(topic, prefix, number, time)
  local own = watched[topic]
  if number >= own.first and not prefixes.next(prefix, number) then
    own.waited = own.waited or {}
    own.waited[number] = time
    running.view.wait(prefix.signal)
  end
end

--- Returns whether a reader has lately waited at a position. That proves it to
--- be valid, even if its event was dropped.
---@param topic string
---@param number number
---@param time number
---@return boolean
function prefixes.has_waited(topic, number, time)
  local own = watched[topic]
  return own.waited ~= nil and own.waited[number] == time
    or own.waited_before ~= nil and own.waited_before[number] == time
end

return prefixes
