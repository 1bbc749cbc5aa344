-- SPDX-License-Identifier: MIT
--
-- settings.lua - finds the settings that an upgrade loses: options that the new
-- version lacks, fields of a service that keep their value although the new
-- init would have made them differently, fields that seem renamed, timers that
-- only the new init sets, and events beyond a lower limit.

local bare = require "raft.machine.bare"
local census = require "raft.upgrade.census"
local core = require "raft.core"
local emptied = require "raft.upgrade.emptied"
local encoded = require "raft.upgrade.encoded"
local files = require "raft.machine.files"
local printable = require "raft.support.printable"
local private = require "raft.machine.private"
local repeated = require "raft.upgrade.repeated"
local rocks = require "raft.machine.rocks"
local version = require "raft.upgrade.version"

local settings = {}

local PATHS_MAX = 3 -- a field that differs in more places is named as a whole

---@class raft.upgrade.Fields
---@field old table? the result of emptied.fields before a conversion
---@field new table? and after it
---@field entry table? of the conversion
---@field losses { text: string, count: integer }[]? see machine/links/shape.lua

local function is_record(value)
  if type(value) ~= "table" or value == core.null then
    return false
  end
  for key in pairs(value) do
    if type(key) ~= "string" then
      return false
    end
  end
  return true
end

local is_same = encoded.is_same

