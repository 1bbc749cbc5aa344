-- SPDX-License-Identifier: MIT
--
-- culprit.lua - points a report at the operation that a check has named.
--
-- Workers handle an operation after its acknowledgement. So a report also shows
-- the time after it, up to the last line of output that contains its value.

local culprit = {}

culprit.FOLLOWED_US = 30 * 1000 * 1000 -- how far such lines are looked for
local BEFORE_US, AFTER_US = 500 * 1000, 2 * 1000 * 1000
local WORD_MIN = 4 -- bytes; a shorter value occurs in unrelated lines

--- Returns the operation that the failed check has named, if it has a time.
---@param result SimResult
---@return table? operation of the history
function culprit.of(result)
  local number = result.violation and result.violation.operation
  local operation = number and result.history.operations[number]
  if operation and operation.call_time then
    return operation
  end
end

--- Returns a Lua pattern that finds an operation's value in a line of text.
---@param operation table
---@return string? pattern nil: other lines would match too
function culprit.pattern(operation)
  local word = tostring(operation.input or "")
  if #word >= WORD_MIN and word:find "^[%w_-]+$" then
    return "%f[%w]" .. word:gsub("%-", "%%-") .. "%f[%W]"
  end
end

local function mentions_of(run, operation)
  local pattern, matches = culprit.pattern(operation), {}
  if not pattern then
    return matches
  end
  for _, record in ipairs(run.records) do
    local after = record.time - operation.call_time
    if record.kind == "service.log" and after >= 0
       and after <= culprit.FOLLOWED_US
       and record.fields.text:find(pattern) then
      table.insert(matches, record)
    end
  end
  return matches
end

--- Adds the operation to a run, and sets run.focus. The operation gets a lane
--- of its own, that of client 0, since it may consist of any number of calls.
---@param run Run
---@param result SimResult
function culprit.show(run, result)
  local operation = culprit.of(result)
  if not operation then
    return
  end
  local outcome = operation.outcome or "info"
  table.insert(run.operations, { client = 0, marked = true, f = operation.f,
    key = operation.key, value = operation.input, result = operation.output,
    from = operation.call_time, to = operation.end_time,
    code = operation.reason,
    outcome = outcome == "info" and "unknown" or outcome })
  local mentions = mentions_of(run, operation)
  local last = operation.end_time or operation.call_time
  if mentions[1] then
    last = math.max(last, mentions[#mentions].time)
  end
  run.focus = { from = math.max(operation.call_time - BEFORE_US, 0),
    to = last + AFTER_US, mentions = mentions }
  for _, cell in ipairs(run.tour or {}) do -- a job may wait long for its fault
    if cell.at_us and cell.operation == tostring(operation.input) then
      run.focus.to = math.max(run.focus.to, cell.at_us + AFTER_US)
    end
  end
end

return culprit
