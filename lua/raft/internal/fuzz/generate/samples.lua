-- SPDX-License-Identifier: MIT
--
-- samples.lua - makes valid calls from declared arguments (raft.arguments).
--
-- A call tends to succeed if its values belong together, as a lock's name and
-- its token do. So most values come from one earlier success, by their names.

local core = require "raft.core"
local ordered = require "raft.ordered"

---@class raft.fuzz.Samples
---@field successes table<string, table[]> the latest of each command. Each has
--- the texts and numbers of the call and its answer, by name
---@field names string[] the keys of 'successes', sorted
---@field random raft.support.Random of the call that is being made
---@field used table<string, any> that call's values so far, by name
---@field sources table<string, table> a success of each command, for that call
---@field template table? a success of the same command, which that call varies
---@field model table? the success from which that call takes values
---@field room number how many more bytes and items that call may have
local Samples = {}
Samples.__index = Samples

local KEPT = 6 -- successes of each command
local ANSWER = {} -- the name of an answer that is no object
local CALLER = {} -- the name under which a success has its caller
local ROOM = 4000 -- keeps a call with nested lists far below the size limit
local EDGE_ODDS = 24 -- a call with several edge values would hardly succeed
local LETTERS = { "a", "b", "c", "d", "e", "f", "g", "h" }
local SPAN_MAX = 1e12
local ROOTS = { 0, 1, 1, 2, 2, 3, 4, 5, 5 } -- square roots of a number's range
local DURATIONS = { 2e4, 1e6, 3e7, 6e8 }
local ANYTHING = { "a", "", 0, 1.5, true, false, {}, { "a", 2 }, { a = 1 } }

---@return raft.fuzz.Samples
function Samples.new()
  return setmetatable({ successes = {}, names = {} }, Samples)
end

local function collect(success, name, value)
  if type(value) == "string" or type(value) == "number" then
    success[name] = value
  elseif type(value) == "table" then
    for key, inner in ordered.pairs(value) do
      collect(success, type(key) == "string" and key or name, inner)
    end
  end
end

--- Remembers a command that has succeeded.
---@param handler raft.machine.Handler
---@param command table
---@param answer any
---@param caller string?
function Samples:note(handler, command, answer, caller)
  local success = { [CALLER] = caller or "" }
  local list = self.successes[handler.name] or {}
  for i, name in ipairs(handler.parameters) do
    collect(success, name, command[i + 1])
  end
  collect(success, ANSWER, answer)
  success[handler.name] = success[ANSWER] or success[handler.name]
  table.insert(list, 1, success)
  self.successes[handler.name], list[KEPT + 1] = list, nil
  if #list == 1 then
    self.names = ordered.keys(self.successes)
  end
end

local function one_in(self, count)
  return self.random:number(count) == 1
end

