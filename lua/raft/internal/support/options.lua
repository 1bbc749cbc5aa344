-- SPDX-License-Identifier: MIT
--
-- options.lua - checks a table of options against a schema.
--
-- An unknown name or an invalid value raises an error at the caller's line. The
-- message states the expected and the actual value.

local address = require "raft.internal.support.address"
local change = require "raft.internal.support.change"
local quantity = require "raft.internal.support.quantity"
local messages = require "raft.internal.support.messages"

local options = {}

local expected = messages.expected

-- Makes a parser that accepts values of one Lua type.
local function is(kind, text)
  return function (value)
    if type(value) ~= kind then
      return expected(text, value)
    end
    return value
  end
end

local function whole(value, row)
  local least, most = row.min or 0, row.max or quantity.MAX
  if type(value) ~= "number" or value % 1 ~= 0 or value < least
     or value > most then
    local range = ("an integer from %.0f"):format(least)
    if row.max then
      range = range .. (" to %.0f"):format(most)
    end
    return expected(range, value)
  end
  return math.floor(value)
end

-- Makes a parser for durations or sizes. The parser refuses a value outside the
-- bounds 'min' and 'max' in the option's schema entry ('row').
local function within(noun, parse, text)
  return function (value, row)
    local least, most = row.min or 0, row.max or quantity.MAX
    local number, message = parse(value)
    if not number or number >= least and number <= most then
      return number, message
    elseif number > most then
      return expected(noun .. " of at most " .. text(most), value)
    end
    return expected(least == 1 and noun .. " above 0"
      or noun .. " of at least " .. text(least), value)
  end
end

local function one_of(value, row)
  for _, word in ipairs(row.words) do
    if word == value then
      return value
    end
  end
  return expected("one of " .. table.concat(row.words, ", "), value)
end

-- Refuses a path with a zero byte, which would truncate it in C.
local function path(value)
  if type(value) ~= "string" or value == ""
     or value:find("\0", 1, true) then
    return expected("a path, without zero bytes", value)
  end
  return value
end

local function variables(value)
  if type(value) ~= "table" then
    return expected('a table such as { last_id = "keep" }', value)
  end
  for name, fate in pairs(value) do
    if type(name) ~= "string" or fate ~= "keep" and fate ~= "reset" then
      return expected('"keep" or "reset" for each name', fate)
    end
  end
  return value
end

local function finding_name(item)
  if type(item) ~= "string" or item == "" then
    return expected("the name of a finding", item)
  end
  return item
end

local function findings(value)
  if type(value) == "table" and next(value) == nil then
    return value
  end
  return require("raft.internal.support.list").read(value,
    { noun = "names of findings", example = "loss:prices" }, finding_name)
end

local function renames(value)
  if type(value) ~= "table" then
    return expected('a table such as { Plan = "Tier" }', value)
  end
  for old, new in pairs(value) do
    if type(old) ~= "string" or type(new) ~= "string" then
      return expected("a new name for each old one, both as strings", new)
    end
  end
  return value
end

-- A parser for each type in a schema. It takes a value and the option's entry
-- in the schema, and returns the parsed value, or nil and a message.
local TYPES = {
  any = function (value)
    return value
  end,
  address = function (value)
    local ok, message = address.parse(value)
    return ok and value, message
  end,
  addresses = address.list,
  boolean = is("boolean", "true or false"),
  duration = within("a duration", quantity.duration, quantity.duration_text),
  findings = findings,
  ["function"] = is("function", "a function"),
  id = address.id,
  lease = change.lease,
  peers = address.peers,
  list = function (value)
    if type(value) ~= "string" and type(value) ~= "table" then
      return expected("a string or a table", value)
    end
    return value
  end,
  members = address.members,
  one_of = one_of,
  path = path,
  size = within("a size", quantity.size, quantity.size_text),
  string = is("string", "a string"),
  table = is("table", "a table"),
  renames = renames,
  variables = variables,
  whole = whole,
}

-- Returns the names of a schema's options, sorted.
---@param with_inner boolean? whether to include the options for tests
local function names_of(schema, with_inner)
  local names = {}
  for name, row in pairs(schema) do
    if with_inner or not row.inner then
      names[#names + 1] = name
    end
  end
  table.sort(names)
  return names
end

local function unknown_key(key, schema)
  local names = names_of(schema)
  if type(key) ~= "string" then
    return "expected options by name, got " .. messages.describe(key)
      .. " as a name"
  end
  local near = messages.nearest(key, names_of(schema, true))
  if near then
    return ('unknown option "%s", did you mean "%s"?'):format(key, near)
  end
  return ('unknown option "%s", expected one of %s'):format(key,
    table.concat(names, ", "))
end

local function read_one(name, value, row)
  if value == nil and row.default ~= nil then
    value = row.default
  elseif value == nil and not row.required then
    return nil
  end
  local reader = TYPES[row[1]]
  local result, message = reader(value, row)
  if message then
    return nil, ("option %s: %s"):format(name, message)
  end
  return result
end

--- Like options.check, but returns the message of a mistake.
---@param values any the user's options
---@param schema table<string, table>
---@return table? options
---@return string? message
function options.read(values, schema)
  if values == nil then
    values = {}
  elseif type(values) ~= "table" then
    return nil, "expected a table of options, got " .. messages.describe(values)
  end
  for key in pairs(values) do
    if schema[key] == nil then
      return nil, unknown_key(key, schema)
    end
  end
  local result = {}
  for _, name in ipairs(names_of(schema, true)) do
    local value, message = read_one(name, values[name], schema[name])
    if message then
      return nil, message
    end
    result[name] = value
  end
  return result
end

--- Checks a table of options against a schema.
--
--   local SCHEMA = {
--     dir = { "string", required = true },
--     timeout = { "duration", default = "5s" },
--     limit = { "whole", min = 1, max = 1000 },
--     read = { "one_of", words = { "linear", "stale" } },
--   }
--   local o = options.check("raft.node", given, SCHEMA)
--
-- The types are any, address, addresses, boolean, duration, function, id,
-- lease, list (a text or a table), members, one_of, path, size, string, table,
-- findings, renames and variables (of an upgrade) and whole (a whole number). A
-- default is written in the form that a user would write.
-- An entry with inner = true is an option for tests, which error messages and
-- the manual do not mention.
---@param where string name of the public function; each message begins with it
---@param values table? the user's options
---@param schema table<string, table>
---@param level integer? stack level at which to report an error; the default,
--- 1, blames the caller of the function that calls options.check
---@return table options durations in microseconds, sizes in bytes
function options.check(where, values, schema, level)
  local result, message = options.read(values, schema)
  if not result then
    error(where .. ": " .. message, (level or 1) + 2)
  end
  return result
end

return options
