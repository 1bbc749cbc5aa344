-- SPDX-License-Identifier: MIT
--
-- effects.lua - says how two states of a service differ. Both have the readable
-- form of look.lua.

local core = require "raft.core"
local large = require "raft.internal.member.state.large"
local ordered = require "raft.ordered"
local private = require "raft.machine.private"
local service = require "raft.internal.member.state.service"
local shown = require "raft.internal.member.state.shown"
local words = require "raft.internal.member.state.story.words"

local effects = {}

local SHOWN_MAX = 8 -- of each kind of effect, in one row
local NONE = {}

local function add(list, format, ...)
  if #list < SHOWN_MAX then
    list[#list + 1] = format:format(...)
  else
    list[SHOWN_MAX + 1] = "and more"
  end
end

-- Iterates over the keys whose values differ, with both values.
local function differing(old, new)
  old, new = old or NONE, new or NONE
  local differs = {}
  for key, value in next, old do
    if not shown.is_same(value, new[key]) then
      differs[key] = true
    end
  end
  for key in next, new do
    if old[key] == nil then
      differs[key] = true
    end
  end
  local keys, at = ordered.keys(differs), 0
  return function()
    at = at + 1
    if keys[at] ~= nil then
      return keys[at], old[keys[at]], new[keys[at]]
    end
  end
end

local function is_table(value)
  return type(value) == "table" and value ~= core.null
end

local function add_fields(list, place, before, after, is_shown)
  for key, old, new in differing(before, after) do
    local inner = words.path(place, key, is_shown)
    if list[SHOWN_MAX + 1] then
      return
    elseif is_table(old) and is_table(new) then
      add_fields(list, inner, old, new, is_shown)
    elseif old == nil then
      add(list, "%s = %s", inner, words.value(new))
    else
      add(list, "%s: %s -> %s", inner, words.value(old),
        new == nil and "nil" or words.value(new))
    end
  end
end

-- The list is cut, so the user's own fields come first.
local function add_state(list, change, built_in, is_shown)
  local old, new = {}, {}
  for _, name in ipairs(built_in) do
    old[name], new[name] = change.before[name], change.after[name]
    change.before[name], change.after[name] = nil, nil
  end
  add_fields(list, "", change.before, change.after, is_shown)
  add_fields(list, "", old, new, is_shown)
end

-- A timer with a duration gets its due time at the next tick, and a task
-- advances with each batch. Neither is worth telling.
local function add_timers(list, before, after, has_fired, is_shown)
  for kind, olds, news in differing(before, after) do
    for key, old, new in differing(olds, news) do
      local name = words.timer(kind, key ~= service.NO_KEY and key, is_shown)
      local noun = (new or old).done and "task" or "timer"
      if not new and not has_fired[name] then
        add(list, "cancels the %s %s", noun, name)
      elseif not new and noun == "task" then
        add(list, "ends the task %s", name)
      elseif new and noun == "task" and not old then
        add(list, "starts the task %s", name)
      elseif new and noun == "timer"
         and not (old and old.after and not new.clock) then
        add(list, "sets the timer %s", name)
      end
    end
  end
end

local function add_leases(list, before, after)
  for id, old, new in differing(before, after) do
    local verb = "renews"
    if not old then
      verb = "grants"
    elseif not new then
      verb = "ends"
    end
    add(list, "%s the lease %s", verb, words.value(id))
  end
end

local function by_ticket(topics)
  local waiters = {}
  for _, queue in next, topics or NONE do
    for _, waiter in ipairs(queue) do
      waiters[waiter.ticket] = waiter
    end
  end
  return waiters
end

-- A state that cannot be encoded comes in the shown form, which renames some
-- keys. The other state then needs that form too.
local function decoded(answer, is_shown)
  local _, state = assert(core.decode(answer.bytes))
  if is_shown and not answer.is_shown then
    return (shown.of(core, state, {}))
  end
  return state
end

-- Removes the library's part from a state, and returns it.
local function take_own(state)
  local own = state[private.FIELD] or NONE
  state[private.FIELD] = { maps = own.maps, tokens = own.tokens }
  if own.maps and own.maps[private.LEASES] then
    own.leases = own.maps[private.LEASES]
    own.maps[private.LEASES], own.tokens.leases = nil, nil
  end
  return own
end

--- Lists what some entries have done.
---@param before raft.state.Answer
---@param after raft.state.Answer the next look at the same machine
---@param deeds { events: table[], built_in: string[]? } see deeds.lua
---@param has_fired table<string, true> the timers that they have run
---@return string[]
function effects.of(before, after, deeds, has_fired)
  local is_shown = before.is_shown or after.is_shown
  local change = { before = decoded(before, is_shown),
    after = decoded(after, is_shown) }
  local fields, timers, published, waiters = {}, {}, {}, {}
  large.fill(core, change, before.large, after.large)
  if not (is_table(change.before) and is_table(change.after)) then
    return {}
  end
  local old, new = take_own(change.before), take_own(change.after)
  add_state(fields, change, deeds.built_in or NONE, is_shown)
  add_leases(fields, old.leases, new.leases)
  for _, map in ipairs(after.large or NONE) do
    if not map.differences then
      add(fields, "(%s is too large to compare)", words.message(map.name))
    end
  end
  add_timers(timers, old.timers, new.timers, has_fired, is_shown)
  for _, event in ipairs(deeds.events) do
    add(published, "publishes %s to %s", words.value(event.value),
      words.word(event.topic))
  end
  for _, was, is in differing(by_ticket(old.waiters), by_ticket(new.waiters)) do
    if was and is and is.called then
      add(waiters, "wakes the waiting %s", words.call(is.command))
    end
  end
  local all = {}
  for _, list in ipairs { fields, timers, published, waiters } do
    for _, text in ipairs(list) do
      all[#all + 1] = text
    end
  end
  return all
end

return effects
