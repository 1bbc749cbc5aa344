-- SPDX-License-Identifier: MIT
--
-- reordered.lua - shows a history in the order of its times, for ties.lua.
--
-- The order is held in arrays of numbers. Tables for all operations and events
-- need far more memory, so they are built only if a checker reads them.

local reordered = {}

local ARRAY_BYTES, TABLE_BYTES = 256, 2048 -- roughly, for each operation

--- Returns the memory that a linearizability check needs for the new order.
---@param h History
---@return number
function reordered.bytes(h)
  return h:count() * (h.has_ages and TABLE_BYTES or ARRAY_BYTES)
end

---@class SortedEvents A position is an event's index in the original history.
---@field events integer[] by position: i for the call of operation i, and -i
--- for its completion
---@field times number[] by position
---@field processes any[] by operation
---@field chains integer[] by operation
---@field is_unanswered table<integer, true> by operation
---@field order integer[] positions, sorted by time
---@field rounds integer

local function collect(h)
  local events, times, processes, chains, firsts = {}, {}, {}, {}, {}
  local is_unanswered = {}
  for number = 1, h:count() do
    local operation = h:operation(number)
    local process, finish = operation.process, operation.finish
    events[operation.call], times[operation.call] = number, operation.call_time
    if finish then
      events[finish], times[finish] = -number, operation.end_time
    end
    processes[number], firsts[process] = process, firsts[process] or number
    if not operation.age then -- a stale read may miss its process's writes
      chains[number] = firsts[process]
    end
    if operation.outcome ~= "ok" then
      is_unanswered[number] = true
    end
  end
  return { events = events, times = times, processes = processes,
    chains = chains, is_unanswered = is_unanswered, order = {}, rounds = 1 }
end

-- Iterates over the ranges of 'order' in which several events have one time.
local function instants(sorted)
  local order, times, last = sorted.order, sorted.times, 0
  return function ()
    while order[last + 1] do
      local first = last + 1
      repeat
        last = last + 1
      until times[order[last + 1]] ~= times[order[first]]
      if last > first then
        return first, last
      end
    end
  end
end

-- Returns the processes that complete and then call within an instant.
local function turns_of(sorted, first, last)
  local turns, states = {}, {}
  for at = first, last do
    local event = sorted.events[sorted.order[at]]
    local process = sorted.processes[math.abs(event)]
    if event < 0 then
      states[process] = states[process] or "ended"
    elseif states[process] == "ended" then
      states[process] = "listed"
      table.insert(turns, process)
    end
  end
  -- The order of the files must not matter.
  table.sort(turns, function (a, b) return tostring(a) < tostring(b) end)
  return turns
end

--- Sorts by time. As in history_sort, the time of a process never goes back.
---@param h History
---@return SortedEvents
function reordered.sort(h)
  local sorted, clocks, latest = collect(h), {}, 0
  local times = sorted.times
  for position, event in ipairs(sorted.events) do
    local process = sorted.processes[math.abs(event)]
    local time = math.max(times[position] or latest, clocks[process] or 0)
    clocks[process], latest = time, math.max(latest, time)
    times[position], sorted.order[position] = time, position
  end
  table.sort(sorted.order, function (a, b)
    return times[a] < times[b] or times[a] == times[b] and a < b
  end)
  for first, last in instants(sorted) do
    sorted.rounds = math.max(sorted.rounds, #turns_of(sorted, first, last))
  end
  return sorted
end

local STAGES = { "call", "kept", "finish" }

-- Returns the new index of each position.
local function places_of(sorted, round)
  local places, order = {}, sorted.order
  for at, position in ipairs(order) do
    places[position] = at
  end
  for first, last in instants(sorted) do
    local turns, place = turns_of(sorted, first, last), first
    local kept = turns[math.min(round, #turns)]
    for _, stage in ipairs(STAGES) do
      for at = first, last do
        local event = sorted.events[order[at]]
        local own = event > 0 and "call" or "finish"
        if sorted.processes[math.abs(event)] == kept then
          own = "kept"
        end
        if own == stage then
          places[order[at]], place = place, place + 1
        end
      end
    end
  end
  return places
end

local function moved(list, places)
  local result = {}
  for position, element in ipairs(list) do
    result[places[position]] = element
  end
  return result
end

--- Returns the history of a round. The operations of a process may overlap.
---@param h History
---@param sorted SortedEvents
---@param round integer
---@return table view as much of a History as the checkers read
function reordered.new(h, sorted, round)
  local places = places_of(sorted, round)
  local view = { model = h.model, initial = h.initial, has_ages = h.has_ages,
    chains = sorted.chains, is_coarse = sorted.rounds > 1,
    count = function () return h:count() end,
    bytes = function () return h:bytes() end,
    events = function () return moved(h:events(), places) end,
    each = function () return h:each() end } -- promises no 'call' or 'finish'
  function view.operation(_, number)
    local copy = {}
    for name, value in pairs(h:operation(number)) do
      copy[name] = value
    end
    copy.call, copy.finish = places[copy.call], places[copy.finish]
    return copy
  end
  function view.add_events(set)
    for _, event in ipairs(moved(sorted.events, places)) do
      if not sorted.is_unanswered[-event] then
        set:event(math.abs(event), event < 0)
      end
    end
  end
  return setmetatable(view, { __index = function (_, name)
    if name == "operations" then
      view.operations = {}
      for number = 1, h:count() do
        view.operations[number] = view:operation(number)
      end
    end
    return rawget(view, name)
  end })
end

return reordered
