-- SPDX-License-Identifier: MIT
--
-- pause_causes.lua - finds the work in a conversion that grows with the state,
-- and so causes the pause of an upgrade. The causes follow from sizes, so every
-- host finds the same. Only the time tells of a migrate that reads much.

local census = require "raft.internal.member.upgrade.checks.census"
local encoded = require "raft.internal.member.upgrade.checks.encoded"
local ordered = require "raft.ordered"
local printable = require "raft.internal.support.printable"
local private = require "raft.machine.private"

local pause_causes = {}

-- Less than each of these takes a few milliseconds.
local LEAST_BYTES = encoded.LARGE_BYTES
local LEAST_VALUES = 20000
local LONG_US = 1000 * 1000 -- no mere delay of a busy host

local TEXTS = {
  plain = "the field $field has $count values in plain tables. Only compact"
    .. " maps and records pass to the new version without a copy",
  unpacked = "migrate gets the compact maps as plain tables. Add require"
    .. ' "raft.compact_migrate" at the top of the file',
  migrate = "migrate writes to the field $field",
  reads = "migrate reads much data, or the service counts its bytes anew",
  key = "the $count records of $field get a new key",
  index = "the index $index is built for the $count records of $field",
  dropped_index = "the index $index is removed from the $count records of"
    .. " $field",
  default = "the schema fills in a new default in the $count records of $field",
  schema = "the schema has become narrower, so the $count records of $field are"
    .. " checked",
  close_first = "with --close-first, members write a snapshot first",
  no_fork = "the trial of the new code cannot run in a forked process",
}

---@class raft.upgrade.Cause
---@field kind string see docs/reference/upgrades.md#how-long-an-upgrade-takes
---@field field string? the machine's field that has the data
---@field index string? the name of an index
---@field count integer? how many records, or values in plain tables

---@class raft.upgrade.Conversion
---@field fields raft.upgrade.Fields
---@field map_bytes integer of the compact maps of the old state
---@field close_first boolean?
---@field has_forked boolean for the trial
---@field pause_us integer?

-- A task builds a computed index, and an upgrade drops it as a whole.
---@param collection raft.records.Store
---@return table<string, string> signatures of the other indexes
local function plain_indexes(collection)
  local signatures = {}
  for name, index in encoded.pairs(collection.indexes) do
    if not index.inputs then
      signatures[name] = index.signature
    end
  end
  return signatures
end

---@param add fun(kind: string, index: string?)
---@param old raft.records.Store
---@param new raft.records.Store
local function add_indexes(add, old, new)
  local before, after = plain_indexes(old), plain_indexes(new)
  for name, signature in ordered.pairs(after) do
    if before[name] ~= signature then
      add("index", name)
    end
  end
  for name in ordered.pairs(before) do
    if not after[name] then
      add("dropped_index", name)
    end
  end
end

-- Adds what has changed a large field.
---@param list raft.upgrade.Cause[]
---@param name string
---@param fields { old: table, new: table }
---@param checked string? why the library has checked its records
---@param has_migrate boolean
local function add_field(list, name, fields, checked, has_migrate)
  local is_written = fields.old[name] ~= fields.new[name]
  local new = (is_written or checked) and census.collection_of(fields.new[name])
  local function add(kind, index)
    list[#list + 1] = { kind = kind, field = name, index = index,
      count = new and encoded.count(new.rows) or nil }
  end
  local old = is_written and new and census.collection_of(fields.old[name])
  if old and new and old.key.signature ~= new.key.signature then
    add "key"
    is_written = false
  elseif old and new then
    add_indexes(add, old, new)
    is_written = checked ~= "default" and has_migrate
      and not encoded.is_same(old.rows, new.rows)
  end
  if checked == "migrate" or is_written and has_migrate then
    add "migrate"
  elseif checked then
    add(checked)
  end
end

--- Lists the causes of the pause.
---@param machine raft.core.Machine has just converted its state
---@param conversion raft.upgrade.Conversion
---@return raft.upgrade.Cause[]
function pause_causes.find(machine, conversion)
  local status, fields, list = machine:status(), conversion.fields, {}
  local costs = machine:costs() or { plain = {} }
  if status.has_migrate and not status.keeps_maps
     and conversion.map_bytes >= LEAST_BYTES then
    list[1] = { kind = "unpacked" }
  end
  for _, name in ipairs(ordered.keys(fields.old and fields.new or {})) do
    if (costs.plain[name] or 0) >= LEAST_VALUES then
      list[#list + 1] = { kind = "plain", field = name,
        count = costs.plain[name] }
    end
    if name ~= private.FIELD and #fields.new[name] >= LEAST_BYTES then
      add_field(list, name, { old = fields.old, new = fields.new },
        costs.checked and costs.checked[name], status.has_migrate)
    end
  end
  if not list[1] and status.has_migrate and conversion.pause_us >= LONG_US then
    list[1] = { kind = "reads" }
  end
  if conversion.close_first then
    list[#list + 1] = { kind = "close_first" }
  end
  if list[1] and status.has_migrate and not conversion.has_forked then
    list[#list + 1] = { kind = "no_fork" }
  end
  return list
end

--- Describes the result of causes.find, in whole lines.
---@param list raft.upgrade.Cause[]
---@return string
function pause_causes.text(list)
  local lines = {}
  for i, cause in ipairs(list) do
    lines[i] = ("  cause of the pause: %s\n"):format(
      printable.line((TEXTS[cause.kind]:gsub("%$(%a+)", cause))))
  end
  return table.concat(lines)
end

return pause_causes
