-- SPDX-License-Identifier: MIT
--
-- variables.lua - looks for state that a machine keeps in the variables of its
-- files, although its snapshots lack them (machine/links/whole.lua). A member
-- loses such state at a restart.
--
-- A variable that changes may also be a harmless cache. So a change is only
-- noted as a suspect, which becomes a warning if members come to differ
-- (watcher/warnings.lua). Two cases in a service are warnings at once: a number
-- that changes, and a variable that gets a table of the state.
--
-- Under raft.atomic no cache is harmless, because it changes counts of steps.
-- So there the search has no bound, and every change is a warning.

local loading = require "raft.machine.loading"
local ordered = require "raft.ordered"
local private = require "raft.machine.private"
local walk = require "raft.machine.links.walk"

local variables = {}

local getinfo, getupvalue = debug.getinfo, debug.getupvalue
local format, sub = string.format, string.sub

local VALUES_MAX = 10000 -- the search for variables ends after so many
local VALUES_PER_CALL = 50 -- on average, so many are compared after a call
local FIRST_VALUES = 50000
local ATOMIC_CALLS = 20 -- under raft.atomic, all are compared within so many
-- The file of the sandbox's require. It is loaded before files get short names.
local LOADING = getinfo(loading.run, "S").source

---@class raft.watcher.Variable an upvalue, or a table that the files have made
---@field name string
---@field user function the first one that was found to reach it
---@field file string? that has made it, if that is known
---@field number integer? of the upvalue in that function
---@field value any
---@field copy table? of that table

local function is_same(a, b)
  return rawequal(a, b) or type(a) == "number" and a ~= a and b ~= b
end

-- ---- finding the variables --------------------------------------------------

-- Returns the files of the modules, by the tables that they have returned.
local function files_of_modules(loader)
  local files = {}
  for _, name in ipairs(walk.keys(loader.loaded)) do
    if loader.sources[name] then
      ---@cast name string
      files[loader.loaded[name]] = sub(loading.chunk_of(loader, name), 2)
    end
  end
  return files
end

-- 'owner' is the variable or the table through which the value was reached.
local function add(search, value, name, owner)
  local kind = type(value)
  search.count = search.count + 1
  if (kind == "table" or kind == "function") and not search.seen[value] then
    search.seen[value] = true
    table.insert(search.queue, { value = value, name = name,
      user = owner.user, file = search.files[value] or owner.file })
  end
end

