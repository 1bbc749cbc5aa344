-- SPDX-License-Identifier: MIT
--
-- references.lua - finds the arguments that came from an earlier answer or from
-- the state, such as ids. They must follow their origin when steps are dropped
-- or the machine changes.
--
-- An argument is matched by its value. A token, which is a large number or a
-- string that is long or has a digit, is rarely equal by chance, so it matches
-- wherever it occurs, unless a client has sent it first. Any other value needs
-- more evidence, such as names that agree, or a declaration with 'from'. If it
-- only equals the id in an answer, the reference is marked as a guess.

local Script = require "raft.internal.fuzz.save.script"
local call_arguments = require "raft.internal.fuzz.generate.arguments"
local ordered = require "raft.ordered"
local origins = require "raft.internal.fuzz.save.origins"

local references = {}

-- A larger number, or a longer word, is a token: it is rarely equal by chance.
local SMALL, SHORT = 1000, 7
local DEPTH_MAX = 8
local STATES_MAX = 20 -- an outdated token is looked for so many steps back
-- Arguments with these names are never ids.
local AMOUNTS = { amount = true, count = true, n = true, by = true, qty = true,
  quantity = true, price = true, limit = true, size = true }

-- How certain it is that an argument comes from a place in an answer.
local NONE = 0
local GUESS = 1 -- the values may be equal by chance
local LIKELY = 2 -- the value is a token, or the names agree
local NAMED_TOKEN = 3 -- both
local DECLARED = 4 -- 'from' names the command, and the place is an id
local DECLARED_NAME = 5 -- 'from' names the command, and the names agree
local TAKEN = 6 -- the generator takes it from there

---@class raft.fuzz.Played: raft.fuzz.Step
---@field verb string on a cluster, it may also be a fault
---@field name string? for references
---@field is_ok boolean? nil: the call has not ended
---@field answer any
---@field may_fail boolean?
---@field state (fun(): any)? the state before this step
---@field entries integer? the length of the runner's log after this step
---@field background boolean? on a cluster: the next step does not wait for it
---@field prolong boolean? on a cluster: this sleep may last longer
---@field timers table<string, integer>? those that had fired after this pause
---@field fired table<string, integer>? those that it waits for (timers.lua)

local function is_scalar(value)
  return type(value) == "string" or type(value) == "number" and value == value
end

local function is_token(value)
  if type(value) == "number" then
    return value > SMALL
  end
  return #value > SHORT or value:find "%d" ~= nil
end

-- Returns the places of each string and number in a value. A place has the
-- 'outer' place, and its 'key' there, or 'nth' if it is a key itself.
local function places_in(value, places, place, depth)
  if is_scalar(value) then
    places[value] = places[value] or {}
    table.insert(places[value], place)
  elseif type(value) == "table" and depth < DEPTH_MAX then
    for nth, key in ipairs(ordered.keys(value)) do
      places_in(value[key], places, { outer = place, key = key,
        name = type(key) == "string" and key or place.name }, depth + 1)
      if is_scalar(key) and is_token(key) then
        places_in(key, places, { outer = place, nth = nth }, depth)
      end
    end
  end
  return places
end

local function reference_to(place, fields)
  fields.key = place.nth
  while place.outer do
    if not place.nth then
      table.insert(fields, 1, place.key)
    end
    place = place.outer
  end
  return setmetatable(fields, Script.REFERENCE)
end

-- The names "order", "orders" and "order_id" agree.
local function stem(name)
  return name and (name:gsub("s$", ""):gsub("_id$", ""))
end

local function has_record(step, key)
  local state = step.state and step.state()
  for _, field in pairs(type(state) == "table" and state or {}) do
    if type(field) == "table" and type(field[key]) == "table" then
      return true
    end
  end
  return false
end

-- Only in a tree does a command take its own answers. Then its first success
-- has named the root, and the origin has made the record.
local function is_parent(call, argument, origin)
  local first = origin.first
  return first and has_record(first, first.value[argument.key])
    and has_record(call.step, argument.value)
    and not has_record(origin.step, argument.value)
end

