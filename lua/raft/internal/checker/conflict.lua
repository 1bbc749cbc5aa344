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
  local example = { operations = {}, earlier = 0, order = {}, skipped = 0,
    others = -#positions, is_unordered = true }
  for _, event in ipairs(part:list(1, (part:events(1)))) do
    example.others = example.others + (event > 0 and 1 or 0)
  end
  table.sort(positions)
  for i, position in ipairs(positions) do
    local operation = part:operation(position)
    local copy = copy_of(operation, operation.outcome == "ok")
    example.operations[i] = copy
    if (copy.finish or 0)
       > (example.blocked and example.blocked.finish or 0) then
      example.blocked = copy
    end
  end
  if blocked then
    example.blocked = copy_of(part:operation(blocked), true)
  end
  return example
end

--- Like unordered, but adds their longest order if a short search finds it.
---@param part Part
---@param positions integer[]
---@param setting table see solve in checker/search.lua
---@return Counterexample
function conflict.ordered(part, positions, setting)
  local example = conflict.unordered(part, positions)
  local slice, model = part:only(positions), part.parts.model
  local furthest = search.solve(slice, model, { initial = setting.initial,
    limits = { states = STATES, bytes = setting.limits.bytes, exact = true }
  }, true).furthest
  example.first_state = model.shown(setting.initial, setting.ids)
  example.state = example.first_state
  if furthest and furthest.blocked then
    example.order, example.skipped = steps_of({ model = model,
      ids = setting.ids }, slice, furthest)
    example.blocked = copy_of(slice:operation(furthest.blocked), true)
    example.is_unordered = nil
    if example.order[1] then
      example.state = example.order[#example.order].state
    end
  end
  if furthest then
    furthest.search:close()
  end
  return example
end

return conflict
