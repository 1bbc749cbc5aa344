-- SPDX-License-Identifier: MIT
--
-- counterexample.lua - finds the reason why a history is not linearizable.
--
-- This module finds the shortest prefix of the history that is not
-- linearizable, and then removes irrelevant operations. To test whether an
-- operation is relevant, it "frees" the operation: a read is dropped, and a
-- write may take effect at any time or never. If the prefix is still not
-- linearizable, the operation is irrelevant.
--
-- An "event" is the call or the return of an operation. In lists of events, i
-- stands for the call of operation i, and -i for its return.

local parts = require "raft.internal.checker.parts"
local search = require "raft.internal.checker.search"
local tables = require "raft.internal.support.tables"

local check_counterexample = {}

local TRY_STATES = 5000 -- states to visit in one attempt at shrinking
local ALL_STATES = 200000 -- states to visit in all attempts together
-- A counterexample shows the longest sequence of operations that the model
-- accepts. Of a sequence that is longer than STEPS, only the last STEPS
-- operations are shown.
local STEPS = 2000

-- If a key has more than LARGE events (calls and returns), only a window of
-- them is examined: from BEFORE events before to AFTER events after the return
-- that the search could not linearize.
local LARGE, BEFORE, AFTER = 4000, 100, 1000

-- ---- cutting large parts ---------------------------------------------------

