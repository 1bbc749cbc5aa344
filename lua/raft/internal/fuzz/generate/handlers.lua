-- SPDX-License-Identifier: MIT
--
-- handlers.lua - makes random calls of the handlers of a service.
--
-- If a handler declares its arguments, samples.lua makes the call. Otherwise
-- each argument is guessed from its parameter's name: 'ttl' gets a duration,
-- and 'token' a number from a recent answer. A query reuses the arguments of
-- commands that have succeeded. retype.lua corrects guesses of the wrong type.

local Samples = require "raft.internal.fuzz.generate.samples"
local leases = require "raft.internal.fuzz.generate.leases"
local quantity = require "raft.internal.support.quantity"
local tables = require "raft.internal.support.tables"

---@class raft.fuzz.Handlers
---@field command raft.machine.Handler[]
---@field query raft.machine.Handler[]
---@field by_name table<string, table<string, raft.machine.Handler>> by noun
---@field numbers number[] from the latest results: tokens and ids
---@field leases string[]? the ids of the latest leases
---@field used table<string, any[]> the latest arguments, by parameter name
---@field samples raft.fuzz.Samples? if any handler has declared its arguments
---@field is_declared boolean there are samples, and each command that takes
--- arguments has declared them
---@field origins table<string, true>? see save/origins.lua
local Handlers = {}
Handlers.__index = Handlers

local KEPT = 6 -- values in each list

-- Parameters whose names match a pattern get one of its values. A handler
-- without a form may compute with a duration, which therefore gets no unit. So
-- it is one of 'bare', which self:after does not refuse.
local GUESSES = {
  { { "ttl", "period", "duration", "delay", "timeout", "lease" },
    { 20000, 100000, 1000000 }, bare = { 1000000, 2000000, 5000000 } },
  { { "count", "amount", "attempt", "limit", "^by$", "^n$" }, { 1, 2, 3 } },
  { { "options", "given" }, { {} } },
  { { "token", "^id$", "_id$", "receipt", "known",
      "revision" } }, -- a number from a result
  { { "" }, { "a", "b", "c" } },
}

-- What may replace a guess, best first. A duration in seconds comes before
-- numbers, which would count as microseconds. false: a number from a result.
local TYPES = { { "a", "b", "c" }, { "20ms", "100ms", "1s" }, { 1, 2, 3 },
  false, { true, false }, { {} } }
--- Positions in TYPES, each as often as it is likely.
Handlers.LIKELY_TYPES = { 1, 1, 1, 2, 3, 3, 3, 4, 5, 6 }
-- One call in so many keeps a replaced guess that may succeed in a rare state.
local FIRST_GUESS_ODDS = 4

---@param description raft.machine.Description|raft.fuzz.Handlers|nil nil: the
--- machine does not load
---@return raft.fuzz.Handlers
function Handlers.new(description)
  local known = description or { command = {}, query = {} }
  local self = setmetatable({ command = known.command,
    query = known.query, numbers = { 0 }, used = {},
    by_name = { command = {}, query = {} } }, Handlers)
  if getmetatable(known) ~= Handlers then
    leases.add_types(known --[[@as raft.machine.Description]])
  end
  local has_guesses = false
  for _, noun in ipairs { "command", "query" } do
    for _, handler in ipairs(known[noun]) do
      self.by_name[noun][handler.name] = handler
      if handler.types then
        self.samples = self.samples or Samples.new()
      elseif noun == "command" and handler.parameters[1] then
        has_guesses = true
      end
    end
  end
  self.is_declared = self.samples ~= nil and not has_guesses
  return self
end

--- Returns the handler of a command, if the machine is a service that has it.
---@param command any
---@param noun "command"|"query"|nil
---@return raft.machine.Handler?
function Handlers:find(command, noun)
  if type(command) == "table" then
    return self.by_name[noun or "command"][command[1]]
  end
end

-- Copies only the tables that change. 'schema' is a type or an argument of a
-- form, which both have these fields.
local function with_units(schema, value)
  if not schema then
    return value
  elseif schema.kind == "duration" and type(value) == "number" and value > 0
     and value <= quantity.MAX then
    return quantity.duration_text(math.floor(value + 0.5))
  elseif type(value) ~= "table" or not (schema.item or schema.fields) then
    return value
  end
  local copy
  for key, inner in pairs(value) do
    local new = with_units(schema.item or schema.fields[key], inner)
    if type(new) ~= "number" and new ~= inner then
      copy = copy or setmetatable(tables.copy(value), getmetatable(value))
      copy[key] = new
    end
  end
  return copy or value
