-- SPDX-License-Identifier: MIT
--
-- service.lua - a readable form of the field '_service', in which the service
-- library keeps timers, waiters and events (raft/service/state.lua).
--
-- This module runs in the Lua state of a machine. That machine has the library
-- which its version stores, so every earlier layout must stay readable.

local ordered = require "raft.ordered"
local quantity = require "raft.internal.support.quantity"
local time = require "raft.internal.member.state.time"

local service = {}

local NO_KEY = "(no key)"
service.NO_KEY = NO_KEY
local CLAIM = "line.claim" -- the kind of the library's own timers
-- The first letters of places.
local NEW, STEADY, WALL, FAILED = "n", "s", "w", "f"

---@class raft.state.Reading
---@field library raft.service.State
---@field verbs table<string, any> has the names of the commands as its keys
---@field is_stable boolean? leaves out estimates, which every tick changes
---@field map fun(t: table): table

-- Iterates over the keys of a compact map that begin with 'prefix'.
local function starting_with(map, prefix)
  local key, value = prefix, nil
  return function()
    key, value = ordered.next(map, key)
    if key and key:sub(1, #prefix) == prefix then
      return key, value
    end
  end
end

-- Returns the string that a step of a path may stand for, or nil.
local function string_of(step)
  if step and type(step[#step]) == "string" then
    return step[#step]
  end
  return nil
end

-- ---- timers -----------------------------------------------------------------

local function describe_timer(reading, place, timer)
  local clock, timers = place:sub(1, 1), reading.library.timers
  local due = tonumber(place:sub(2, 17)) --[[@as number]]
  if clock == FAILED then
    return { error = timer[3], index = timer[4], time = time.text(timer[5]) }
  elseif timer.task then
    return { done = timer.task.done }
  elseif clock == WALL then
    return { clock = "wall", due = time.text(due) }
  elseif clock ~= STEADY then -- it starts at the next tick
    return { clock = "steady", after = quantity.duration_text(timer[3]) }
  elseif reading.is_stable then
    return { due = due }
  end
  return { clock = "steady",
    due = time.text(timers.wall + due - timers.steady) }
end

-- Returns the ids of the timers that a kind and a key may stand for.
local function ids_of(timers, kind, step)
  local ids = {}
  if not kind or not step then
    local prefix = kind and kind .. "\0" or ""
    for id in starting_with(timers.places, prefix) do
      ids[#ids + 1] = id
    end
    for id in next, timers.unstarted or {} do
      if id:sub(1, #prefix) == prefix then
        ids[#ids + 1] = id
      end
    end
    return ids
  end
  for _, key in ipairs(step) do
    local id = type(key) .. tostring(key)
    if key == NO_KEY then
      id = "booleanfalse"
    elseif type(key) == "number" and (timers.has_fractions or key % 1 ~= 0
                                      or math.abs(key) > 2 ^ 46) then
      return ids_of(timers, kind) -- the sandbox has a tostring of its own
    elseif type(key) == "number" then
      id = string.format("number%.0f", key)
    end
    ids[#ids + 1] = kind .. "\0" .. id
  end
  return ids
end

-- Returns the timers that are set, or those that have failed, by kind and key.
local function timers_of(reading, are_failed, kind_step, key_step)
  local timers, kinds = reading.library.timers, reading.map {}
  for _, id in ipairs(ids_of(timers, string_of(kind_step), key_step)) do
    local place = timers.places[id] or NEW
    local timer = timers.due[place] or timers.unstarted and timers.unstarted[id]
    if timer and (place:sub(1, 1) == FAILED) == are_failed then
      local kind, key = timer[1], timer[2] or NO_KEY
      if kind ~= CLAIM then
        kinds[kind] = kinds[kind] or {}
        kinds[kind][key] = describe_timer(reading, place, timer)
      end
    end
  end
  return kinds
end

-- ---- waiters ----------------------------------------------------------------

local TICKET_BYTES = 16

local function describe_waiter(library, ticket, command)
  local lines = library.lines
  local waiter = { command = command, ticket = ticket,
    since = time.text(assert(tonumber(ticket))) }
  if library.limits.accounts then -- the last library has kept 'waiting'
    local line = lines.grouped[ticket] or lines.tickets[ticket]
    local client = lines.waiting[line .. ticket]
    waiter.called = client == nil
    waiter.client = type(client) == "string" and client or nil
  else
    waiter.called = library.timers.places[CLAIM .. "\0string" .. ticket] ~= nil
  end
  return waiter
end

-- Returns the waiters of each topic, in order of arrival.
local function waiters_of(reading, topic_step)
  local wanted, prefixes, topics = string_of(topic_step), {}, reading.map {}
  if wanted then
    for verb in next, reading.verbs do
      prefixes[#prefixes + 1] = #verb .. " " .. #wanted .. " " .. verb .. wanted
    end
  else
    prefixes[1] = ""
  end
  for _, prefix in ipairs(prefixes) do
    for key, command in starting_with(reading.library.lines.commands, prefix) do
      local last = #key - TICKET_BYTES
      local topic = key:sub(last + 1 - tonumber(key:match "^%d+ (%d+)"), last)
      topics[topic] = topics[topic] or {}
      table.insert(topics[topic],
        describe_waiter(reading.library, key:sub(last + 1), command))
    end
  end
  for _, list in next, topics do
    table.sort(list, function(waiter, other)
      return waiter.ticket < other.ticket
    end)
  end
  return topics
end

-- ---- the whole field --------------------------------------------------------

local function topics_of(reading, topic_step)
  local all, wanted = reading.library.topics.counters, string_of(topic_step)
  local topics = reading.map {}
  for topic, own in ordered.pairs(wanted and { [wanted] = all[wanted] } or all)
  do
    topics[topic] = { kept = own.last - own.dropped,
      position = string.format("%.0f-%.0f", own.last, own.time) }
  end
  return topics
end

-- Each function takes a raft.state.Reading and the next two steps of the path.
local SECTIONS = {
  timers = function(reading, kind, key)
    return timers_of(reading, false, kind, key)
  end,
  failed_timers = function(reading, kind, key)
    return timers_of(reading, true, kind, key)
  end,
  waiters = waiters_of,
  topics = topics_of,
  tokens = function(reading)
    return next(reading.library.tokens) and reading.library.tokens
      or reading.map {}
  end,
  maps = function(reading)
    local maps = reading.library.maps
    return maps and next(maps) and maps or reading.map {}
  end,
}

--- Returns the readable form. What lies off the path may be missing, so that a
-- small part of a large state is cheap.
---@param reading raft.state.Reading
---@param steps raft.state.Step[] a path that begins with '_service', or none
---@return table
function service.readable(reading, steps)
  local made, wanted = {}, string_of(steps[2])
  for name, make in next, SECTIONS do
    if name == wanted or not steps[2] then
      made[name] = make(reading, steps[3], steps[4])
    end
  end
  return made
end

return service
