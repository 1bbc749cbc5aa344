-- SPDX-License-Identifier: MIT
--
-- ties.lua - checks a file's history in the orders that its times allow.
--
--   process 1: write 7 from 1 to 2 ms, then read from 2 to 3 ms
--   process 2:                              read from 2 to 3 ms
--
-- The read of process 2 may have begun before the write ended, so it may miss
-- the 7. A failure therefore counts only if it remains when the calls of an
-- instant precede its completions. But process 1 must see its own write.
--
-- One list of events can keep that order for only one process of an instant.
-- If several need it, the reordered history 'is_coarse'. Its 'chains' number
-- the process of each operation, so that the search keeps all these orders. A
-- check that cannot do so has rounds, in which the processes take turns.

local reordered = require "raft.internal.checker.reordered"

local ties = {}

local SEVERAL = {}

--- Returns whether a call has the time of another process's completion.
---@param h History
---@return boolean
function ties.exist(h)
  local ended = {} -- by time: the process, or SEVERAL
  for number = 1, h:count() do
    local operation = h:operation(number)
    local time, process = operation.end_time, operation.process
    if time and ended[time] == nil then
      ended[time] = process
    elseif time and ended[time] ~= process then
      ended[time] = SEVERAL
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

local function has_failed(result)
  return result.verdict == "not" or result.verdict == "broken"
    or result.counterexample ~= nil
end

local function has_met_limit(result)
  return result.reason == "states" or result.reason == "memory"
    or result.reason == "time"
end

-- Checks a history in the order of its times, where equal times are concurrent.
local function by_times(h, check, o, has_passed)
  if o.bytes and reordered.bytes(h) > o.bytes then
    return { verdict = "unknown", reason = "memory", states = 0,
      peak_bytes = o.bytes }
  end
  local sorted = reordered.sort(h)
  if has_passed then -- a second opinion is not worth a coarse clock's rounds
    sorted.rounds = 1
  end
  local rounds = sorted.rounds
  local result, message, culprit, inconclusive
  for round = 1, o.needs_rounds and rounds or 1 do
    result, message, culprit = check(reordered.new(h, sorted, round))
    if not result or has_failed(result) or result.reason == "time" then
      return result, message, culprit
    elseif result.verdict == "unknown" then
      inconclusive = result
    end
  end
  if o.needs_rounds and rounds > 1 and result.linearizable then
    result.is_coarse = true
  end
  return inconclusive or result
end

-- Withdraws the verdict of the one order that has not failed. A pass in it may
-- hide a stale read, and only the user knows which order is the true one.
local function disagree(result)
  result.orders_disagree = true
  if result.verdict ~= "unknown" then
    result.verdict, result.reason = "unknown", "orders"
    result.linearizable, result.valid = nil, nil
  end
end

-- Times that go back a little come from late logging or from skewed clocks, so
-- either order may be the true one. Returns the result for both.
local function combine(in_file, in_time)
  if has_failed(in_file) then
    if has_met_limit(in_time) then
      in_time.warning = "the history fails in the order of the file, and is"
        .. " inconclusive by its times"
    elseif not has_failed(in_time) then
      disagree(in_time)
      in_time.warning = "the history fails in the order of the file, but not"
        .. " by its times"
    end
    return in_time
  elseif not (has_failed(in_time) or has_met_limit(in_time)) then
    return in_file.verdict == "unknown" and in_time or in_file
  elseif not has_failed(in_time) then
    in_file.warning = "the history is inconclusive by its times, so the order"
      .. " of the file counts"
    return in_file
  elseif not has_met_limit(in_file) then
    disagree(in_file)
  end
  in_file.warning = "the history fails by its times, but the order of the file"
    .. " may be the true one"
  return in_file
end

--- Returns the results of check(h), unless the times of a file excuse a
--- failure.
---@param h History
---@param check fun(h: History): table?, string?, table?
---@param o { bytes: number?, needs_rounds: boolean? }? 'bytes' is the memory
--- limit of a linearizability check
---@return any result
---@return string? message
---@return table? operation
function ties.decide(h, check, o)
  local result, message, culprit = check(h)
  if result and h.has_two_orders then
    local has_passed = not has_failed(result) and result.verdict ~= "unknown"
    return combine(result, by_times(h, check, o or {}, has_passed) or result)
  elseif result and h.was_sorted and has_failed(result) and ties.exist(h) then
    return by_times(h, check, o or {})
  end
  return result, message, culprit
end

return ties
