-- SPDX-License-Identifier: MIT
--
-- scenes.lua - plays entries on a machine, and describes each that matters as a
-- row of a story. It never reads the state, so a long run stays cheap.

local bare = require "raft.machine.bare"
local core = require "raft.core"
local refusal = require "raft.internal.support.refusal"
local version = require "raft.internal.member.upgrade.version"
local words = require "raft.internal.member.state.story.words"

local scenes = {}

local NAMED_MAX = 3 -- timers in one row
local CLAIM = "line.claim" -- the kind of the wait queues' own timers

--- The entries from 'first' to 'last' make one row.
---@class raft.story.Scene
---@field row raft.story.Row
---@field first integer
---@field last integer
---@field faults_before integer
---@field has_fired table<string, true> by the name of a timer
---@field is_halted boolean? the machine has no state afterwards

local function decoded(entry)
  return (select(2, core.decode(entry.bytes)))
end

--- Performs one entry.
---@param machine raft.core.Machine
---@param entry raft.story.Entry
---@return string? status nil: the machine has halted
---@return any value the answer, or the error
---@return string? topic for which a query waits
function scenes.perform(machine, entry)
  if entry.kind == "query" then
    return machine:query(decoded(entry),
      { index = entry.index, time = entry.time, client = entry.client })
  elseif entry.kind == "upgrade" then
    local ok, message = machine:prepare { code = entry.bytes,
      index = entry.index, number = entry.number, time = entry.time,
      random = entry.random }
    if machine:broken() then -- the second pass must show the broken state
      entry.is_trial = false
    end
    if ok and entry.is_trial then
      machine:discard()
      return "failed", "it did not take effect"
    elseif ok then
      local has_switched, why = machine:switch()
      return has_switched and "ok" or "failed", why
    end
    return "failed", message
  end
  local results, message = machine:apply { { index = entry.index,
    time = entry.time, random = entry.random, client = entry.client,
    bytes = entry.bytes, elapsed = entry.elapsed, full = entry.full } }
  if not results then
    return nil, message
  end
  return results[1].status, results[1].value
end

--- Asks deeds.lua.
---@param machine raft.core.Machine
---@param since integer?
---@return raft.story.Deeds
function scenes.deeds(machine, since)
  local bytes = machine:look(version.encode { deeds = { since = since } })
  return bytes and version.decode(bytes) or { fired = {}, events = {} }
end

local function describe_timers(scene, fired)
  local names = {}
  for _, timer in ipairs(fired) do
    if timer.kind ~= CLAIM then
      names[#names + 1] = words.timer(timer.kind, timer.key)
      scene.has_fired[names[#names]] = true
    end
  end
  if scene.row.kind == "tick" and names[1] then
    local more = #names - NAMED_MAX
    scene.row.kind = "timer"
    scene.row.call = table.concat(names, ", ", 1, math.min(#names, NAMED_MAX))
      .. (more > 0 and (" and %d more"):format(more) or "")
  end
end

-- A client that is willing to wait sends its command inside "line.try".
local function describe_call(row, call, is_ok, answer)
  if row.kind == "command" and type(call) == "table" and call[1] == "line.try"
  then
    call = call[2]
    if is_ok and type(answer) == "table" then
      row.waits, answer = answer.ticket and true, answer.result
    end
  end
  row.call = words.call(call)
  if is_ok and not row.waits then
    row.answer = words.value(answer)
  end
end

---@return raft.story.Scene
local function play(machine, entry, at)
  local status, value, topic = scenes.perform(machine, entry)
  local row = { kind = entry.kind, index = entry.index, time_us = entry.time,
    caller = entry.client and words.word(entry.client), count = 1,
    waits = status == "ok" and topic and true or nil }
  local scene = { row = row, first = at, last = at, has_fired = {},
    faults_before = entry.faults_before or 0, is_halted = not status }
  if entry.kind == "upgrade" then
    row.call = entry.title or ("to version %.0f"):format(entry.number)
  elseif entry.kind ~= "tick" then
    describe_call(row, decoded(entry), status == "ok", value)
  end
  if entry.kind == "tick" or entry.kind == "command" then
    describe_timers(scene, scenes.deeds(machine).fired)
  end
  if status ~= "ok" then
    local message, code = refusal.of_service(value, status)
    row.error, row.code = words.message(message or bare.reason(value)), code
  end
  return scene
end

local SAME = { "kind", "call", "caller", "answer", "waits", "error" }

local function is_repetition(scene, earlier)
  for _, name in ipairs(SAME) do
    if scene.row[name] ~= earlier.row[name] then
      return false
    end
  end
  return scene.faults_before == earlier.faults_before
end

-- The last scene stands alone, since it may be the guilty one.
local function append(list, scene)
  local one, other = list[#list - 1], list[#list]
  if one and is_repetition(other, one) then
    one.last, one.row.count = other.last, one.row.count + 1
    for name in next, other.has_fired do -- a row names only the first ones
      one.has_fired[name] = true
    end
    one.row.span_us = other.row.time_us - one.row.time_us
    list[#list] = nil
  end
  list[#list + 1] = scene
end

local function note_of(machine, key)
  for _, note in ipairs(key and machine:notes() or {}) do
    if note.key == key then
      return note
    end
  end
end

--- Plays entries until they end or the failure shows.
---@param machine raft.core.Machine
---@param run raft.story.Run
---@return raft.story.Scene[]
---@return boolean has_failed the failure has shown
---@return table? note that of run.note_key
function scenes.of(machine, run)
  local list = {}
  for at, entry in ipairs(run.entries) do
    local scene = play(machine, entry, at)
    local note = note_of(machine, run.note_key)
    local has_failed = scene.is_halted or note ~= nil
      or entry.index == run.last_index
    if has_failed or scene.row.kind ~= "tick" or scene.row.error then
      append(list, scene)
    end
    if has_failed then
      return list, true, note
    end
  end
  return list, false
end

return scenes
