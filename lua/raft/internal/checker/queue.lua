-- SPDX-License-Identifier: MIT
--
-- queue.lua - decides in linear time whether the history of one queue is
-- linearizable, if no element is enqueued twice.
--
-- An element is certainly in the queue from the return of its enqueue to the
-- call of its dequeue. The history is linearizable unless a dequeue returns
--
--   - an element that was not enqueued yet, or that another has returned,
--   - an element, while one that was enqueued before it is certainly there, or
--   - nothing, while at each moment some element is certainly there.
--
-- Sources: Henzinger, Sezgin & Vafeiadis 2013, "Aspect-oriented linearizability
-- proofs"; Bouajjani et al. 2015, "On reducing linearizability to state
-- reachability".
--
-- An enqueue with an unknown outcome never returns, so its element is never
-- certainly there. A dequeue with an unknown outcome may have taken an element
-- that is "missing": acknowledged, but never returned. Whatever needs one
-- missing element gone also needs those gone that were acknowledged earlier. So
-- it is best to give the nth such dequeue the nth missing element.

local conflict = require "raft.internal.checker.conflict"
local shown = require("raft.internal.checker.promises.objects").shown

local check_queue = {}

local ID = 4 -- bytes of an element's id, see models.new_ids
local ORDERED_MAX = 24 -- operations of a counterexample that shows an order

--- An element is the step that enqueues it. An initial one has no 'position'.
---@class QueueElement: PartStep
---@field dequeue PartStep? the first that has returned it
---@field leaves number it is certainly in the queue until this moment
---@field rank integer? its number among the missing elements
---@field ahead QueueElement? the holder at the moment of its call

---@class QueueHistory
---@field events integer[]
---@field steps PartStep[]
---@field initial QueueElement[]
---@field elements table<string, QueueElement> by id
---@field unknown PartStep[] dequeues with an unknown outcome, by their calls
---@field missing QueueElement[] in the order of their acknowledgements
---@field holders QueueElement[] by moment: of the elements acknowledged by
--- then, the last to leave

