-- SPDX-License-Identifier: MIT
--
-- deeds.lua - what the entries of a service have done that a comparison of two
-- states does not show. Like look.lua, this runs in the machine's Lua state.

local ordered = require "raft.ordered"
local private = require "raft.machine.private"

local deeds = {}

local EVENTS_MAX = 20
local NUMBER_BYTES = 16 -- with which the key of an event begins
-- The fields of the built-in services, by the file of their init.
local BUILT_IN = { ["raft/services/queue.lua"] = { "jobs", "free_jobs" },
  ["raft/services/lock.lua"] = { "locks" },
  ["raft/services/rate.lua"] = { "permits" },
  ["raft/services/store.lua"] = { "items" } }

---@class raft.story.Deeds
---@field is_service boolean
---@field fired { kind: string, key: any }[] the timers of the last entry
---@field events { topic: string, value: any }[] the first ones
---@field built_in string[]? the fields that are not the user's own

local function built_in_fields(instance)
  local names = {}
  for _, part in ipairs(instance._parts or {}) do
    local file = type(part.init) == "function"
      and debug.getinfo(part.init, "S").short_src
    for _, name in ipairs(BUILT_IN[file] or {}) do
      names[#names + 1] = name
    end
  end
  names[#names + 1] = private.FIELD
  return names
end

---@param instance table the machine
---@param since integer? asks for the events from this entry on
---@return raft.story.Deeds
function deeds.of(instance, since)
  local library, events = private.of(instance), {}
  local mirrors = library and library.mirrors or {}
  for key, event in ordered.pairs(
    library and since and library.topics.events or {}) do
    local topic = string.sub(key, NUMBER_BYTES + 1)
    -- The events of a mirror only repeat which records have changed.
    if event[2] >= since and #events < EVENTS_MAX and not mirrors[topic] then
      table.insert(events, { topic = topic, value = event[4] })
    end
  end
  return { is_service = library ~= nil, events = events,
    built_in = library and built_in_fields(instance),
    fired = private.fired(library and instance["service.library"]) }
end

return deeds