-- Prefers the first items.
local function pick(self, list)
  return list[self.random:number(self.random:number(#list))]
end

local function fits(schema, value)
  if schema.kind == "text" then
    return type(value) == "string" and #value >= schema.min
      and #value <= schema.max and value:find(schema.pattern or "") ~= nil
  end
  return type(value) == "number" and value >= schema.min and value <= schema.max
    and (schema.kind == "number" or value % 1 == 0)
end

--- Returns whether a string or a number is within its declared bounds.
Samples.fits = fits

local function clamp(schema, number)
  return math.max(schema.min, math.min(schema.max, number))
end

-- Returns a fitting value that has this name in a recent success, if any.
local function earlier(self, schema, name)
  local matches = {}
  for _, command in ipairs(self.names) do
    local success = pick(self, self.successes[command])
    if fits(schema, success[name]) then
      matches[#matches + 1] = success
    end
  end
  if matches[1] then
    local success = matches[self.random:number(#matches)]
    self.model = self.model or success
    return success[name]
  end
end

-- Returns a value that the service may already know, or nil.
local function known(self, schema, name)
  local previous, model =
    self.template and self.template[name], self.model or {}
  if previous and not self.used[name] and not one_in(self, 4) then
    return previous
  elseif self.sources[schema.from] then
    local success = self.sources[schema.from]
    self.model = self.model or success
    return success[ANSWER] or success[name] or success.id
  elseif type(self.used[name]) == "number" and schema.min < 0 then
    return -self.used[name] -- amounts in a list often have to cancel out
  elseif self.used[name] and one_in(self, 2) then
    return self.used[name]
  elseif model[name] and not one_in(self, 3) then
    return model[name]
  elseif model[ANSWER] and not schema.examples and one_in(self, 4) then
    return model[ANSWER]
  elseif one_in(self, 3) then
    return nil
  elseif not schema.examples and one_in(self, 8) then
    return earlier(self, schema, ANSWER)
  end
  return earlier(self, schema, name)
end

local function edge(self, schema)
  local bound = one_in(self, 2) and schema.min or schema.max
  if schema.kind == "text" then
    return ("z"):rep(clamp(schema, math.min(bound, self.room)))
  end
  return bound
end

local function fresh(self, schema)
  if schema.examples then
    return schema.examples[self.random:number(#schema.examples)]
  elseif schema.kind == "text" then
    local count = one_in(self, 3) and #LETTERS or 2
    return LETTERS[self.random:number(count)]:rep(clamp(schema, 1))
  elseif schema.kind == "duration" then
    return clamp(schema, DURATIONS[self.random:number(#DURATIONS)])
  end
  -- Mostly small, and larger in a wide range, so that a deposit covers a price.
  local span = math.min(schema.max - schema.min, SPAN_MAX)
  for _ = 1, ROOTS[self.random:number(#ROOTS)] do
    span = math.min(span, math.sqrt(span) + 1)
  end
  local step = span * self.random:number(64) / 64
  if schema.min < 0 and one_in(self, 2) then
    step = -step
  end
  if schema.kind == "whole" then
    step = math.floor(step + 0.5)
  end
  return clamp(schema, clamp(schema, 0) + step)
end

local function scalar(self, schema, name)
  local value
  if one_in(self, EDGE_ODDS) then
    value = edge(self, schema)
  elseif schema.kind ~= "duration" or schema.from then
    value = known(self, schema, name)
  end
  if not fits(schema, value) then
    value = fresh(self, schema)
  end
  if type(value) == "string" then
    self.room = self.room - #value
  end
  self.used[name] = value
  return value
end

local function spare_key(schema, spares, number)
  if schema.kind == "text" then
    local key = ("k"):rep(schema.min - #tostring(number)) .. number
    if fits(schema, key) then
      return key
    end
  end
  return spares[number % math.max(1, #spares) + 1]
end

local function sample(self, schema, name, is_field)
  self.room = self.room - 1
  if schema.is_optional and one_in(self, 2) then
    if schema.is_nullable and is_field and one_in(self, 2) then
      return nil
    end
    return core.null
  elseif schema.is_nullable and one_in(self, 4) then
    return core.null
  elseif schema.kind == "map" then
    local map, left = {}, clamp(schema, pick(self, { 1, 2, 3, 0 }))
    local spares = schema.key.choices or schema.key.examples or {}
    for i = 1, 2 * left + #spares do
      local key = assert(sample(self, schema.key, name .. " key"))
      if map[key] ~= nil then -- the usual few names may not reach 'min'
        key = spare_key(schema.key, spares, i) or key
      end
      if left > 0 and map[key] == nil then
        map[assert(key)] = sample(self, schema.item, name)
        left = left - 1
      end
    end
    return map
  elseif schema.kind == "object" then
    local object = {}
    for _, field in ipairs(schema.names) do
      object[field] = sample(self, schema.fields[field], field, true)
    end
    return object
  elseif schema.kind == "list" then
    local list, count = {}, clamp(schema, pick(self, { 1, 2, 3, 0 }))
    if one_in(self, 32) then
      count = schema.max
    end
    while #list < schema.min or #list < count and self.room > 0 do
      list[#list + 1] = sample(self, schema.item, name)
    end
    return list
  elseif schema.min then
    return scalar(self, schema, name)
  elseif schema.kind == "boolean" then
    return one_in(self, 4) -- a flag mostly asks for the unusual
  end
  local choices = schema.choices or ANYTHING
  return choices[self.random:number(#choices)]
end

--- Returns a call of a handler that has declared its arguments.
---@param handler raft.machine.Handler
---@param random raft.support.Random
---@return table call
---@return string? caller who is likely to have the right; nil: anyone
function Samples:call(handler, random)
  self.random, self.used, self.model, self.room = random, {}, nil, ROOM
  self.sources = {}
  for _, name in ipairs(self.names) do
    self.sources[name] = pick(self, self.successes[name])
  end
  self.template = one_in(self, 3) and self.sources[handler.name] or nil
  for _, schema in ipairs(handler.types) do
    self.model = self.model or self.sources[schema.from]
  end
  local call = { handler.name } ---@type any[]
  for i, schema in ipairs(handler.types) do
    call[i + 1] = sample(self, schema, handler.parameters[i])
  end
  -- A right may come with a role, as shown by the command, or with ownership.
  local like = self.template or self.model
  if not like or one_in(self, 3) then
    like = self.sources[handler.name]
  end
  if like and not one_in(self, 4) then
    return call, like[CALLER]
  end
  return call
end

return Samples
