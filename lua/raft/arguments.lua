-- SPDX-License-Identifier: MIT
--
-- arguments.lua - raft.arguments: declares what the handlers of a service take.
-- See docs/records.md#declare-the-arguments.
--
-- A version stores this text, so it has only what members need. A type is plain
-- data, from which generate/samples.lua makes calls, and luaraft dev its help.

require "raft.semantics_5"

local check = require "raft.arguments.check"
local declared = require "raft.arguments.declared"
local old_names = require "raft.service.old_names"
local ordered = require "raft.ordered"
local values = require "raft.service.values"

---@class raft.arguments
local arguments = {}

---@class raft.arguments.Options
---@field min number|string|nil the lower bound. Only a duration's may be a
--- string; default 0
---@field max number|string|nil the upper bound; default: see each function
---@field pattern string? a Lua pattern that must match the whole string. It
--- needs 'examples'.
---@field examples any[]? what generated calls mostly use
---@field from string? the command whose answers generated calls mostly use

--- Later builds read the types of stored versions: a field keeps its meaning.
---@class raft.arguments.Type: raft.arguments.Options
---@field kind string the function that has made it, but "text" for string,
--- "whole" for integer, and "choice" for enum
---@field expected string for messages and help
---@field min number?
---@field max number?
---@field choices any[]?
---@field item raft.arguments.Type? of a list or a map
---@field key raft.arguments.Type? of a map
---@field fields table<string, raft.arguments.Type>? of an object
---@field names string[]? of those fields, sorted
---@field is_optional boolean?
---@field is_nullable boolean?
---@field keeps_nulls boolean? within a value of the kind "any"
---@field default any

local EXACT_MAX = 9007199254740991 -- every Lua has all whole numbers up to this
local SCALAR = { min = "number", max = "number", examples = "table",
  from = "string" }

-- The kinds that have bounds, with the Lua types of their options.
local BOUNDED = {
  whole = { "an integer from %s to %s", max = EXACT_MAX, options = SCALAR },
  number = { "a number from %s to %s", max = EXACT_MAX, options = SCALAR },
  duration = { "a duration from %s to %s", min = "0s", max = "3650d",
    options = SCALAR },
  text = { "a string of %s to %s bytes", max = 1000,
    options = { min = "number", max = "number", examples = "table",
      from = "string", pattern = "string" } },
  map = { "a map of %s to %s entries", max = 1000,
    options = { min = "number", max = "number" } },
  list = { "a list of %s to %s items", max = 1000,
    options = { min = "number", max = "number" } },
}

-- Raises an error at the user's line, which is 'depth' calls above the caller.
local function expect(is_right, depth, expected, value)
  if not is_right then
    error("raft.arguments: expected " .. expected .. ", got "
      .. check.show(value), depth + 2)
  end
end

local function expect_type(value, depth, noun)
  expect(type(value) == "table" and type(value.expected) == "string", depth + 1,
    "a type such as args.string() for " .. noun, value)
end