-- Finds the shortest prefix of 'order', a partial linearization, that contains
-- every operation that returned before the event 'first'. Returns the length of
-- that prefix, the set of its operations, and a list of the operations outside
-- it that are still pending at 'first'.
local function before(part, first, order)
  local returned, taken, waiting, count = {}, {}, {}, 0
  local events = part:list(1, first - 1)
  for _, event in ipairs(events) do
    returned[-event] = true
  end
  for i, position in ipairs(order) do
    count = returned[position] and i or count
  end
  for i = 1, count do
    taken[order[i]] = true
  end
  for _, event in ipairs(events) do
    if event > 0 and not returned[event] and not taken[event] then
      waiting[#waiting + 1] = event
    end
  end
  return count, taken, waiting
end

-- Copies the operations of one key ('part', with 'count' events) into Lua
-- tables (a Slice). 'stuck' is the return event that the search could not
-- linearize. If there are more than LARGE events, only the operations around
-- 'stuck' are copied. Earlier operations are replaced by the state that they
-- produce in the longest linearization found ('furthest'). Returns the slice,
-- its initial state, and the number of operations replaced.
local function slice_of(part, setting, furthest, count, stuck)
  local first, last, initial = 1, count, setting.initial
  local earlier, taken, waiting = 0, {}, {}
  if count > LARGE and not part.parts.is_united then
    first = math.max(1, stuck - BEFORE)
    last = math.min(count, stuck + AFTER)
    earlier, taken, waiting = before(part, first, furthest.order)
    if earlier > 0 then
      initial = search.state(furthest, part.parts.model, earlier)
    end
  end
  local entries, events, at = {}, {}, {}
  local function call(position)
    entries[#entries + 1] = part:entry(position)
    at[position] = #entries
    events[#events + 1] = #entries
  end
  for _, position in ipairs(waiting) do
    call(position)
  end
  for _, event in ipairs(part:list(first, last)) do
    if event > 0 then
      call(event)
    elseif not taken[-event] then
      events[#events + 1] = -at[-event]
    end
  end
  return parts.slice(entries, events), initial, earlier
end

-- ---- removing operations ---------------------------------------------------

-- Returns the entry of a Slice that stands for 'operation' as if it had never
-- been answered. Returns false for a read, because an unanswered read
-- constrains nothing.
local function as_unknown(self, operation)
  local known = self.weak[operation]
  if known == nil then
    known = parts.entry(self.model, {
      number = operation.number, process = operation.process,
      f = operation.f, key = operation.key, input = operation.input,
      line = operation.line,
    }, self.ids) or false
    if known then
      known.operation = operation
    end
    self.weak[operation] = known
  end
  return known
end

-- Returns a copy of the examined history that ends at event 'last'. The
-- operations in 'freed' get an unknown outcome and may take effect at any time.
local function shortened(self, last, freed)
  local part = parts.slice({}, {})
  local at, returned = {}, {}
  for i = 1, last do
    returned[-self.part.events[i]] = true
  end
  local function call(index, entry)
    if entry then
      entry.component = self.part.entries[index].component
      entry.chain = self.part.entries[index].chain
      part.entries[#part.entries + 1] = entry
      at[index] = #part.entries
      part.events[#part.events + 1] = at[index]
    end
  end
  for i = 1, last do
    local index = self.part.events[i]
    if freed[index] then
      call(index, as_unknown(self, self.part.entries[index].operation))
    end
  end
  for i = 1, last do
    local index = self.part.events[i]
    if index < 0 and at[-index] and not freed[-index] then
      part.events[#part.events + 1] = -at[-index]
    elseif index > 0 and not freed[index] then
      local entry = self.part.entries[index]
      call(index, returned[index] and entry
        or as_unknown(self, entry.operation))
    end
  end
  return part
end

-- Returns true if a search proves that the history up to event 'last' is not
-- linearizable, even if the operations in 'freed' may take effect at any time.
-- Always returns false once the searches have visited ALL_STATES states in
-- total.
local function fails(self, last, freed)
  if self.spent >= ALL_STATES then
    return false
  end
  local outcome = search.solve(shortened(self, last, freed), self.model,
    self.setting)
  self.spent = self.spent + outcome.states
  return outcome.verdict == "not"
end

-- Finds the shortest non-linearizable prefix with at least 'low' events. Event
-- number 'low' is the return at which the original check of the history failed.
-- The prefix may have to be longer, because the contradiction may depend on the
-- result of an operation that returns later. Returns the length of the prefix,
-- and whether a search proved that it is not linearizable.
local function shortest(self, low)
  local high, step = #self.part.events, 8
  if fails(self, low, {}) then
    return low, true
  end
  while low + step < high and not fails(self, low + step, {}) do
    low, step = low + step, step * 2
  end
  if low + step < high then
    high = low + step
  elseif not fails(self, high, {}) then
    return high, false
  end
  while low + 1 < high do
    local middle = math.floor((low + high) / 2)
    if fails(self, middle, {}) then
      high = middle
    else
      low = middle
    end
  end
  return high, true
end

-- Adds as many operations of the list 'left' as possible to 'freed', the set of
-- irrelevant operations. An operation is irrelevant if the history stays
-- non-linearizable when its timing and result are ignored. Large groups are
-- tried first.
local function free_some(self, last, left, freed)
  local size = #left
  while size >= 1 do
    local rest, from = {}, 1
    while from <= #left do
      local to = math.min(from + size - 1, #left)
      for i = from, to do
        freed[left[i]] = true
      end
      if not fails(self, last, freed) then
        for i = from, to do
          freed[left[i]] = nil
          rest[#rest + 1] = left[i]
        end
      end
      from = to + 1
    end
    left = rest
    size = size > 1 and math.ceil(size / 2) or 0
  end
end

-- Finds the operations that are irrelevant to the failure. The read operations
-- are tried first, because dropping a read shrinks the search, whereas letting
-- a write take effect at any time multiplies the possible orders.
local function free_operations(self, last)
  local looks, changes, freed = {}, {}, {}
  for i = 1, last do
    local index = self.part.events[i]
    if index > 0 and index ~= -self.part.events[last] then
      local list = as_unknown(self, self.part.entries[index].operation)
        and changes or looks
      list[#list + 1] = index
    end
  end
  free_some(self, last, looks, freed)
  free_some(self, last, changes, freed)
  return freed
end

-- Copies an operation for the result. Unless 'returned' is set, the copy has an
-- unknown outcome.
local function copy_of(operation, returned)
  local output -- false is a valid output, so "and/or" cannot be used
  if returned then
    output = operation.output
  end
  return {
    number = operation.number, process = operation.process, f = operation.f,
    key = operation.key, input = operation.input,
    output = output,
    outcome = returned and "ok" or "unknown", line = operation.line,
    call = operation.call, finish = returned and operation.finish or nil,
    call_time = operation.call_time,
    end_time = returned and operation.end_time or nil,
  }
end

local function remaining(self, last, freed)
  local list, returned, others = {}, {}, 0
  for i = 1, last do
    returned[-self.part.events[i]] = true
  end
  for i = 1, last do
    local index = self.part.events[i]
    if index > 0 and not freed[index] then
      list[#list + 1] = copy_of(self.part.entries[index].operation,
        returned[index])
    elseif index > 0 then
      others = others + 1
    end
  end
  return list, others
end

-- Returns the last operations of the longest partial linearization, each with
-- its resulting state, and the number of earlier operations left out.
local function steps_of(self, part, furthest)
  local list, count = {}, #furthest.order
  for i = math.max(1, count - STEPS + 1), count do
    list[#list + 1] = {
      operation = copy_of(part:operation(furthest.order[i]), true),
      state = self.model.shown(search.state(furthest, self.model, i),
        self.ids),
    }
  end
  return list, count - #list
end

-- Returns the index in slice.events at which an operation returns.
local function return_of(slice, number)
  for i, event in ipairs(slice.events) do
    if event < 0 and slice.entries[-event].operation.number == number then
      return i
    end
  end
  return #slice.events
end

--- A set of operations whose results no order can explain.
---@class Counterexample
---@field operations table[] the operations in the set, with fields as in
--- history:operation, except that 'outcome' is "ok" or "unknown"
---@field blocked table the operation whose return cannot be explained
---@field others integer how many operations were left out, since they do not
---  matter
---@field earlier integer how many operations were cut off the start of a long
--- history
---@field first_state any the state after the operations counted in 'earlier';
--- if there are none, the initial state
---@field order table[] the longest partial linearization; each step has an
--- 'operation' and the 'state' after it
---@field skipped integer how many steps were omitted from the start of 'order'
---@field state any the state after the last operation in 'order'
---@field is_unordered boolean? no search has run, so 'order' is empty
---@field summary string? what a queue has done wrong
---@field lost any[]? elements of a set that its last read lacks
---@field unexpected any[]? elements of a set that were read, but never added

check_counterexample.copy_of, check_counterexample.steps_of = copy_of, steps_of

--- Builds the counterexample for a part of a history (normally one key) that is
--- not linearizable.
---@param part Part see checker/parts.lua
---@param model table
---@param setting table see solve in checker/search.lua
---@param furthest Furthest how far the search got
---@return Counterexample?
function check_counterexample.make(part, model, setting, furthest)
  if not furthest.blocked then
    return nil -- out of memory before the offending operation was found
  end
  local limits = tables.copy(setting.limits)
  limits.states = math.min(limits.states, TRY_STATES)
  limits.progress = nil
  local count, stuck = part:events(-furthest.blocked)
  local slice, initial, earlier = slice_of(part, setting, furthest, count,
    stuck)
  local self = {
    part = slice, model = model, ids = setting.ids, weak = {}, spent = 0,
    setting = { initial = initial, ids = setting.ids, limits = limits },
  }
  local blocked = part:operation(furthest.blocked)
  local low = return_of(slice, blocked.number)
  local last, is_proven = shortest(self, low)
  local freed = is_proven and free_operations(self, last) or {}
  limits.exact = true
  local small = shortened(self, last, freed)
  local outcome = search.solve(small, model, self.setting, true)
  local result = { earlier = earlier,
    first_state = model.shown(initial, setting.ids) }
  result.operations, result.others = remaining(self, last, freed)
  result.order, result.skipped = steps_of(self,
    outcome.furthest and small or part, outcome.furthest or furthest)
  local final = result.order[#result.order]
  result.state = final and final.state
  if not final then
    result.state = result.first_state
  end
  result.blocked = copy_of(is_proven
    and slice.entries[-slice.events[last]].operation or blocked, true)
  if outcome.furthest then
    outcome.furthest.search:close()
  end
  return result
end

return check_counterexample
