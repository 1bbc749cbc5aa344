-- SPDX-License-Identifier: MIT
--
-- parts.lua - converts a history to the form that core/check searches.
--
-- The model converts each operation to an action of the C checker, such as
-- "read". The operations on one key form a "part", and each part is searched
-- separately.

local core = require "raft.core"
local models = require "raft.internal.checker.models"
local limits = require "raft.internal.support.user_code.limits"
local messages = require "raft.internal.support.messages"
local ordered = require "raft.ordered"
local tables = require "raft.internal.support.tables"

local check_parts = {}

local STEP = 50000 -- operations between two calls of 'watch'

--- A history divided into parts, normally one per key, that are checked
--- separately.
---@class Parts
---@field count integer how many parts there are
---@field ids table see models.new_ids
---@field is_united boolean all keys are searched together as one part, with a
--- separate state (a "component") for each key
---@field set raft.core.Parts
---@field history History
---@field model table
---@field chains integer[] see checker/ties.lua
local Parts = {}
Parts.__index = Parts

local function describe(operation)
  return ("operation %d (process %s, %s%s)"):format(operation.number,
    tostring(operation.process), operation.f,
    operation.line and ", line " .. operation.line or "")
end

--- Returns the error message for an operation that the model does not support.
---@param model table
---@param f any the name of the operation
---@return string
function check_parts.unknown_word(model, f)
  local list = ordered.keys(model.words)
  return (select(2, messages.expected(("one of %s of model %s"):format(
    table.concat(list, ", "), model.name), f)))
end

-- Converts an operation to an action of the C checker, such as "read", and up
-- to two arguments. Returns nil if the operation can be ignored, or nil and a
-- message if it is invalid.
local function convert(model, operation, ids)
  local word = model.word and model:word(operation)
    or model.words and model.words[operation.f]
  if not word then
    return nil, ("%s: %s"):format(describe(operation),
      check_parts.unknown_word(model, operation.f))
  end
  local action, first, second = word(operation, ids)
  if action == nil and first ~= nil then
    return nil, describe(operation) .. ": " .. first
  end
  return action, first, second
end

--- Converts an operation to an element of Slice.entries.
---@param model table
---@param operation table
---@param ids table see models.new_ids
---@return table? entry nil: the operation can be ignored
function check_parts.entry(model, operation, ids)
  local action, first, second = convert(model, operation, ids)
  return action and { action = action, first = first, second = second,
    operation = operation } or nil
end

