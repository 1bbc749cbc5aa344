-- SPDX-License-Identifier: MIT
--
-- check_report.lua - shows as text why a history is not linearizable.
--
--   key "x": no order of 2 operations explains what was seen:
--
--     process  operation      time ->
--     1        write 1        |--|
--     2        read -> 0           |==|    line 4

local json = require "raft.internal.support.json"

---@class raft.check_report
local check_report = {}

local WIDTH = 48 -- columns of the timeline
local VALUE = 36 -- longest value, in characters
local STEPS = 12 -- how many operations of a linearization are shown
local ROWS = 24 -- how many final rows of the timeline are shown
local ELEMENTS = 20 -- how many lost elements are shown

local function shown(value)
  return value == nil and "nil" or json.abbreviate(value, VALUE)
end

-- Formats an operation, for example "read -> 3", "write 3", "cas [1,2] ->
-- false", or "write 3 -> ?" if the outcome is unknown.
local function describe(operation)
  local text = operation.f
  if operation.input ~= nil then
    text = text .. " " .. shown(operation.input)
  end
  if operation.age then
    text = ("%s (up to %.3f s old)"):format(text, operation.age / 1e6)
  end
  if operation.outcome ~= "ok" then
    return text .. " -> ?"
  elseif operation.input == nil or operation.output ~= nil
         and shown(operation.output) ~= shown(operation.input) then
    return text .. " -> " .. shown(operation.output)
  end
  return text
end

-- Assigns a timeline column to the start and the end of each operation. The
-- columns are evenly spaced, regardless of the time between these events.
local function columns(operations)
  local events, column = {}, {}
  for _, operation in ipairs(operations) do
    events[#events + 1] = operation.call
    events[#events + 1] = operation.finish
  end
  table.sort(events)
  local wide = math.max(1, math.min(3, math.floor(WIDTH / (#events + 1))))
  for i, event in ipairs(events) do
    column[event] = (i - 1) * wide
  end
  return column, #events * wide
end

local function bar(operation, column, last, blocked)
  local from = column[operation.call]
  local to = operation.finish and column[operation.finish] or last
  local fill = (blocked and "=" or "-"):rep(to - from - 1)
  return (" "):rep(from) .. "|" .. fill .. (operation.finish and "|" or ">")
end

-- Selects the operations to show: the last ROWS operations, and always the
-- operation that could not be linearized. Also returns how many are left out.
local function latest(counterexample)
  local operations, kept = counterexample.operations, {}
  for i, operation in ipairs(operations) do
    if i > #operations - ROWS
       or operation.number == counterexample.blocked.number then
      kept[#kept + 1] = operation
    end
  end
  return kept, #operations - #kept
end

local function timeline(lines, counterexample, shows_keys)
  local operations, before = latest(counterexample)
  local column, last = columns(operations)
  local rows, wide = {}, #"operation"
  for i, operation in ipairs(operations) do
    rows[i] = describe(operation)
    if shows_keys and operation.key ~= nil then
      rows[i] = ("key %s: %s"):format(shown(operation.key), rows[i])
    end
    wide = math.max(wide, #rows[i])
  end
  local function row(process, text, time) -- format takes no width above 99
    return "  " .. process .. (" "):rep(8 - #process) .. " " .. text
      .. (" "):rep(wide - #text) .. "  " .. time
  end
  lines[#lines + 1] = row("process", "operation", "time ->")
  if before > 0 then
    lines[#lines + 1] = ("  … %d before"):format(before)
  end
  for i, operation in ipairs(operations) do
    local blocked = operation.number == counterexample.blocked.number
    local line = row(tostring(operation.process), rows[i],
      bar(operation, column, last, blocked))
    lines[#lines + 1] = line .. (operation.line
      and "  line " .. operation.line or "")
  end
end

local function overlaps_itself(operations)
  local last = {} -- by process
  for _, operation in ipairs(operations) do
    local other = last[operation.process]
    if other and other.call < operation.call
       and (other.finish or 0) > operation.call then
      return true
    end
    last[operation.process] = operation
  end
  return false
end

local function longest_order(lines, counterexample)
  local order = counterexample.order
  lines[#lines + 1] = ""
  lines[#lines + 1] = "The longest order that explains what was seen:"
  local count = #order + (counterexample.skipped or 0)
  if count > STEPS then
    lines[#lines + 1] = ("  … %d before"):format(count - STEPS)
  end
  for i = math.max(1, #order - STEPS + 1), #order do
    local step = order[i]
    lines[#lines + 1] = ("  process %s: %s, then the state is %s"):format(
      tostring(step.operation.process), describe(step.operation),
      shown(step.state))
  end
  lines[#lines + 1] = ("  process %s: %s: cannot come next%s"):format(
    tostring(counterexample.blocked.process), describe(counterexample.blocked),
    #order == 0 and "" or ", nor after any other order")
end

-- Names the elements of a set that are lost or unexpected.
local function elements(lines, counterexample)
  for _, name in ipairs { "lost", "unexpected" } do
    local list, texts = counterexample[name] or {}, {}
    for i = 1, math.min(#list, ELEMENTS) do
      texts[i] = shown(list[i])
    end
    if #list > 0 then
      lines[#lines + 1] = ("%s: %s%s"):format(name, table.concat(texts, ", "),
        #list > ELEMENTS and (", … (%d in all)"):format(#list) or "")
    end
  end
end

--- Explains why a history is not linearizable. The text has no newline at its
--- end.
---@param result CheckResult a result with the verdict "not" and a
--- counterexample
---@return string
function check_report.text(result)
  local counterexample, lines = assert(result.counterexample), {}
  if counterexample.text then
    return counterexample.text
  end
  local earlier = counterexample.earlier or 0
  elements(lines, counterexample)
  if counterexample.summary then
    lines[#lines + 1] = counterexample.summary
  end
  lines[#lines + 1] = ("%s%sno order of %d operation%s explains what was"
    .. " seen:"):format(
    result.key ~= nil and "key " .. shown(result.key) .. ": " or "",
    earlier > 0 and ("after %d operations, which can lead to the state %s, ")
      :format(earlier, shown(counterexample.first_state)) or "",
    #counterexample.operations,
    #counterexample.operations == 1 and "" or "s")
  lines[#lines + 1] = ""
  timeline(lines, counterexample,
    counterexample.is_unordered and result.key == nil)
  if overlaps_itself(counterexample.operations) then
    lines[#lines + 1] = ""
    lines[#lines + 1] = "Equal times make a process's bars overlap, but its"
      .. " operations keep their order."
  end
  if counterexample.others > 0 then
    lines[#lines + 1] = ""
    lines[#lines + 1] = ("%d other operation%s left out: whether and when %s"
      .. " took effect does not matter."):format(counterexample.others,
      counterexample.others == 1 and " is" or "s are",
      counterexample.others == 1 and "it" or "they")
  end
  if not counterexample.is_unordered then
    longest_order(lines, counterexample)
  end
  return table.concat(lines, "\n")
end

--- Returns the word for a verdict in a message. JSON and Lua get the code.
---@param code string such as "kept" or "unknown"
---@return string
function check_report.verdict(code)
  return code == "unknown" and "inconclusive" or code
end

return check_report
