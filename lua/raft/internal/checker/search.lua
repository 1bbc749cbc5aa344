-- SPDX-License-Identifier: MIT
--
-- search.lua - searches one part of a history (normally the operations on one
-- key) for a valid linearization. The search itself is in C (core/check). If
-- the model is written in Lua, the C code cannot compute the state that follows
-- an operation. It asks this module, which calls model.ask.

local run_limits = require "raft.internal.support.user_code.limits"

local check_search = {}

local BUDGET = 20000 -- search steps between two checks of the time limit

-- Runs a search to its end. Returns the verdict, and the reason if it is
-- "unknown".
local function run(search, part, model, limits)
  local visited = 0
  while true do
    run_limits.step()
    local verdict, state, position = search:run(BUDGET)
    if verdict == "asking" then
      local next = model.ask(state, part:operation(position))
      if not search:answer(next) then
        return "unknown", "memory"
      end
    elseif verdict ~= "running" then
      return verdict
    else
      visited = visited + BUDGET
      if limits.progress then
        limits.progress(visited)
      end
    end
    if limits.clock and os.clock() > limits.clock then
      return "unknown", "time"
    end
  end
end

--- How far a failed search got in ordering the operations.
---@class Furthest
---@field order integer[] the longest partial linearization, as indexes of
--- operations
---@field blocked integer? position of the operation that could not be
--- linearized; nil: the search ran out of memory before finding it
---@field search raft.core.Search must be closed
---@field states integer[]

--- Returns the state after the first 'at' operations of the longest partial
--- linearization, in the encoding of core/check.
---@param furthest Furthest
---@param model table
---@param at integer
---@return any
function check_search.state(furthest, model, at)
  local state = furthest.states[at]
  -- The search identifies states by number. For a built-in model, the C code
  -- maps the number to the state's bytes. A Lua model (one with 'ask') keeps
  -- that mapping itself, so the number is returned as it is.
  return model.ask and state or furthest.search:state(state)
end

--- Searches for a linearization of one part of a history (normally one key).
---@param part Part|Slice see checker/parts.lua
---@param model table see checker/models.lua
---@param setting { initial: any, limits: table } 'initial' is the model's first
--- state. 'limits' has these fields:
---   states    the maximum number of states to visit
---   bytes     the maximum memory to use
---   clock     the os.clock() value at which to stop
---   exact     disables pruning, which may miss the longest partial
---             linearization
---   progress  a function that is called periodically with the number of states
---@param wants_order boolean? if no linearization exists, also return how far
--- the search got, as 'furthest'
---@return { verdict: string, reason: string?, states: integer,
---  peak_bytes: integer, furthest: Furthest? }
function check_search.solve(part, model, setting, wants_order)
  local limits = setting.limits
  local search = part:open {
    initial = setting.initial, states = limits.states, bytes = limits.bytes,
    fail_at = limits.fail_at, exact = limits.exact,
  }
  if not search then
    return { verdict = "unknown", reason = "memory", states = 0,
             peak_bytes = 0 }
  end
  local verdict, reason = run(search, part, model, limits)
  local counts = search:counts()
  local result = {
    verdict = verdict, states = counts.states,
    peak_bytes = counts.peak_bytes,
    reason = reason or verdict == "unknown"
      and (counts.no_memory and "memory" or "states") or nil,
  }
  if wants_order and verdict == "not" then
    local order, states, blocked = search:furthest()
    result.furthest = { order = order or {}, states = states or {},
                        blocked = order and blocked, search = search }
  else
    search:close()
  end
  return result
end

return check_search