-- Returns nil if an element is enqueued twice.
local function collect(part, initial)
  local self = { initial = {}, elements = {}, unknown = {}, missing = {},
    holders = {} }
  self.steps, self.events = part:steps()
  local enqueues = {}
  for at = 1, #initial, ID do
    table.insert(enqueues, { bytes = initial:sub(at, at + ID - 1), call = 0 })
    table.insert(self.initial, enqueues[#enqueues])
  end
  for _, event in ipairs(self.events) do
    local step = self.steps[event]
    if step and step.action == "append" then
      enqueues[#enqueues + 1] = step
    elseif step and step.action == "take_any" then
      table.insert(self.unknown, step)
    end
  end
  for _, element in ipairs(enqueues) do
    if self.elements[element.bytes] then
      return nil
    end
    self.elements[element.bytes] = element
  end
  return self
end

-- ---- the verdict -----------------------------------------------------------

---@class QueueViolation
---@field dequeue PartStep its result cannot be explained
---@field elements QueueElement[] those that take part
---@field text string

local function violation(dequeue, elements, form, ...)
  return { dequeue = dequeue, elements = elements, text = form:format(...) }
end

-- Gives each element its dequeue. Returns a violation if a dequeue fits none.
local function pair(self, name)
  for moment, event in ipairs(self.events) do
    local step = self.steps[-event]
    if step and step.action == "take" then
      local element = self.elements[step.bytes]
      if not element or element.call > moment then
        return violation(step, { element },
          "%s was dequeued, but had not been enqueued", name(step))
      elseif element.dequeue then
        return violation(step, { element }, "%s was dequeued twice", name(step))
      end
      element.dequeue = step
    end
  end
end

-- Notes that an element is certainly in the queue. Returns the new holder.
local function acknowledge(self, element, holder)
  local dequeue = element.dequeue
  if not dequeue then
    table.insert(self.missing, element)
    element.rank = #self.missing
    dequeue = self.unknown[element.rank]
  end
  element.leaves = dequeue and dequeue.call or math.huge
  if holder and holder.leaves >= element.leaves then
    return holder
  end
  return element
end

-- Returns elements of which one is in the queue at each moment of a dequeue.
local function cover_of(self, dequeue)
  local cover, moment = {}, dequeue.call
  while moment < dequeue.finish do
    table.insert(cover, self.holders[moment])
    moment = self.holders[moment].leaves
  end
  return cover
end

-- Returns the first dequeue that overtakes an element or wrongly finds none.
local function sweep(self, name)
  local holder, emptied = nil, 0 -- the last moment at which it may be empty
  for _, element in ipairs(self.initial) do
    element.ahead, holder = holder, acknowledge(self, element, holder)
  end
  for moment, event in ipairs(self.events) do
    local step = self.steps[math.abs(event)]
    if event > 0 then
      if step.action == "append" then
        step.ahead = holder
      end
    elseif step.action == "append" then
      holder = acknowledge(self, step, holder)
    elseif step.action == "take" then
      local element = self.elements[step.bytes]
      if element.ahead and element.ahead.leaves > moment then
        return violation(step, { element.ahead, element },
          "%s was dequeued while the older %s was in the queue", name(element),
          name(element.ahead))
      end
    elseif emptied < step.call then
      local cover = cover_of(self, step)
      return violation(step, cover, "a dequeue found nothing while %s%s was in"
        .. " the queue", name(cover[1]), cover[2] and " or another" or "")
    end
    self.holders[moment] = holder
    if not holder or holder.leaves <= moment then
      emptied = moment
    end
  end
end

-- ---- the explanation -------------------------------------------------------

-- Returns the steps that show a violation, as a set, and a sentence about it.
-- A missing element is only certainly there because the earlier missing ones
-- use up the dequeues with an unknown outcome, so these all take part.
local function proof_of(self, anomaly)
  local proof, rank, unknown = { [anomaly.dequeue] = true }, 0, 0
  for _, element in ipairs(anomaly.elements) do
    proof[element], proof[element.dequeue or element] = true, true
    rank = math.max(rank, element.rank or 0)
  end
  for _, step in ipairs(rank > 0 and self.unknown or {}) do
    if step.call < anomaly.dequeue.finish then
      proof[step], unknown = true, unknown + 1
    end
  end
  if unknown == 0 then
    return proof, anomaly.text
  end
  for i = 1, rank do
    proof[self.missing[i]] = true
  end
  return proof, ("%s, unless a dequeue with an unknown outcome took it. But"
    .. " those dequeues (%d) are too few or too late for the elements that"
    .. " were never delivered (%d)"):format(anomaly.text, unknown, rank)
end

-- An order of a queue stays valid without all operations on some elements. So
-- the counterexample leaves out the others, also from the initial state.
local function explain(self, anomaly, part, setting)
  local proof, text = proof_of(self, anomaly)
  local positions, initial, is_suspect = {}, {}, {}
  for position, step in ipairs(self.steps) do
    if proof[step] then
      table.insert(positions, position)
      is_suspect[step.bytes] = true
    end
  end
  for _, element in ipairs(self.initial) do
    if proof[element] then
      table.insert(initial, element.bytes)
    end
  end
  local example
  if #positions <= ORDERED_MAX then
    example = conflict.ordered(part, positions, { ids = setting.ids,
      initial = table.concat(initial), limits = setting.limits })
  else
    example = conflict.unordered(part, positions, anomaly.dequeue.position)
  end
  example.summary = text
  return example, is_suspect
end

-- Returns whether two operations of a process overlap; see checker/ties.lua.
local function has_tied_steps(self)
  local finishes = {} -- by chain
  for _, event in ipairs(self.events) do
    local step = self.steps[event]
    if step and step.chain then
      if step.call < (finishes[step.chain] or 0) then
        return true
      elseif step.finish < math.huge then
        finishes[step.chain] = step.finish
      end
    end
  end
  return false
end

--- Decides the history of one queue.
---@param part Part the operations on one key
---@param setting table see solve in checker/search.lua
---@return "linearizable"|"not"|nil verdict nil: only a search can tell, because
--- an element is enqueued twice, or a coarse clock hides a process's order
---@return Counterexample?
---@return table<string, true>? ids of the counterexample's elements
function check_queue.decide(part, setting)
  local self = collect(part, setting.initial)
  if not self then
    return nil
  end
  local function name(step)
    return shown(setting.ids.values[step.bytes])
  end
  local anomaly = pair(self, name) or sweep(self, name)
  if anomaly then
    return "not", explain(self, anomaly, part, setting)
  elseif not has_tied_steps(self) then
    return "linearizable"
  end
end

return check_queue