local function sorted_keys(one, other)
  local keys = {}
  for key in pairs(one) do
    keys[#keys + 1] = key
  end
  for key in pairs(other) do
    if one[key] == nil then
      keys[#keys + 1] = key
    end
  end
  table.sort(keys)
  return keys
end

--- Lists the options that only the old code has.
---@param old raft.machine.Code
---@param new raft.machine.Code
---@return string[] names
function settings.dropped(old, new)
  local names = {}
  if is_record(old.options) then
    local staying = is_record(new.options) and new.options or {}
    for _, name in ipairs(sorted_keys(old.options, {})) do
      if staying[name] == nil then
        names[#names + 1] = name
      end
    end
  end
  return names
end

-- ---- fields -----------------------------------------------------------------

-- Returns the encoded fields of a new instance, if the code is a service.
---@param code string
---@return table<string, string>?
local function first_fields(code)
  local decoded = version.decode(code)
  if not decoded.sandbox or not decoded.sources["raft.service"] then
    return nil
  end
  local fields = bare.read({}, { code = code }, emptied.fields)
  return fields and fields[private.FIELD] and fields
end

local function decode(bytes)
  return bytes and (select(2, core.decode(bytes)))
end

local function inside(value, key)
  if type(value) == "table" and value ~= core.null then
    return value[key]
  end
end

-- Converts a new instance of the old code, to see what the upgrade adds to it.
---@param codes { old: string, new: string }
---@return table<string, string>? fields
local function convert_first(codes)
  return (bare.read({}, { code = codes.old }, function(machine)
    return machine:prepare { code = codes.new, number = 2, index = 1,
      time = core.wall() } and machine:switch() and emptied.fields(machine)
  end))
end

-- Returns the records of a field in order, encoded, if it is a collection.
---@param bytes string?
---@return string?
local function records_of(bytes)
  local value, list = version.decode(bytes), {}
  if not private.is_collection(value) then
    return nil
  end
  for i, row in ipairs(sorted_keys(value.rows, {})) do
    list[i] = value.rows[row]
  end
  return version.encode(list)
end

-- Returns whether the two inits put different records into a collection, and a
-- conversion leaves those of the old one.
local function keeps_records(name, first, codes)
  local old = records_of(first.old[name])
  return old ~= records_of(first.new[name])
    and old == records_of(inside(convert_first(codes), name))
end

-- Adds the paths at which the two inits differ, and the state ignores that.
---@param paths string[]
---@param path string
---@param at table the values at that path: 'old' and 'new' from init, and if
--- 'has_state' is set, 'before' and 'after' from the conversion
local function add_paths(paths, path, at)
  if is_same(at.old, at.new) then
    return
  elseif is_record(at.old) and is_record(at.new) then
    for _, key in ipairs(sorted_keys(at.old, at.new)) do
      add_paths(paths, path .. "." .. key, { old = at.old[key],
        new = at.new[key], has_state = at.has_state,
        before = inside(at.before, key), after = inside(at.after, key) })
    end
  elseif not at.has_state
     or is_same(at.before, at.after) and not is_same(at.after, at.new) then
    paths[#paths + 1] = path
  end
end

---@param name string
---@param first { old: table, new: table } the fields that the two inits make
---@param codes { old: string, new: string }
---@param state raft.upgrade.Fields?
---@return string[] paths
local function paths_of(name, first, codes, state)
  local paths, records = {}, records_of(first.new[name])
  -- An upgrade applies the definition of a collection, but adds no records.
  if records and not keeps_records(name, first, codes) then
    return paths
  end
  local at = { old = decode(first.old[name]), new = decode(first.new[name]) }
  if state and state.old and state.new then
    at.has_state = true
    at.before, at.after = encoded.read(state.old[name]),
      encoded.read(state.new[name])
  elseif at.old == nil then
    return paths -- the upgrade adds this field
  end
  if records then
    for _, which in ipairs { "old", "new", "before", "after" } do
      at[which] = inside(at[which], "rows")
    end
  end
  add_paths(paths, name, at)
  if #paths > PATHS_MAX or records and paths[1] then
    return { name }
  end
  return paths
end

---@param first { old: table, new: table }
---@param codes { old: string, new: string }
---@param has_new_options boolean
---@param state raft.upgrade.Fields?
---@return string[] paths
local function kept_fields(first, codes, has_new_options, state)
  local kept = {}
  for _, name in ipairs(sorted_keys(first.old, first.new)) do
    -- With the same options, a field that init omits is one that nobody reads.
    if name ~= private.FIELD and first.old[name] ~= first.new[name]
       and (first.new[name] or has_new_options) then
      for _, path in ipairs(paths_of(name, first, codes, state)) do
        kept[#kept + 1] = path
      end
    end
  end
  return kept
end

-- Lists the fields whose data stays behind, if the new init makes other fields
-- in their place, which the conversion has not filled. After an undo, these are
-- still in the state.
---@param first { old: table, new: table }
---@param state { old: table, new: table }
---@return string[] names
local function left_fields(first, state)
  local left, has_unfilled, converted = {}, false, state.new
  for _, name in ipairs(sorted_keys(first.old, first.new)) do
    if not first.old[name] then
      has_unfilled = has_unfilled
        or converted[name] == (state.old[name] or first.new[name])
    elseif not first.new[name] and converted[name]
       and converted[name] ~= first.old[name] then
      left[#left + 1] = name
    end
  end
  return has_unfilled and left or {}
end

-- ---- timers -----------------------------------------------------------------

-- Lists the kinds of the timers that the new init sets, and that the converted
-- state lacks. A timer of both inits may simply have run.
---@param first { old: table, new: table }
---@param codes { old: string, new: string }
---@param converted table<string, string>?
---@return string[]? kinds nil: there are none
local function dropped_timers(first, codes, converted)
  local old, new = census.library_of(first.old), census.library_of(first.new)
  if not (old and new) or new.timers.count == 0 then
    return nil
  end
  local now = census.library_of(converted or convert_first(codes)) or old
  local kinds = census.added_timers(new, old, now)
  return next(kinds) and sorted_keys(kinds, {})
end

-- ---- going back -------------------------------------------------------------

-- Without the sandbox, the log lacks the code.
local function declared_version(code)
  local description = version.decode(code).sandbox
    and bare.read({ commands = true }, { code = code }, bare.describe)
  return description and description.version
end

---@return { from: number, to: number }?
local function lowered_version(codes)
  local from, to = declared_version(codes.old), declared_version(codes.new)
  if from and to and to < from then
    return { from = from, to = to }
  end
  return nil
end

-- ---- results ----------------------------------------------------------------

--- Adds what settings.warnings describes to the result of an upgrade or a dry
--- run. Empty lists are left out.
---@param result table
---@param given table the options of the upgrade
---@param codes { old: string, new: string }
---@param state raft.upgrade.Fields? nil: the state is not at hand
function settings.note(result, given, codes, state)
  local old, new = version.decode(codes.old), version.decode(codes.new)
  local file = new.installed and given.machine
    and files.find(given.machine, package.path)
  local doubles = file and rocks.doubles(new, file)
  if doubles and doubles[1] then
    result.module_doubles = doubles
  end
  local dropped = settings.dropped(old, new)
  if dropped[1] and given.machine_options ~= nil then
    result.dropped_options = dropped
  end
  result.dropped_events = state and census.dropped_events(state)
  result.lowered_version = lowered_version(codes)
  result.repeated_migration = state and repeated.find(state)
  local first = { old = first_fields(codes.old), new = first_fields(codes.new) }
  if not first.old or not first.new then
    return
  end
  result.dropped_timers = dropped_timers(first, codes, state and state.new)
  local kept = kept_fields(first, codes, not is_same(old.options, new.options),
    state)
  if kept[1] then
    result.kept_fields = kept
  end
  if state and state.old and state.new then
    local left = left_fields(first, { old = state.old, new = state.new })
    if left[1] then
      result.left_fields = left
    end
  end
end

--- Returns the warnings for what settings.note has added.
---@param result table
---@return string[]
function settings.warnings(result)
  local texts = {}
  if result.dropped_options then
    texts[1] = ("the new version lacks the options %s, since --machine-options"
      .. " replaces all; --set-options keeps the others"):format(
      table.concat(result.dropped_options, ", "))
  end
  if result.repeated_migration then
    texts[#texts + 1] = ("migrate changes data that version %.14g has already"
      .. " converted: going back has not converted it back. Leave that step"
      .. " out of migrate, or only fill absent fields of records. Only a dry"
      .. " run sees whether a task does so"):format(result.repeated_migration)
  end
  if result.dropped_events then
    texts[#texts + 1] = census.dropped_text(result.dropped_events)
  end
  if result.dropped_timers then
    texts[#texts + 1] = ("only the new init sets these timers, so they do not"
      .. " run after an upgrade: %s. Set them in migrate too, after"
      .. " self:restore(image), or use service.every"):format(
      printable.line(table.concat(result.dropped_timers, ", ")))
  end
  if result.kept_fields then
    texts[#texts + 1] = ("the new init would make these fields differently, but"
      .. " an upgrade keeps their values: %s. Set them in migrate, or read"
      .. " options with service.option"):format(
      table.concat(result.kept_fields, ", "))
  end
  if result.left_fields then
    texts[#texts + 1] = ("these fields keep their data, but the new init makes"
      .. " others in their place: %s. If you have renamed them, move the data"
      .. " in migrate"):format(table.concat(result.left_fields, ", "))
  end
  return texts
end

--- Returns the findings that fail nothing.
---@param result table
---@return string[]
function settings.remarks(result)
  local texts, lowered = {}, result.lowered_version
  for i, text in ipairs(result.module_doubles or {}) do
    texts[i] = text
  end
  if lowered then
    texts[#texts + 1] = ("version goes down from %.14g to %.14g. The data stays"
      .. " converted, unless this file's migrate converts it back. A later"
      .. " migrate gets the lower from.version, and may convert it again")
      :format(lowered.from, lowered.to)
  end
  if result.unexamined then
    texts[#texts + 1] = "the state was not checked for lost data, as a dry run"
      .. " does: " .. result.unexamined
  end
  return texts
end

return settings
