-- SPDX-License-Identifier: MIT
--
-- readers.lua - the selections that tasks have in a computed index at the time
-- of an upgrade. A task must stop if a new function moves one of its records.

local Selection = require "raft.records.selection"
local null = require("raft").null
local sources = require "raft.records.sources"
local timers = require "raft.service.timers"
local units = require "raft.service.units"
local values = require "raft.service.values"

local readers = {}

-- They bound the work of a move, and the pause of an upgrade.
local READERS_MAX, EXAMINED_MAX = 100, 10000
local NO_NOTE = {}

---@class raft.records.Reader
---@field kind string of its task
---@field key string|number|false
---@field serial integer of its source
---@field later integer how many sources of the task follow that source
---@field prefixes string[]
---@field low string low <= position < high, whatever the task's cursor
---@field high string
---@field is_reverse boolean

local function ends_of(collection, source)
  local selection, bounds = values.with(source.fields, "store", collection), {}
  selection.index = collection.indexes[source.index]
  for name, value in pairs(source.options) do
    -- Only a schema knows whether "5s" is a number, and migrate has none.
    local is_unclear = type(value) == "string"
      and units.read(value, units.DURATIONS)
    if name ~= "cursor" and value ~= null and not is_unclear then
      bounds[name] = value
    end
  end
  return Selection._ends(selection, bounds)
end

--- Returns the readers of an index, or nil if there are too many timers.
---@param service raft.Service
---@param collection raft.records.Store
---@param name string of the index
---@param before integer tasks that have started since then are left out
---@return raft.records.Reader[]?
function readers.find(service, collection, name, before)
  local list, examined = {}, 0
  for _, next_timer in ipairs { timers.next_queued, timers.next_failed } do
    for _, timer in next_timer, service._service.timers do
      for at, source in ipairs(timer.task and timer.task.sources or {}) do
        if (source.serial or 0) < before
           and sources.may_read(service, source, collection, name) then
          local low, high = ends_of(collection, source)
          list[#list + 1] = { kind = timer[1], key = timer[2],
            serial = source.serial or 0, later = #timer.task.sources - at,
            prefixes = source.fields.prefixes, low = low, high = high,
            is_reverse = source.options.reverse == true }
        end
      end
      examined = examined + 1
      if #list > READERS_MAX or examined > EXAMINED_MAX then
        return nil
      end
    end
  end
  return list
end

-- Returns nothing if the task has left the source, or has been replaced.
local function source_of(all, reader)
  local timer = timers.get(all, reader.kind, reader.key)
  local task = timer and timer.task
  local source = task and task.sources[#task.sources - reader.later]
  if source and (source.serial or 0) == reader.serial then
    return source, timer
  end
end

--- Returns the position of the last reader that still has its task, or 0.
---@param all raft.service.Timers
---@param list raft.records.Reader[]
---@return integer
function readers.last_alive(all, list)
  local at = #list
  while at > 0 and not source_of(all, list[at]) do
    at = at - 1
  end
  return at
end

-- Returns where a task meets a record that has this note, or nil.
local function position_of(reader, row, note)
  local places, first = {}, nil
  for at = 3, #note do
    local position = note[1] .. note[at] .. note[2] .. row
    places[position] = true
    if position >= reader.low and position < reader.high
       and (not first or (position > first) == reader.is_reverse) then
      first = position
    end
  end
  for _, prefix in ipairs(reader.prefixes) do
    if not (first and places[prefix .. first:sub(#reader.prefixes[1] + 1)]) then
      return nil
    end
  end
  return first
end

--- Returns whether a record enters a selection, leaves it, or moves within it.
---@param reader raft.records.Reader
---@param row string
---@param move raft.records.Change
---@param places string all that the move removes or adds, joined
---@return boolean
function readers.is_affected(reader, row, move, places)
  for _, prefix in ipairs(reader.prefixes) do
    if places:find(prefix, 1, true) then -- spares most readers the comparison
      return position_of(reader, row, move.old_note or NO_NOTE)
        ~= position_of(reader, row, move.note or NO_NOTE)
    end
  end
  return false
end

--- Makes a task fail for good when it next uses the reader's source.
---@param all raft.service.Timers
---@param reader raft.records.Reader
function readers.stop(all, reader)
  local source, timer = source_of(all, reader)
  if source then
    source.serial = sources.MOVED
    timers.save(all, timer)
  end
end

return readers