end

--- Returns a call whose durations have a unit, as the machine demands of its
--- clients. Generators, answers and saved steps may have microseconds instead.
---@param call any
---@param noun "command"|"query"
---@return any call
function Handlers:with_units(call, noun)
  local handler = self:find(call, noun)
  if handler then
    for _, schema in ipairs { handler.types or {}, handler.form } do
      local fields = {}
      for i, one in ipairs(schema) do
        fields[i + 1] = one
      end
      call = with_units({ fields = fields }, call)
    end
  elseif type(call) == "table" and (call[1] == "line.try" or call[1] == "ready")
  then
    return tables.copy(call, { [2] = self:with_units(call[2], "command") })
  end
  return call
end

local function is_misordered(handler)
  for i, declared in ipairs(handler.parameters) do
    for j, written in ipairs(handler.written or {}) do
      if declared == written and i ~= j then
        return true
      end
    end
  end
  return false
end

--- Describes the handlers that take a declared name at another position.
---@return string[] remarks
function Handlers:misordered()
  local texts = {}
  for _, noun in ipairs { "command", "query" } do
    for _, handler in ipairs(self[noun]) do
      if is_misordered(handler) then
        texts[#texts + 1] = ("%s declares (%s), but its handler takes (%s);"
          .. " arguments are passed by position"):format(handler.name,
          table.concat(handler.parameters, ", "),
          table.concat(handler.written, ", "))
      end
    end
  end
  return texts
end

local function keep(list, value)
  table.insert(list, 1, value)
  list[KEPT + 1] = nil
end

--- Remembers the arguments of a command that has succeeded, and the number in
--- its result.
---@param command any
---@param result any
---@param caller string?
function Handlers:note(command, result, caller)
  local handler = self:find(command)
  if handler and self.samples then
    self.samples:note(handler, command, result, caller)
  end
  if handler and handler.is_of_leases and handler.name == leases.GRANT then
    self.leases = self.leases or {}
    keep(self.leases, result)
  end
  if type(result) == "table" then
    result = result.token or result.id
  end
  if type(result) == "number" then
    keep(self.numbers, result)
  end
  for i, name in ipairs(handler and handler.parameters or {}) do
    if command[i + 1] ~= nil then
      self.used[name] = self.used[name] or {}
      keep(self.used[name], command[i + 1])
    end
  end
end

local guessed = {} -- rows of GUESSES, by the parameter's name

local function guess_for(parameter)
  for _, row in ipairs(GUESSES) do
    for _, pattern in ipairs(row[1]) do
      if parameter:find(pattern) then
        return row
      end
    end
  end
end

-- A query asks about what commands have used.
local function candidates_of(self, noun, handler, parameter)
  if noun == "query" and self.used[parameter] then
    return self.used[parameter]
  elseif self.leases and leases.is_name(parameter) then
    return self.leases
  end
  guessed[parameter] = guessed[parameter] or guess_for(parameter)
  local row = guessed[parameter]
  return not handler.form and row.bare or row[2] or self.numbers
end

--- Returns a call of a random handler.
---@param noun "command"|"query"
---@param generator raft.support.Random
---@param mix raft.machine.Handler[]? those to choose from; default: all
---@return table? list nil: the machine has no such handlers
---@return string? caller see Samples:call
function Handlers:guess(noun, generator, mix)
  local handlers = mix or self[noun]
  if not handlers[1] then
    return nil
  end
  local handler = handlers[generator:number(#handlers)]
  if handler.types then
    return self.samples:call(handler, generator)
  end
  local list = { handler.name } ---@type any[]
  local types = handler.retyped and handler.retyped.types
  if types and handler.retyped.may_fit
     and generator:number(FIRST_GUESS_ODDS) == 1 then
    types = nil
  end
  for i, parameter in ipairs(handler.parameters) do
    local values = candidates_of(self, noun, handler, parameter)
    if types and types[i] > 0 then
      values = TYPES[types[i]] or self.numbers
    end
    list[i + 1] = values[generator:number(#values)]
  end
  return list
end

return Handlers