local function search_function(search, user)
  local info = getinfo(user, "Su")
  if info.what == "C" or sub(info.source, 1, 6) == "@raft/"
     or info.source == LOADING then
    return
  end
  for number = 1, info.nups do
    local name, value = getupvalue(user, number)
    if name ~= "_ENV" then
      local variable = { name = name, user = user, file = info.short_src,
        number = number, value = value }
      search.variables[#search.variables + 1] = variable
      add(search, value, name, variable)
    end
  end
end

local function search_table(search, item)
  local keys, copy = walk.keys(item.value), {}
  for key, value in search.next, item.value do
    copy[key], search.count = value, search.count + 1
  end
  item.copy, search.variables[#search.variables + 1] = copy, item
  for i = 1, #keys do
    add(search, copy[keys[i]], item.name .. walk.step(keys[i]), item)
  end
  if search.is_full then
    add(search, debug.getmetatable(item.value), item.name .. "(metatable)",
      item)
  end
end

-- Returns the variables that the machine's functions reach, and how many values
-- they have. The tables of the state are left out, unless they are constants.
local function find(watcher, instance, constants, loader)
  local search = { variables = {}, queue = {}, count = 0,
    next = watcher.host.next, is_full = watcher.host.is_atomic,
    files = loader and files_of_modules(loader) or {},
    seen = { [instance] = true } }
  if watcher.library then
    -- A built-in service that is the main file reaches the library's variables.
    search.seen[watcher.library] = true
    search.seen[watcher.library.running] = true
  end
  for _, value in search.next, instance do
    if type(value) == "table" and not constants[value] then
      search.seen[value] = true
    end
  end
  add(search, debug.getmetatable(instance), "(machine)",
    { file = loader and loader.origin.name })
  local at = 1
  while search.queue[at] and (search.is_full or search.count < VALUES_MAX) do
    local item = search.queue[at]
    if type(item.value) == "function" then
      search_function(search, item.value)
    else
      search_table(search, item)
    end
    at = at + 1
  end
  return search.variables, search.count
end

-- ---- finding changes --------------------------------------------------------

-- Returns whether a variable has changed, a new value that it has, and the key
-- of that value if the variable is a table.
local function change_of(watcher, variable)
  if not variable.copy then
    local _, value = getupvalue(variable.user, variable.number)
    return not is_same(value, variable.value), value
  elseif watcher.host.are_alike(variable.value, variable.copy) then
    return false
  end
  for key, value in watcher.host.next, variable.value do
    if not is_same(value, variable.copy[key]) then
      return true, value, key
    end
  end
  for key in watcher.host.next, variable.copy do
    if rawget(variable.value, key) == nil
       and key ~= "__mode" then -- setmetatable removes that field
      return true, nil, key
    end
  end
  return false
end

-- Returns the tables that a variable has got, each with its key there. The
-- change that was found first depends on the order of next, so all count.
local function new_tables(variable, value, key)
  local keys = {}
  if type(value) == "table" then
    keys[value] = key or false
  end
  if variable.copy and key ~= nil then
    for _, other in ipairs(walk.keys(variable.value)) do
      local item = rawget(variable.value, other)
      if type(item) == "table" and not rawequal(item, variable.copy[other]) then
        keys[item] = other
      end
    end
  end
  return keys
end

-- Returns the first place of the state that has one of these tables.
local function place_in_state(instance, tables, constants)
  return next(tables) and walk.tables(instance, function(place)
    return tables[place.value] ~= nil and not constants[place.value] and place
  end)
end

local function warn(watcher, kind, name, variable, text)
  local file, line
  if not watcher.call.name then
    file, line = watcher.place_of(variable.user)
  end
  watcher:warn { kind = kind, subject = variable.name, is_anywhere = true,
    is_once = true, file = file, line = line, text = format("%s %s, but it"
      .. " belongs to %s, and a restart resets it; keep it in self or, if it"
      .. " only passes a value on, set it back before the handler returns",
      name, text, variable.file or "the file") }
end

local function report(watcher, instance, variable, value, key, constants)
  local name, keys = variable.name, new_tables(variable, value, key)
  local place = watcher.class and place_in_state(instance, keys, constants)
  if place then
    key = keys[place.value]
  end
  if type(key) == "string" or type(key) == "number" then
    name = name .. walk.step(key)
  end
  if place then
    warn(watcher, "variable", name, variable,
      "holds " .. walk.path(walk.keys_to(place)))
  elseif watcher.class and type(variable.value) == "number" then
    warn(watcher, "variable", name, variable, "has changed")
  elseif watcher.host.is_atomic then
    warn(watcher, "cache", name, variable, "has changed, which can change the"
      .. " steps that raft.atomic counts")
  else
    warn(watcher, "suspect", name, variable, "has changed")
  end
end

-- init may have left a field of the state in a variable.
local function check_init(watcher, instance, list, constants)
  local is_field = {}
  for _, value in watcher.host.next, instance do
    if type(value) == "table" and not constants[value] then
      is_field[value] = true
    end
  end
  for _, variable in ipairs(list) do
    if is_field[variable.value or false] then
      report(watcher, instance, variable, variable.value, nil, constants)
    end
  end
end

--- For the trial of an upgrade: returns a function that names the variables
--- which have changed since this call. A machine with its own restore may save
--- them itself, so it has none.
---@param instance table
---@return fun(): string[]
function variables.follow(instance)
  local links, list = debug.getregistry()["raft.links"], {}
  local library = private.of(instance) and instance["service.library"]
  local watcher = { library = library, host = { next = next,
    are_alike = links and links.host.are_alike } }
  local has_own = instance.restore ~= nil
  if library then
    has_own = links and links.is_on and not links.is_standard
  end
  if links and not has_own and not (links.whole and links.whole.keeps_all) then
    list = find(watcher, instance, links.constant_names, links.loader)
  end
  return function()
    local is_changed = {}
    for _, variable in ipairs(list) do
      if change_of(watcher, variable) then
        is_changed[variable.name] = true
      end
    end
    return ordered.keys(is_changed)
  end
end

---@param watcher raft.watcher.Watcher
---@param first table the instance
---@return table check
function variables.new(watcher, first)
  local links = debug.getregistry()["raft.links"]
  if links and links.whole and links.whole.keeps_all then
    return {}
  end
  local constants = links and links.constant_names or {}
  local list, count = find(watcher, first, constants, links and links.loader)
  local credit = FIRST_VALUES
  local earned = VALUES_PER_CALL
  if watcher.host.is_atomic then
    earned = math.max(earned, count / ATOMIC_CALLS)
  end
  if links and links.is_on then
    check_init(watcher, first, list, constants)
  end
  local function after(instance)
    credit = credit + earned
    if credit < count then
      return
    end
    credit = credit - count
    for i = #list, 1, -1 do
      local has_changed, value, key = change_of(watcher, list[i])
      if has_changed then
        report(watcher, instance, table.remove(list, i), value, key, constants)
      end
    end
  end
  return { after = after }
end

return variables