-- Returns the history's calls and returns in the order that the search must
-- respect. A stale read may see old data, so its call is moved back in time by
-- the maximum age that the read accepts.
local function in_order(history)
  local list = history:events()
  if not history.has_ages then
    return list
  end
  local before, moved = {}, {}
  for _, event in ipairs(list) do
    if not event.time then
      local operation = history:operation(event.operation)
      return nil, describe(operation) .. ": expected a time of each event,"
        .. " where reads have an age, got none", operation
    end
  end
  for i, event in ipairs(list) do
    if event.type == "invoke" and event.age then
      local at = i
      while at > 1 and list[at - 1].time >= event.time - event.age do
        at = at - 1
      end
      before[at] = before[at] or {}
      table.insert(before[at], event)
    end
  end
  for i, event in ipairs(list) do
    tables.append(moved, before[i])
    if not (event.type == "invoke" and event.age) then
      moved[#moved + 1] = event
    end
  end
  return moved
end

-- Returns the key of an operation; nil if the model has no keys.
local function key_of(model, operation)
  if not model.keyed then
    return nil
  elseif model.key then
    return model.key(operation)
  end
  return operation.key
end

-- Adds an operation to the part for its key. Returns true, or nil and a
-- message.
local function add(set, model, operation, ids, chain)
  local action, first, second = convert(model, operation, ids)
  if not action then
    return not first or nil, first
  end
  local ok, refused = set:add(operation.number, key_of(model, operation),
    action, first, second, chain)
  if not ok then
    return nil, describe(operation) .. ": key: "
      .. refused:gsub("^value: ", "")
  end
  return true
end

-- Adds each call and return event, in order, to the part for its key.
local function add_events(set, history)
  local record = rawget(history, "record")
  if record then
    return set:events(record)
  elseif history.add_events and not history.has_ages then
    history.add_events(set)
    return true
  end
  local list, message, culprit = in_order(history)
  for _, event in ipairs(list or {}) do
    if event.type == "invoke" or event.type == "ok" then
      set:event(event.operation, event.type == "ok")
    end
  end
  return list and true, message, culprit
end

--- Divides a history into parts, one for each key.
---@param history History
---@param model table
---@param unite boolean whether to put all operations into one part
---@param watch fun(count: integer, bytes: integer): boolean is called
--- periodically with the number of operations added and their memory use; it
--- returns false to abort
---@return Parts? parts nil without a message: 'watch' returned false
---@return string? message
---@return table? operation the operation that does not fit the model
function check_parts.divide(history, model, unite, watch)
  local set, ids, chains = core.parts(), models.new_ids(), history.chains or {}
  if history.has_ages then
    history:events() -- builds the Lua tables of a history read from a file
  end
  for number, operation in history:each() do
    limits.step()
    if operation.outcome ~= "fail" then
      local ok, message = add(set, model, model.ask
        and history:operation(number) or operation, ids, chains[number])
      if not ok then
        return nil, message, history:operation(number)
      end
    end
    if number % STEP == 0 and not watch(number, set:bytes()) then
      set:close()
      return nil
    end
  end
  local ok, message, culprit = add_events(set, history)
  if not ok then
    return nil, message, culprit
  end
  local parts = setmetatable({ set = set, history = history, model = model,
    ids = ids, is_united = unite, count = set:finish(unite), chains = chains },
    Parts)
  return parts
end

--- Returns the memory that the parts need, in bytes.
function Parts:bytes()
  return self.set:bytes()
end

--- Frees the memory of the parts.
function Parts:close()
  self.set:close()
end

-- ---- one part of a history -------------------------------------------------

--- The operations of a history that are checked together, normally those on one
--- key. They are stored in C (core/check).
---@class Part
---@field parts Parts
---@field index integer
local Part = {}
Part.__index = Part

---@param index integer from 1
---@return Part
function Parts:part(index)
  return setmetatable({ parts = self, index = index }, Part)
end

--- Starts the search for a linearization of these operations.
---@param options table initial, states, bytes, …: see core.parts
---@return raft.core.Search?
function Part:open(options)
  return self.parts.set:search(self.index, options)
end

--- Returns an operation of the history.
---@param position integer the operation's index within this part, from 1
---@return table
function Part:operation(position)
  return self.parts.history:operation(
    (self.parts.set:operation(self.index, position)))
end

--- Returns the key of the part's first operation. Its other operations have the
--- same key, unless all keys are searched together (Parts.is_united).
function Part:key()
  return key_of(self.parts.model, self:operation(1))
end

--- Returns how many calls and returns this part has, and the index of 'event'
--- among them.
---@param event integer i for the call of operation i, -i for its return
---@return integer count
---@return integer? position
function Part:events(event)
  return self.parts.set:place(self.index, event)
end

--- Returns the call and return events with the indexes 'first' to 'last'.
---@param first integer
---@param last integer
---@return integer[] events see Slice
function Part:list(first, last)
  return self.parts.set:list(self.index, first, last)
end

--- Returns an operation together with the checker action that it converts to.
---@param position integer
---@return table entry see Slice
function Part:entry(position)
  local number, component = self.parts.set:operation(self.index, position)
  local entry = assert(check_parts.entry(self.parts.model,
    self.parts.history:operation(number), self.parts.ids))
  entry.component, entry.chain = component - 1, self.parts.chains[number]
  return entry
end

--- An operation of a built-in model. A moment is an index in the part's events.
---@class PartStep
---@field position integer in the part
---@field action string
---@field bytes string the action's first argument
---@field chain integer? see checker/ties.lua
---@field call integer the moment of its call
---@field finish number that of its return, or math.huge

--- Returns all operations, for the checks that need no search.
---@return PartStep[] steps by position
---@return integer[] events see Slice
function Part:steps()
  local set, steps = self.parts.set, {}
  local events = self:list(1, (self:events(1)))
  for moment, event in ipairs(events) do
    limits.step()
    if event > 0 then
      local action, bytes, chain = set:action(self.index, event)
      steps[event] = { position = event, action = action, bytes = bytes,
        chain = chain, call = moment, finish = math.huge }
    else
      steps[-event].finish = moment
    end
  end
  return steps, events
end

--- A section of a Part, held in Lua tables. In 'events', i stands for the call
--- of entry i and -i for its return.
---@class Slice
---@field entries { action: string, first: any, second: any, operation: table,
---  component: integer?, chain: integer? }[]
---@field events integer[]
local Slice = {}
Slice.__index = Slice

---@param entries table[]
---@param events integer[]
---@return Slice
function check_parts.slice(entries, events)
  return setmetatable({ entries = entries, events = events }, Slice)
end

--- Returns some of a part's operations.
---@param positions integer[]
---@return Slice
function Part:only(positions)
  local entries, events, renamed = {}, {}, {}
  for i, position in ipairs(positions) do
    entries[i] = self:entry(position)
    renamed[position], renamed[-position] = i, -i
  end
  for _, event in ipairs(self:list(1, (self:events(1)))) do
    if renamed[event] then
      table.insert(events, renamed[event])
    end
  end
  return check_parts.slice(entries, events)
end

--- Returns a queue's part without the enqueues of unknown outcome whose element
--- nobody has dequeued. They may never have happened, so an order of the rest
--- is an order of the part. The reverse does not hold.
---@return Slice? slice nil: there are no such enqueues
function Part:without_unread()
  local all, entries, is_taken = self:list(1, (self:events(1))), {}, {}
  for _, event in ipairs(all) do
    if event > 0 then
      entries[event] = self:entry(event)
      if entries[event].action == "take" then
        is_taken[entries[event].first] = true
      end
    end
  end
  local kept = {}
  for _, event in ipairs(all) do
    local entry = entries[event]
    if entry and (entry.action ~= "append" or entry.operation.outcome == "ok"
       or is_taken[entry.first]) then
      table.insert(kept, event)
    end
  end
  return #kept < #entries and self:only(kept) or nil
end

--- Starts a search; see Part:open.
function Slice:open(options)
  local actions, firsts, seconds, components, chains = {}, {}, {}, {}, {}
  for i, entry in ipairs(self.entries) do
    actions[i], firsts[i] = entry.action, entry.first
    seconds[i] = entry.second or false
    components[i], chains[i] = entry.component or 0, entry.chain
  end
  return core.check {
    actions = actions, firsts = firsts, seconds = seconds,
    components = components, events = self.events, initial = options.initial,
    states = options.states, bytes = options.bytes, exact = options.exact,
    fail_at = options.fail_at, chains = chains,
  }
end

--- Returns an operation; see Part:operation.
function Slice:operation(position)
  return self.entries[position].operation
end

return check_parts
