-- SPDX-License-Identifier: MIT
--
-- figures.lua - measures what Maelstrom's challenges set goals for.

local objects = require "raft.internal.checker.promises.objects"

local figures = {}

-- An element is known once it is acknowledged or read. Its stable latency is
-- the time from then to the start of the last read that lacks it.
local function stable_latencies(object)
  local known, missed, late = {}, {}, {}
  for _, read in ipairs(object.reads) do
    local has = objects.set_of(read.output)
    for i, add in ipairs(object.acknowledged) do
      if has[add.input] then
        known[i] = math.min(known[i] or add.end_time, read.end_time)
      else
        missed[i] = math.max(missed[i] or 0, read.call_time)
      end
    end
  end
  for i, time in pairs(known) do
    late[#late + 1] = math.max(0, (missed[i] or 0) - time)
  end
  return late
end

local function latency_line(title, times)
  if not times[1] then
    return ""
  end
  table.sort(times)
  return ("\n  %s: median %.0f ms, maximum %.0f ms"):format(title,
    times[math.floor(#times / 2) + 1] / 1000, times[#times] / 1000)
end

local function rate_line(operations, rate)
  local count, first, last = 0, math.huge, 0
  for _, op in ipairs(operations) do
    if not objects.is_final(op.process) then
      count = count + 1
      first, last = math.min(first, op.call_time), math.max(last, op.call_time)
    end
  end
  local seconds = math.max(0, last - first) / 1e6
  local due = rate * seconds
  -- The pauses of clients are random, so a small deficit means nothing.
  if due - count <= math.max(due / 20, 3 * math.sqrt(due)) then
    return ""
  end
  return ("\n  rate: %g per second was not reached, only %.1f; each client"
    .. " waits for its answer, so try a higher concurrency"):format(rate,
    count / seconds)
end

--- Returns lines for the summary of a run.
---@param history History
---@param result SimResult
---@param rate number the operations per second that were asked for
---@param has_stable_set boolean?
---@return string
function figures.text(history, result, rate, has_stable_set)
  local operations, times = {}, {}
  for _, op in ipairs(history.operations) do
    if op.f ~= "commit_offsets" then -- Maelstrom counts it as part of a poll
      table.insert(operations, op)
      if op.outcome == "ok" then
        table.insert(times, op.end_time - op.call_time)
      end
    end
  end
  local text = ("%d of %d succeeded, %.2f messages per operation"):format(
    #times, #operations, (result.sent_messages + 2 * result.service_calls)
      / math.max(1, #operations)) .. latency_line("request latency", times)
  if has_stable_set and operations[1] then
    text = text .. latency_line("stable latency",
      stable_latencies(objects.of(history.operations)[1]))
  end
  return text .. rate_line(operations, rate)
end

return figures
