-- SPDX-License-Identifier: MIT
--
-- repeated.lua - finds a migration that converts data a second time, after a
-- lower version (service/downgrade.lua). To fill absent fields of existing
-- records is harmless: the lower version has written those records.

local background = require "raft.upgrade.background"
local census = require "raft.upgrade.census"
local encoded = require "raft.upgrade.encoded"
local private = require "raft.machine.private"

local repeated = {}

-- A longer list is a change, and no filled field.
local function is_kept(old, new)
  if encoded.is_same(old, new) then
    return true
  elseif type(old) ~= "table" or type(new) ~= "table"
     or new[1] ~= nil and encoded.count(old) ~= encoded.count(new) then
    return false
  end
  for key, value in encoded.pairs(old) do
    if not is_kept(value, new[key]) then
      return false
    end
  end
  return true
end

local function keeps_records(old_bytes, new_bytes)
  local old = census.collection_of(old_bytes)
  local new = census.collection_of(new_bytes)
  return old and new and encoded.count(old.rows) == encoded.count(new.rows)
    and is_kept(old.rows, new.rows)
end

-- Returns whether a service's data differs only by filled fields of records.
local function only_fills(old, new)
  local before, own = census.library_of(old), census.library_of(new)
  if not (new and before and own) then
    return false
  end
  for name, bytes in pairs(old) do
    if name ~= private.FIELD and bytes ~= new[name]
       and not keeps_records(bytes, new[name]) then
      return false
    end
  end
  for name in pairs(new) do
    if not (old[name] or own.fields[name]) then -- init has not made it
      return false
    end
  end
  for name, map in encoded.pairs(before.maps or {}) do
    if not encoded.is_same(map, own.maps[name]) then
      return false
    end
  end
  return true
end

--- Returns whether tasks have only filled fields. An event or a timer of theirs
--- would take effect a second time.
---@param old table<string, string> a result of emptied.fields
---@param converted raft.service.State? from before the tasks ran
---@param now table<string, string>?
---@return boolean
function repeated.is_harmless(old, converted, now)
  local own = census.library_of(now)
  if not (converted and own) then
    return false
  end
  for topic, counter in encoded.pairs(own.topics.counters) do
    if not topic:find "%.mirror$"
       and not encoded.is_same(counter, converted.topics.counters[topic]) then
      return false
    end
  end
  return not next(census.added_timers(own, converted)) and only_fills(old, now)
end

local function has_new_task(old, new)
  for place, timer in encoded.pairs(new.timers.due) do
    if timer.task and timer[1] ~= background.REBUILD
       and not old.timers.due[place] then
      return true
    end
  end
  return false
end

--- A task counts as a change, until a dry run has seen what it does.
---@param state raft.upgrade.Fields
---@return number? version whose data migrate has changed
function repeated.find(state)
  local old, new = census.library_of(state.old), census.library_of(state.new)
  if old and new
     and (new.repeated_migrations or 0) > (old.repeated_migrations or 0)
     and (has_new_task(old, new) or not only_fills(state.old, state.new)) then
    return old.highest_version
  end
  return nil
end

return repeated
