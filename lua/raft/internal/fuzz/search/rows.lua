-- SPDX-License-Identifier: MIT
--
-- rows.lua - reads a machine's state as if it were a database.
--
-- Each item of a list, a map or a collection is a row, and so is the state
-- itself. The values at one path, such as shards.*.owner, form a column.
--
-- A state has no schema, so two things are guessed. A key is either a field,
-- such as 'owner', or the key of an item. A string value is either a word, such
-- as the status "held", or a name, whose spelling does not matter. Fields and
-- words are the machine's constants, and other strings that are spelled like
-- them, with only letters and underscores. guide.lua excludes those that a
-- client has chosen.
--
-- A row's facts are hashes of its booleans, its words, the signs of its numbers
-- and the sizes of its tables, up to 3. Its shape is their sum, so that the
-- order of 'next' cannot matter.
--
-- A thousand similar rows that init has made would take long to read after each
-- step. So each round sees a few of them, in turn, and all that have changed.

local core = require "raft.core"
local private = require "raft.machine.private"
local tables = require "raft.internal.support.tables"

---@class raft.fuzz.Column
---@field name string of the field; for keys and items, that of their table
---@field hash integer of the path
---@field inner table<string, raft.fuzz.Column> the longer paths
---@field kind raft.fuzz.Column? the path of its rows, once it has had a value
---@field type "string"|"number"|nil of its first value
---@field is_key boolean
---@field rises integer? positive for a counter; see facts.lua
---@field sides table<raft.fuzz.Column, integer>? where it lies beside others

---@class raft.fuzz.Row
---@field parent raft.fuzz.Row?
---@field kind raft.fuzz.Column
---@field cells table<raft.fuzz.Column, string|number>
---@field facts table<integer, true>
---@field shape integer
---@field fine_shape integer? see facts.refine
---@field words integer the sum of the hashes of its words
---@field same_key raft.fuzz.Row? the next row with its key
---@field id integer a hash of the keys that lead to it

---@class raft.fuzz.View
---@field rows table<raft.fuzz.Column, raft.fuzz.Row[]> by their kind
---@field by_id table<integer, raft.fuzz.Row>
---@field has table<raft.fuzz.Column, true> those with a value
---@field counts table<integer, integer> of shapes
---@field size integer how many cells it has
---@field is_first boolean
---@field may_widen boolean unknown keys may be fields
---@field peaks table<raft.fuzz.Column, number> its greatest number
---@field by_key table<any, raft.fuzz.Row> the first of the rows with that key
---@field timer table<string, any>? the key of the next timer, by its kind
---@field leases table<string, table>? the living, by id

--- The rows of a large table of the first state whose shape is common.
---@class raft.fuzz.Preset
---@field items table by key
---@field turns table<any, integer> by key, in which round the row is read
---@field period integer of those rounds

---@class raft.fuzz.Rows
---@field root raft.fuzz.Column
---@field columns raft.fuzz.Column[] all that have had a value, by their hash
---@field is_field table<any, boolean> by key
---@field is_word table<string, boolean> a constant such as "open", and no name
---@field hashes table<any, integer>
---@field view raft.fuzz.View the latest state
---@field presets table<integer, raft.fuzz.Preset> by a hash of the place
---@field round integer its owner counts them
local Rows = {}
Rows.__index = Rows

local DEPTH_MAX = 8
local COLUMNS_MAX = 300 -- so many suggest that random names pass for fields
local WORD_BYTES, CACHED_BYTES = 32, 128
local PRIME = 67108859 -- products stay below 2^53
local MANY = 3 -- items; more make no other shape
local PRESET_ROWS, PRESET_SHOWN = 64, 4 -- of a table; of each shape, and others
local TRUE, OTHER, NAME, ZERO, POSITIVE, NEGATIVE = 11, 12, 13, 14, 15, 16

--- Combines two hashes, or other small integers.
---@param a integer
---@param b integer
---@return integer
function Rows.mix(a, b)
  local sum = (a * 1000003 + b) % PRIME
  return sum * sum % PRIME
end
local mix = Rows.mix

