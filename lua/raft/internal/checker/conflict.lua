-- SPDX-License-Identifier: MIT
--
-- conflict.lua - counterexamples for the checks that need no search of states.

local counterexample = require "raft.internal.checker.counterexample"
local search = require "raft.internal.checker.search"

local conflict = {}

local STATES = 200000 -- the limit of the search for the longest order

local copy_of, steps_of = counterexample.copy_of, counterexample.steps_of

--- Builds a counterexample without an order, from operations that are known to
--- contradict each other.
---@param part Part
---@param positions integer[] of these operations in the part
---@param blocked integer? the position to blame; default: the last to return
---@return Counterexample
function conflict.unordered(part, positions, blocked)
  local made = { operations = {}, earlier = 0, order = {}, skipped = 0,
    others = -#positions, is_unordered = true }
  for _, event in ipairs(part:list(1, (part:events(1)))) do
    made.others = made.others + (event > 0 and 1 or 0)
  end
  table.sort(positions)
  for i, position in ipairs(positions) do
    local operation = part:operation(position)
    local copy = copy_of(operation, operation.outcome == "ok")
    made.operations[i] = copy
    if (copy.finish or 0) > (made.blocked and made.blocked.finish or 0) then
      made.blocked = copy
    end
  end
  if blocked then
    made.blocked = copy_of(part:operation(blocked), true)
  end
  return made
end

--- Like unordered, but adds their longest order if a short search finds it.
---@param part Part
---@param positions integer[]
---@param setting table see solve in checker/search.lua
---@return Counterexample
function conflict.ordered(part, positions, setting)
  local made = conflict.unordered(part, positions)
  local slice, model = part:only(positions), part.parts.model
  local furthest = search.solve(slice, model, { initial = setting.initial,
    limits = { states = STATES, bytes = setting.limits.bytes, exact = true }
  }, true).furthest
  made.first_state = model.shown(setting.initial, setting.ids)
  made.state = made.first_state
  if furthest and furthest.blocked then
    made.order, made.skipped = steps_of({ model = model, ids = setting.ids },
      slice, furthest)
    made.blocked = copy_of(slice:operation(furthest.blocked), true)
    made.is_unordered = nil
    if made.order[1] then
      made.state = made.order[#made.order].state
    end
  end
  if furthest then
    furthest.search:close()
  end
  return made
end

return conflict