-- Ranks a place in an answer as the origin of an argument.
local function rank_answer(call, argument, origin, place)
  local name, schema = argument.name, argument.schema
  local field = place.name or "id"
  local is_id = field == "id" or field:find "_id$"
  local is_named = stem(name) == stem(field)
  local is_from = schema.from and schema.from == origin.handler.name
  if place.nth then
    return argument.is_token and GUESS or NONE
  elseif call.origins[origins.name(call.step.value, name or argument.key)
     .. origins.name(origin.step.value, place.name)] then
    return TAKEN
  elseif is_from and (is_named or is_id) then
    return is_named and DECLARED_NAME or DECLARED
  elseif argument.is_token then
    return is_named and NAMED_TOKEN or LIKELY
  elseif schema.from or AMOUNTS[name] or argument.is_chosen then
    return NONE
  elseif is_named or is_id and name and (name:find "_id$"
     or name == origin.handler.name) then
    return LIKELY
  elseif is_id and type(argument.value) == "string" then
    return argument.is_new and GUESS or NONE
  elseif schema.kind or not is_id then
    return NONE
  elseif call.handler == origin.handler then
    return is_parent(call, argument, origin) and GUESS or NONE
  end
  return GUESS
end

local function from_answer(calls, argument)
  local best, choice = NONE, nil
  for at = #calls - 1, 1, -1 do
    local origin = calls[at]
    -- An answer that repeats an argument is not its origin.
    for _, place in ipairs(origin.answers[argument.value] or {}) do
      local rank = rank_answer(calls[#calls], argument, origin, place)
      local sent = origin.sent[argument.value]
      if rank > best and not (sent and (argument.is_token
         or sent.name and sent.name == place.name)) then
        best, choice = rank, reference_to(place, { of = "answer",
          step = origin.step.name, was = argument.value,
          is_guess = rank == GUESS })
      end
    end
  end
  return choice
end

-- Puts the other arguments into a path, as in trips[trip].call, and counts
-- them. Returns -1 if the path has a key that belongs to another record.
local function anchor(call, argument, reference, chosen)
  local count = 0
  for at, key in ipairs(reference) do
    local other = call.sent[key]
    if other and other ~= argument then
      reference[at], count = other.holder[other.key], count + 1
    elseif (type(key) == "number" or chosen[key]) and not argument.is_token then
      return -1
    end
  end
  return count
end

local function from_state(calls, argument, chosen)
  if argument.is_chosen or AMOUNTS[argument.name] then
    return nil
  end
  for at = #calls, math.max(#calls - STATES_MAX, 1), -1 do
    local call, best, choice = calls[at], -1, nil
    call.states = call.states
      or places_in(call.step.state and call.step.state(), {}, {}, 0)
    for _, place in ipairs(call.states[argument.value] or {}) do
      if argument.is_token
         or place.name and stem(place.name) == stem(argument.name) then
        local reference = reference_to(place, { of = "state",
          step = at < #calls and call.step.name or nil, was = argument.value })
        local count = anchor(calls[#calls], argument, reference, chosen)
        if count > best then
          best, choice = count, reference
        end
      end
    end
    if choice then
      return choice
    end
  end
end

---@param chosen table<any, table> the names under which clients sent a value
local function link_call(calls, arguments, chosen)
  local call, open = calls[#calls], {}
  for _, argument in ipairs(arguments) do
    local value = argument.holder[argument.key]
    if is_scalar(value) and not argument.schema.choices then
      argument.value, call.sent[value] = value, call.sent[value] or argument
      argument.is_token = is_token(value) and not chosen[value]
        and not AMOUNTS[argument.name] and value ~= argument.schema.max
      argument.is_new = not chosen[value]
      argument.is_chosen = chosen[value] and chosen[value][argument.name]
      local reference = from_answer(calls, argument)
      if reference then
        argument.holder[argument.key] = reference
      else
        table.insert(open, argument)
      end
    end
  end
  for _, argument in ipairs(open) do
    local reference = call.step.state and not call.step.is_generated
      and from_state(calls, argument, chosen)
    if reference then
      argument.holder[argument.key] = reference
    elseif call.step.is_ok then
      chosen[argument.value] = chosen[argument.value] or {}
      chosen[argument.value][argument.name or ""] = true
    end
  end
end

--- Copies played steps, with names, and with references in their values.
---@param played raft.fuzz.Played[]
---@param handlers raft.fuzz.Handlers
---@return raft.fuzz.Played[]
function references.link(played, handlers)
  local steps, calls, chosen, firsts = {}, {}, {}, {}
  for at, original in ipairs(played) do
    local step, arguments, handler = call_arguments.of_step(original, handlers)
    step.name = (handler and handler.name or "step") .. "_" .. at
    steps[at], calls[at] = step, { step = step, handler = handler or {},
      sent = {}, answers = places_in(step.is_ok and step.answer, {}, {}, 0),
      origins = step.is_generated and handlers.origins or {} }
    if handler and step.is_ok then
      firsts[handler] = firsts[handler] or original
      calls[at].first = firsts[handler]
    end
    link_call(calls, arguments, chosen)
  end
  return steps
end

return references