local function hash_of(key)
  local text = type(key) == "number" and ("%.17g"):format(key) or tostring(key)
  local hash = #text
  for at = math.max(1, #text - WORD_BYTES), #text do
    hash = hash * 257 % PRIME + text:byte(at)
  end
  return hash
end

local function has_only_letters(key)
  return type(key) == "string" and #key <= WORD_BYTES
    and key:find "^[%a_]+$" ~= nil
end

local function memoized(compute)
  return setmetatable({}, { __index = function(known, key)
    local value = compute(key)
    if type(key) ~= "string" or #key <= CACHED_BYTES then
      known[key] = value
    end
    return value
  end })
end

---@param constants raft.machine.Constants
---@return raft.fuzz.Rows
function Rows.new(constants)
  local function is_field(key)
    return constants.fields[key] or has_only_letters(key)
  end
  local function is_word(text)
    return constants.strings[text] or #text > 1 and has_only_letters(text)
  end
  return setmetatable({ root = { name = "", hash = 1, inner = {} },
    columns = {}, is_field = memoized(is_field), is_word = memoized(is_word),
    hashes = memoized(hash_of), presets = {}, round = 0 }, Rows)
end

-- The key "*" stands for the items of a table, and "#" for their keys.
local function add_path(self, path, key)
  local is_items = key == "*" or key == "#"
  path.inner[key] = { name = is_items and path.name or key, inner = {},
    hash = mix(path.hash, self.hashes[key]), is_key = key == "#" }
  return path.inner[key]
end

local function add_fact(row, fact)
  row.facts[fact], row.shape = true, row.shape + fact
end

local function add_cell(self, row, path, value, kind)
  local view, class = self.view, NAME
  if not path.kind then
    path.kind, path.type = row.kind, kind
    table.insert(self.columns, path)
  end
  if kind == "number" then
    class = value > 0 and POSITIVE or value == 0 and ZERO or NEGATIVE
    if value > (view.peaks[path] or 0) then
      view.peaks[path] = value
    end
  elseif self.is_word[value] then
    class = self.hashes[value]
    row.words = row.words + class
  end
  row.cells[path], view.has[path], view.size = value, true, view.size + 1
  add_fact(row, path.hash * class % PRIME)
end

local function is_before(a, b)
  if type(a) ~= type(b) then
    return type(a) < type(b)
  end
  return a < b
end

local function add_row(view, parent, kind, id)
  local row = { parent = parent, kind = kind, cells = {}, facts = {}, shape = 0,
    words = 0, id = id }
  local list = view.rows[kind] or {}
  view.rows[kind], list[#list + 1], view.by_id[id] = list, row, row
  return row
end

---@param preset raft.fuzz.Preset
local function is_hidden(self, preset, key, item)
  local turn = preset.turns[key]
  return turn and turn ~= self.round % preset.period
    and tables.equal(item, preset.items[key])
end

local function walk(self, row, path, value, depth)
  local kind, view = type(value), self.view
  if kind == "number" or kind == "string" then
    return add_cell(self, row, path, value, kind)
  elseif kind ~= "table" or depth > DEPTH_MAX then
    return add_fact(row, mix(path.hash, value == true and TRUE or OTHER))
  end
  local is_records, keys = private.is_collection(value), nil
  if is_records then
    value = value.rows
  end
  local preset = self.presets[row.id + path.hash]
  for key, item in next, value do
    if self.is_field[key] and (view.may_widen or path.inner[key]) then
      walk(self, row, path.inner[key] or add_path(self, path, key), item,
        depth + 1)
    elseif (type(key) == "string" or type(key) == "number")
       and not (preset and is_hidden(self, preset, key, item)) then
      keys = keys or {}
      keys[#keys + 1] = key
    end
  end
  if not keys then
    return
  end
  table.sort(keys, is_before)
  local items = path.inner["*"] or add_path(self, path, "*")
  local new_preset ---@type raft.fuzz.Preset?
  if view.is_first and #keys > PRESET_ROWS then
    new_preset = { items = value, turns = {},
      period = math.ceil(#keys / PRESET_SHOWN) }
    self.presets[row.id + path.hash] = new_preset
  end
  for at, key in ipairs(keys) do
    local item, inner = value[key], add_row(view, row, items,
      mix(row.id + items.hash, self.hashes[key]))
    walk(self, inner, items, item, depth + 1)
    if not is_records then
      add_cell(self, inner, path.inner["#"] or add_path(self, path, "#"), key,
        type(key))
    end
    view.counts[inner.shape] = (view.counts[inner.shape] or 0) + 1
    if new_preset and view.counts[inner.shape] > PRESET_SHOWN then
      new_preset.turns[key] = at % new_preset.period
    end
    local id = is_records and type(item) == "table" and item.id or key
    if id == id then -- not NaN
      view.by_key[id], inner.same_key = inner, view.by_key[id]
    end
    if row.parent and type(item) == "string" and self.is_word[item] then
      add_fact(row, inner.shape % PRIME) -- such as the stages of a workflow
    end
  end
  view.peaks[path] = math.max(view.peaks[path] or 0, #keys)
  add_fact(row, mix(path.hash, math.min(#keys, MANY)))
end

-- Keeps those parts of the library's state that decide what happens next.
local function summary_of(library)
  local due, first = private.place_timers(library.timers), nil
  for place in next, due do
    if not first or place < first then
      first = place
    end
  end
  local timer = due[first]
  return { _serial = library.timers.serial,
    _waiters = library.lines.count,
    _next = timer and { [timer[1]] = timer[2] } }
end

--- Reads a state into self.view.
---@param bytes string? the encoded state; nil: the view becomes empty
function Rows:read(bytes)
  local view = { rows = {}, by_id = {}, has = {}, peaks = {}, size = 0,
    by_key = {}, counts = {}, may_widen = #self.columns < COLUMNS_MAX,
    is_first = self.view == nil }
  local state, known = bytes and select(2, core.decode(bytes)), #self.columns
  local library = private.of(state)
  if library then
    state[private.FIELD] = summary_of(library)
    view.timer = state[private.FIELD]._next
    view.leases = library.maps and library.maps[private.LEASES]
    for name, map in next, library.maps or {} do
      -- A built-in service's maps, such as "queue.taken", repeat its rows.
      if (self.is_field[name] or self.is_word[name]) and not name:find "%." then
        state[private.FIELD][name], self.is_field[name] = map, true
      end
    end
  end
  self.view = view
  walk(self, add_row(view, nil, self.root, 0), self.root, state, 0)
  if #self.columns > known then
    table.sort(self.columns, function(a, b) return a.hash < b.hash end)
  end
end

return Rows
