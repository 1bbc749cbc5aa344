-- SPDX-License-Identifier: MIT
--
-- ties.lua - equal times in a history that the reader had to sort.
--
-- Such events of different processes may have happened in any order. So a
-- failure counts only if it remains when the calls of an instant precede its
-- completions. But a process that completes and then calls has its own order,
-- and one list of events can keep that for only one process of an instant.
-- So the check has rounds, in which these processes take turns.

local ties = {}

local OPERATION_BYTES = 2048 -- roughly, for the Lua tables of a round

--- Returns whether a call has the time of another process's completion.
---@param h History
---@return boolean
function ties.exist(h)
  local ended = {} -- by time: the process, or true for several
  for number = 1, h:count() do
    local operation = h:operation(number)
    local time, process = operation.end_time, operation.process
    if time then
      ended[time] = (ended[time] or process) ~= process or process
    end
  end
  for number = 1, h:count() do
    local operation = h:operation(number)
    local process = ended[operation.call_time]
    if process and process ~= operation.process then
      return true
    end
  end
  return false
end

-- Groups events by time. 'turns' has the processes that complete and then call.
local function instants_of(events)
  local instants, rounds, time, instant, states = {}, 1, -1, {}, {}
  for _, event in ipairs(events) do
    if event.time and event.time > time then
      time, instant, states = event.time, { turns = {} }, {}
      table.insert(instants, instant)
    end
    table.insert(instant, event)
    if event.type ~= "invoke" then
      states[event.process] = states[event.process] or "ended"
    elseif states[event.process] == "ended" then
      states[event.process] = "listed"
      table.insert(instant.turns, tostring(event.process))
      table.sort(instant.turns) -- the order of the files must not matter
      rounds = math.max(rounds, #instant.turns)
    end
  end
  return instants, rounds
end

-- Returns the history of a round. The operations of a process may overlap.
local function reordered(h, instants, round)
  local list, operations = {}, {}
  for number, operation in ipairs(h.operations) do
    operations[number] = {}
    for name, value in pairs(operation) do
      operations[number][name] = value
    end
  end
  for _, instant in ipairs(instants) do
    local kept = instant.turns[math.min(round, #instant.turns)]
    for _, stage in ipairs { "call", "kept", "finish" } do
      for _, event in ipairs(instant) do
        local side = event.type == "invoke" and "call" or "finish"
        if stage == (tostring(event.process) == kept and "kept" or side) then
          table.insert(list, event)
          operations[event.operation][side] = #list
        end
      end
    end
  end
  return setmetatable({ list = list, operations = operations, model = h.model,
    initial = h.initial, has_ages = h.has_ages }, getmetatable(h))
end

local function has_failed(result)
  return result.verdict == "not" or result.verdict == "broken"
    or result.counterexample ~= nil
end

--- Returns the results of check(h), unless only equal times make it fail.
---@param h History
---@param check fun(h: History): table?, string?, table?
---@param bytes number? the memory limit of a linearizability check
---@return any result
---@return string? message
---@return table? operation
function ties.decide(h, check, bytes)
  local result, message, culprit = check(h)
  if not (result and h.was_sorted and has_failed(result) and ties.exist(h)) then
    return result, message, culprit
  elseif bytes and h:count() * OPERATION_BYTES > bytes then
    return { verdict = "unknown", reason = "memory", states = result.states,
      peak_bytes = bytes }
  end
  local instants, rounds = instants_of(h:events())
  local undecided
  for round = 1, rounds do
    result, message, culprit = check(reordered(h, instants, round))
    if not result or has_failed(result) or result.reason == "time" then
      return result, message, culprit
    elseif result.verdict == "unknown" then
      undecided = result
    end
  end
  if result.verdict == "linearizable" and rounds > 1 then
    result.is_coarse = true
  end
  return undecided or result
end

return ties
