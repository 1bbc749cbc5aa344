-- SPDX-License-Identifier: MIT
--
-- values.lua - how the shrinker changes arguments.
--
-- Small and equal values are easier to read, and another value may make a step
-- unnecessary, as one large deposit replaces several. But a machine may rely on
-- what its callers send, and a failure with an impossible argument proves no
-- bug. So only declared arguments change, within their ranges, and those of a
-- generator never do.

local Samples = require "raft.internal.fuzz.generate.samples"
local call_arguments = require "raft.internal.fuzz.generate.arguments"
local core = require "raft.core"

local values = {}

local NUMBERS = { 1, 2, 3, 4, 5, 10, 100, 1000, 10000, 100000 }
local WORDS = { "a", "b", "c", "x" }
local PLENTY = 1000000000

local function open(job, at)
  local step = job.steps[at]
  if not step or step.is_generated or job:is_spent() then
    return step, {}
  end
  return call_arguments.of_step(step, job.handlers)
end

-- If a declaration has examples, the machine may understand nothing else.
local function fits(schema, value)
  local listed = schema.choices or schema.examples
  for _, choice in ipairs(listed or {}) do
    if choice == value then
      return true
    end
  end
  return not listed and (schema.kind == "text" or schema.kind == "whole"
    or schema.kind == "number") and Samples.fits(schema, value)
end

-- Calls visit(value, argument, try, at) for each argument, the last one first.
-- try(new, dropped) tries another value, perhaps without some other step.
local function each(job, visit)
  for at = #job.steps, 1, -1 do
    for number = #select(2, open(job, at)), 1, -1 do
      local step, arguments = open(job, at)
      local argument = arguments[number]
      local function try(new, dropped)
        argument.holder[argument.key] = new
        return job:try { [at] = step, [dropped or 0] = false }
      end
      if argument then
        visit(argument.holder[argument.key], argument, try, at)
      end
    end
  end
end

-- Returns the steps from 'first' on in which change(value, name) changes any.
local function changed(job, first, change)
  local changes = {}
  for at = first, #job.steps do
    local step, arguments = open(job, at)
    for _, argument in ipairs(arguments) do
      local new = change(argument.holder[argument.key], argument.name)
      if new and fits(argument.schema, new) then
        argument.holder[argument.key], changes[at] = new, step
      end
    end
  end
  return changes
end

-- Equal values often have to stay equal, as an id that a client has chosen.
local function replace(job, old, new, name)
  return job:try(changed(job, 1, function(value, its_name)
    return value == old and (its_name == name or not name) and new
  end))
end

--- Makes numbers large, so that one deposit can do the work of several.
---@param job raft.fuzz.Job
function values.raise(job)
  each(job, function(old, argument, try)
    local most = math.min(argument.schema.max or 0, PLENTY)
    if type(old) == "number" and old < most and fits(argument.schema, most) then
      try(most)
    end
  end)
end

--- Gives arguments of one name one value, so that one account serves all calls.
---@param job raft.fuzz.Job
function values.unify(job)
  local seen = {}
  each(job, function(old, argument)
    local name = argument.name
    if fits(argument.schema, old) and not argument.schema.choices then
      seen[name] = seen[name] or old
      if seen[name] ~= old then
        replace(job, old, seen[name], type(old) == "number" and name)
      end
    end
  end)
end

--- Drops a step and lowers later numbers by one: ids that have no reference.
---@param job raft.fuzz.Job
function values.renumber(job)
  each(job, function(old, argument, _, at)
    if type(old) ~= "number" or old < 2 or old > #job.steps then
      return
    end
    for dropped = 1, at - 1 do
      local changes = changed(job, dropped, function(value, name)
        return name == argument.name and type(value) == "number"
          and value >= old and value - 1
      end)
      changes[dropped] = false
      if not changes[at] or job:try(changes) then
        return
      end
    end
  end)
end

--- Tries one call with the sum of an argument of two calls.
---@param job raft.fuzz.Job
---@param first integer
---@param second integer
---@return boolean
function values.add(job, first, second)
  for number, other in ipairs((select(2, open(job, second)))) do
    local step, arguments = open(job, first)
    local argument, more = arguments[number], other.holder[other.key]
    local old = argument and argument.schema == other.schema
      and argument.holder[argument.key]
    if type(old) == "number" and type(more) == "number"
       and fits(argument.schema, old + more) then
      argument.holder[argument.key] = old + more
      if job:try { [first] = step, [second] = false } then
        return true
      end
    end
  end
  return false
end

--- Drops a later step, and gives an argument another choice, the value that it
--- has in that step, or the difference: an order is placed as it was amended.
---@param job raft.fuzz.Job
function values.vary(job)
  each(job, function(old, argument, try, at)
    for dropped = at + 1, #job.steps do
      for _, other in ipairs((select(2, open(job, dropped)))) do
        local value = other.holder[other.key]
        local news = argument.schema.choices or { value }
        if type(old) == "number" and type(value) == "number" then
          news = { value, old - value }
        end
        for _, new in ipairs(other.name == argument.name and news or {}) do
          if new ~= old and fits(argument.schema, new) and try(new, dropped)
          then
            return
          end
        end
      end
    end
  end)
end

local function lower_scalar(job, old, argument, try)
  for _, new in ipairs(type(old) == "string" and WORDS or NUMBERS) do
    if type(old) == "string" and #old <= 1
       or type(old) == "number" and new >= math.abs(old) then
      return
    elseif type(old) == "number" and old < 0 then
      new = -new
    end
    if fits(argument.schema, new) and (replace(job, old, new)
       or type(old) == "number" and (try(new)
         or replace(job, old, new, argument.name))) then
      return
    end
  end
end

local function lower_one(job, old, argument, try)
  local schema, absent = argument.schema, nil
  if type(argument.key) == "number" and argument.key < #argument.holder then
    absent = core.null
  end
  if old == absent or schema.is_optional and try(absent) then
    return
  elseif schema.kind == "boolean" and old == true then
    try(false)
  elseif schema.kind == "list" and type(old) == "table" then
    for at = #old, 1, -1 do
      local item = table.remove(old, at)
      if #old < schema.min or not try(old) then
        table.insert(old, at, item)
      end
    end
  elseif fits(schema, old) and not schema.choices then
    lower_scalar(job, old, argument, try)
  end
end

--- Omits optional arguments, and makes lists, strings and numbers small.
---@param job raft.fuzz.Job
function values.lower(job)
  repeat
    local before = job.steps
    each(job, function(old, argument, try)
      lower_one(job, old, argument, try)
    end)
  until job.steps == before
end

return values
