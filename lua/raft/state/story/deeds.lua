-- SPDX-License-Identifier: MIT
--
-- deeds.lua - what the entries of a service have done that a comparison of two
-- states does not show. Like look.lua, this runs in the machine's Lua state.

local ordered = require "raft.ordered"
local private = require "raft.machine.private"

local deeds = {}

local EVENTS_MAX = 20
local NUMBER_BYTES = 16 -- with which the key of an event begins

---@class raft.story.Deeds
---@field is_service boolean
---@field fired { kind: string, key: any }[] the timers of the last entry
---@field events { topic: string, value: any }[] the first ones

---@param instance table the machine
---@param since integer? asks for the events from this entry on
---@return raft.story.Deeds
function deeds.of(instance, since)
  local own, events = private.of(instance), {}
  for key, event in ordered.pairs(own and since and own.topics.events or {}) do
    if event[2] >= since and #events < EVENTS_MAX then
      table.insert(events,
        { topic = string.sub(key, NUMBER_BYTES + 1), value = event[4] })
    end
  end
  return { is_service = own ~= nil, events = events,
    fired = private.fired(own and instance["service.library"]) }
end

return deeds
