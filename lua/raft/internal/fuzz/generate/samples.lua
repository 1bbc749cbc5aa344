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
---@field own table? a success of the same command, which that call varies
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

local function fits(wanted, value)
  if wanted.kind == "text" then
    return type(value) == "string" and #value >= wanted.min
      and #value <= wanted.max and value:find(wanted.pattern or "") ~= nil
  end
  return type(value) == "number" and value >= wanted.min and value <= wanted.max
    and (wanted.kind == "number" or value % 1 == 0)
end

--- Returns whether a string or a number is within its declared bounds.
Samples.fits = fits

local function clamp(wanted, number)
  return math.max(wanted.min, math.min(wanted.max, number))
end

-- Returns a fitting value that has this name in a recent success, if any.
local function earlier(self, wanted, name)
  local found = {}
  for _, command in ipairs(self.names) do
    local success = pick(self, self.successes[command])
    if fits(wanted, success[name]) then
      found[#found + 1] = success
    end
  end
  if found[1] then
    local success = found[self.random:number(#found)]
    self.model = self.model or success
    return success[name]
  end
end

-- Returns a value that the service may already know, or nil.
local function known(self, wanted, name)
  local own, model = self.own and self.own[name], self.model or {}
  if own and not self.used[name] and not one_in(self, 4) then
    return own
  elseif self.sources[wanted.from] then
    local success = self.sources[wanted.from]
    self.model = self.model or success
    return success[ANSWER] or success[name] or success.id
  elseif type(self.used[name]) == "number" and wanted.min < 0 then
    return -self.used[name] -- amounts in a list often have to cancel out
  elseif self.used[name] and one_in(self, 2) then
    return self.used[name]
  elseif model[name] and not one_in(self, 3) then
    return model[name]
  elseif model[ANSWER] and not wanted.examples and one_in(self, 4) then
    return model[ANSWER]
  elseif one_in(self, 3) then
    return nil
  elseif not wanted.examples and one_in(self, 8) then
    return earlier(self, wanted, ANSWER)
  end
  return earlier(self, wanted, name)
end

local function edge(self, wanted)
  local bound = one_in(self, 2) and wanted.min or wanted.max
  if wanted.kind == "text" then
    return ("z"):rep(clamp(wanted, math.min(bound, self.room)))
  end
  return bound
end

local function fresh(self, wanted)
  if wanted.examples then
    return wanted.examples[self.random:number(#wanted.examples)]
  elseif wanted.kind == "text" then
    local count = one_in(self, 3) and #LETTERS or 2
    return LETTERS[self.random:number(count)]:rep(clamp(wanted, 1))
  elseif wanted.kind == "duration" then
    return clamp(wanted, DURATIONS[self.random:number(#DURATIONS)])
  end
  -- Mostly small, and larger in a wide range, so that a deposit covers a price.
  local span = math.min(wanted.max - wanted.min, SPAN_MAX)
  for _ = 1, ROOTS[self.random:number(#ROOTS)] do
    span = math.min(span, math.sqrt(span) + 1)
  end
  local step = span * self.random:number(64) / 64
  if wanted.min < 0 and one_in(self, 2) then
    step = -step
  end
  if wanted.kind == "whole" then
    step = math.floor(step + 0.5)
  end
  return clamp(wanted, clamp(wanted, 0) + step)
end

local function scalar(self, wanted, name)
  local value
  if one_in(self, EDGE_ODDS) then
    value = edge(self, wanted)
  elseif wanted.kind ~= "duration" or wanted.from then
    value = known(self, wanted, name)
  end
  if not fits(wanted, value) then
    value = fresh(self, wanted)
  end
  if type(value) == "string" then
    self.room = self.room - #value
  end
  self.used[name] = value
  return value
end

local function spare_key(wanted, spares, number)
  if wanted.kind == "text" then
    local key = ("k"):rep(wanted.min - #tostring(number)) .. number
    if fits(wanted, key) then
      return key
    end
  end
  return spares[number % math.max(1, #spares) + 1]
end

local function sample(self, wanted, name, is_field)
  self.room = self.room - 1
  if wanted.is_optional and one_in(self, 2) then
    if wanted.is_nullable and is_field and one_in(self, 2) then
      return nil
    end
    return core.null
  elseif wanted.is_nullable and one_in(self, 4) then
    return core.null
  elseif wanted.kind == "map" then
    local map, left = {}, clamp(wanted, pick(self, { 1, 2, 3, 0 }))
    local spares = wanted.key.choices or wanted.key.examples or {}
    for i = 1, 2 * left + #spares do
      local key = assert(sample(self, wanted.key, name .. " key"))
      if map[key] ~= nil then -- the usual few names may not reach 'min'
        key = spare_key(wanted.key, spares, i) or key
      end
      if left > 0 and map[key] == nil then
        map[assert(key)] = sample(self, wanted.item, name)
        left = left - 1
      end
    end
    return map
  elseif wanted.kind == "object" then
    local object = {}
    for _, field in ipairs(wanted.names) do
      object[field] = sample(self, wanted.fields[field], field, true)
    end
    return object
  elseif wanted.kind == "list" then
    local list, count = {}, clamp(wanted, pick(self, { 1, 2, 3, 0 }))
    if one_in(self, 32) then
      count = wanted.max
    end
    while #list < wanted.min or #list < count and self.room > 0 do
      list[#list + 1] = sample(self, wanted.item, name)
    end
    return list
  elseif wanted.min then
    return scalar(self, wanted, name)
  elseif wanted.kind == "boolean" then
    return one_in(self, 4) -- a flag mostly asks for the unusual
  end
  local choices = wanted.choices or ANYTHING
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
  self.own = one_in(self, 3) and self.sources[handler.name] or nil
  for _, wanted in ipairs(handler.types) do
    self.model = self.model or self.sources[wanted.from]
  end
  local call = { handler.name } ---@type any[]
  for i, wanted in ipairs(handler.types) do
    call[i + 1] = sample(self, wanted, handler.parameters[i])
  end
  -- A right may come with a role, as shown by the command, or with ownership.
  local like = self.own or self.model
  if not like or one_in(self, 3) then
    like = self.sources[handler.name]
  end
  if like and not one_in(self, 4) then
    return call, like[CALLER]
  end
  return call
end

return Samples