-- Callers put the call in parentheses: a tail call would lose the user's line.
local function bounded(kind, options)
  local row, made = BOUNDED[kind], { kind = kind }
  expect(options == nil or type(options) == "table", 2, "a table", options)
  local given = { min = row.min or 0, max = row.max }
  for name, value in pairs(options or {}) do
    expect(row.options[name], 2, "one of the options "
      .. table.concat(ordered.keys(row.options), ", "), name)
    given[name] = value
  end
  for name, value in pairs(given) do
    local wanted = row.options[name]
    if wanted == "number" and kind == "duration" then
      value = check.microseconds(value)
    end
    expect(type(value) == wanted, 2, "a " .. wanted .. " as " .. name, value)
    if wanted == "number" then
      expect(math.abs(value) <= EXACT_MAX, 2, "a bound below 2^53", value)
      expect(kind == "number" or value % 1 == 0, 2, "an integer as " .. name,
        value)
      expect(kind == "number" or kind == "whole" or value >= 0, 2,
        "a " .. name .. " from 0", value)
    end
    made[name] = value
  end
  expect(made.min <= made.max, 2, "a max of at least min", given.max)
  made.expected = row[1]:format(tostring(given.min), tostring(given.max))
  if made.pattern then
    expect(made.examples, 2, "examples that match the pattern")
    made.expected = made.expected .. " that matches " .. made.pattern
    made.pattern = "^" .. made.pattern:gsub("^%^", ""):gsub("([^%%])%$$", "%1")
      .. "$"
  end
  if made.examples then
    for i = 1, math.max(1, #made.examples) do
      expect(check.value(made, made.examples[i]), 2,
        made.expected .. " as an example", made.examples[i])
    end
  end
  return made
end

--- Accepts a string, by default of up to 1000 bytes.
---@param options raft.arguments.Options? 'min' and 'max' count bytes
---@return raft.arguments.Type
function arguments.string(options)
  return (bounded("text", options))
end

--- Accepts an integer, by default from 0 to 2^53 - 1.
---@param options raft.arguments.Options?
---@return raft.arguments.Type
function arguments.integer(options)
  return (bounded("whole", options))
end

--- Accepts a number, by default from 0 to 2^53 - 1.
---@param options raft.arguments.Options?
---@return raft.arguments.Type
function arguments.number(options)
  return (bounded("number", options))
end

--- Accepts a duration, by default up to "3650d". It arrives as microseconds. A
--- client must send it with a unit, as in "30s", unless it is 0.
---@param options raft.arguments.Options?
---@return raft.arguments.Type
function arguments.duration(options)
  return (bounded("duration", options))
end

--- Accepts one of the given strings or numbers.
---@param choices (string|number)[] the allowed values
---@return raft.arguments.Type
function arguments.enum(choices)
  expect(type(choices) == "table" and choices[1] ~= nil, 1, "a list of choices",
    choices)
  local shown = {}
  for i, choice in ipairs(choices) do
    expect(type(choice) == "string" or type(choice) == "number", 1,
      "a string or a number", choice)
    shown[i] = type(choice) == "string" and '"' .. choice .. '"'
      or tostring(choice)
  end
  return { kind = "choice", choices = choices,
    expected = table.concat(shown, " or ") }
end

--- Accepts true or false.
---@return raft.arguments.Type
function arguments.boolean()
  return { kind = "boolean", expected = "true or false" }
end

--- Accepts any value of up to 32 nested tables. It drops a null in an object,
--- and refuses one in a list.
---@return raft.arguments.Type
function arguments.any()
  return { kind = "any", expected = "a value" }
end

--- Accepts any value as the store does: each null arrives as raft.null, also
--- if it is the whole value.
---@return raft.arguments.Type
function arguments.raw()
  return { kind = "any", expected = "a value, or null", is_nullable = true,
    keeps_nulls = true }
end

--- Accepts a list, by default of up to 1000 items.
---@param item raft.arguments.Type the type of each item, which is not optional
---@param options { min: integer?, max: integer? }? bounds on the length
---@return raft.arguments.Type
function arguments.list(item, options)
  expect_type(item, 1, "the items")
  if item.is_optional then
    error("raft.arguments: the items of a list cannot be optional", 2)
  end
  local made = bounded("list", options)
  made.item = item
  return made
end

--- Accepts an object with any keys of a type, by default up to 1000.
---@param key raft.arguments.Type args.string, or an args.enum of strings
---@param item raft.arguments.Type the type of each value, which is not optional
---@param options { min: integer?, max: integer? }? bounds on the number of keys
---@return raft.arguments.Type
function arguments.map(key, item, options)
  expect_type(key, 1, "the keys")
  expect_type(item, 1, "the values")
  expect(key.kind == "text" or key.choices, 1, "strings as keys", key.kind)
  for _, choice in ipairs(key.choices or {}) do
    expect(type(choice) == "string", 1, "strings as keys", choice)
  end
  if key.is_optional or key.is_nullable or item.is_optional then
    error("raft.arguments: the keys and values of a map cannot be optional", 2)
  end
  local made = bounded("map", options)
  made.key, made.item = key, item
  return made
end

--- Accepts an object with these fields, and no others.
---@param fields table<string, raft.arguments.Type> their types, by name
---@return raft.arguments.Type
function arguments.object(fields)
  expect(type(fields) == "table", 1, "a table of fields", fields)
  for name, field in pairs(fields) do
    expect(type(name) == "string", 1, "the name of a field", name)
    expect_type(field, 1, name)
  end
  return { kind = "object", expected = "an object", fields = fields,
    names = ordered.keys(fields) }
end

--- Also accepts null or nothing.
---@param inner raft.arguments.Type the type of any other value
---@param default any? stands for a value that is null or missing
---@return raft.arguments.Type
function arguments.optional(inner, default)
  expect_type(inner, 1, "the optional value")
  expect(default == nil or check.value(inner, default) ~= nil, 1,
    inner.expected .. " as the default", default)
  local made = values.with(inner, "is_optional", true)
  made.default = default
  return made
end

--- Also accepts null, which arrives as raft.null.
---@param inner raft.arguments.Type the type of any other value
---@return raft.arguments.Type
function arguments.nullable(inner)
  expect_type(inner, 1, "the nullable value")
  local made = values.with(inner, "is_nullable", true)
  made.expected = inner.expected .. ", or null"
  return made
end

--- Returns a value as a declared handler would get it, or refuses the call.
---@param wanted raft.arguments.Type the type
---@param value any
---@param name string? begins the path in the message; default "value"
---@return any
function arguments.check(wanted, value, name)
  expect_type(wanted, 1, "the check")
  return check.argument(wanted, value, name or "value")
end

--- Declares what a handler returns, as the last argument of args.command or
--- args.query. Tests check the answers. Members use the type only to send an
--- empty map as a map.
---@param wanted raft.arguments.Type the type of the answer
---@return table
function arguments.answer(wanted)
  expect_type(wanted, 1, "the answer")
  return { is_answer = true, type = wanted }
end

local function declare(noun, part, name, ...)
  expect(type(part) == "table" and rawget(part, "_parts"), 2, "a service", part)
  expect(type(name) == "string", 2, "the name of a handler", name)
  local list, count = {}, select("#", ...)
  local last = count > 0 and select(count, ...)
  if type(last) == "table" and last.is_answer == true then
    list.answer, count = last.type, count - 1
  end
  expect(count <= declared.COUNT_MAX, 2, "at most 7 arguments", count)
  for i = 1, count do
    local pair = select(i, ...)
    expect(type(pair) == "table" and ordered.count(pair) == 1
      and type(next(pair)) == "string", 2,
      "one { name = type } as argument " .. i .. " of " .. name, pair)
    local label, wanted = next(pair)
    expect_type(wanted, 2, label)
    list[i] = { name = label, type = wanted }
    list.keeps_nulls = list.keeps_nulls or list[i].type.is_nullable
  end
  if not declared.add(part, noun, name, list) then
    error("raft.arguments: expected a declaration at the top of a file, got one"
      .. " in init or in a handler", 3)
  end
end

--- Declares the arguments of a command and of its guard.
---@param part raft.Service
---@param name string
---@param ... table<string, raft.arguments.Type> one { name = type } for each
--- argument. args.answer may follow them.
function arguments.command(part, name, ...)
  declare("command", part, name, ...)
end

--- Declares the arguments of a query.
---@param part raft.Service
---@param name string
---@param ... table<string, raft.arguments.Type> one { name = type } for each
--- argument. args.answer may follow them.
function arguments.query(part, name, ...)
  declare("query", part, name, ...)
end

for old, new in pairs { question = "query", text = "string", whole = "integer",
                        choice = "enum" } do
  arguments[old] = old_names.stand_in("args." .. old, "args." .. new,
    arguments[new])
end

return arguments
