-- SPDX-License-Identifier: MIT
--
-- losses.lua - finds the acknowledged writes that the final reads lack.
--
-- A final read judges only the writes that were acknowledged before it began. A
-- write with an unknown outcome is never lost.

local objects = require "raft.internal.checker.promises.objects"

local losses = {}

local id, named, shown = objects.id, objects.named, objects.shown

local LISTED = 20 -- lost values that a report lists

-- For each model, a function that takes an object and one of its final reads.
-- It returns a function that says whether a write is "kept", "lost" or
-- "doubtful", or returns nil if the read cannot tell.
local FATES = {}

function FATES.set(_, read)
  local has = objects.set_of(objects.elements(read))
  return function (write)
    return has[id(write.input)] and "kept" or "lost"
  end
end

FATES.append = FATES.set

function FATES.register(object, read)
  local last = objects.spans(object)[id(read.output)]
  return function (write)
    return last.finish < write.call and "lost" or "kept"
  end
end

-- A sum does not tell which additions it lacks. Taking the smallest first gives
-- the fewest lost writes that explain it.
function FATES.counter(object, read)
  local writes, is_lost, left = {}, {}, read.output
  for _, write in ipairs(object.acknowledged) do
    if write.finish < read.call then
      writes[#writes + 1] = write
    end
  end
  table.sort(writes, function (a, b)
    return a.input < b.input or a.input == b.input and a.call < b.call
  end)
  for _, write in ipairs(writes) do
    left = left - write.input
    is_lost[write] = left < 0
  end
  return function (write)
    return is_lost[write] and "lost" or "kept"
  end
end

-- Each dequeue with an unknown outcome may have taken one element.
function FATES.queue(object)
  local may_hold_more = object.unread ~= nil
  for _, read in ipairs(object.finals) do
    if read.f == "dequeue" and read.output ~= nil then
      may_hold_more = true
    end
  end
  local taken, excuses = {}, object.unknown_takes
  for _, dequeue in ipairs(object.reads) do
    for _, value in ipairs(objects.elements(dequeue)) do
      taken[id(value)] = (taken[id(value)] or 0) + 1
    end
  end
  return function (write)
    local element = id(write.input)
    if (taken[element] or 0) > 0 then
      taken[element] = taken[element] - 1
      return "kept"
    elseif may_hold_more then
      return nil
    end
    excuses = excuses - 1
    return excuses < 0 and "lost" or "doubtful"
  end
end

-- Returns a row for each acknowledged write, in the order of their calls. It
-- has the 'write', its 'fate' (nil: no read can judge it), the 'read' that
-- decides the fate, and 'is_somewhere' if any final read has the write.
local function judge(list, model)
  local rows = {}
  for _, object in ipairs(list) do
    local before = #rows
    for i, write in ipairs(object.acknowledged) do
      rows[before + i] = { write = write, unread = object.unread }
    end
    for _, read in ipairs(object.finals) do
      local fate_of = FATES[model](object, read)
      for i = before + 1, #rows do
        local row = rows[i]
        if row.write.finish < read.call then
          local fate = fate_of(row.write)
          row.is_somewhere = row.is_somewhere or fate == "kept"
          if row.fate ~= "lost" then
            row.fate, row.read = fate, read
          end
        end
      end
    end
  end
  table.sort(rows, function (a, b)
    return a.write.call < b.write.call
  end)
  return rows
end

local function missing(row, model)
  local text = ("%s was acknowledged, but "):format(named(row.write))
  if model == "queue" then
    return text .. ("not delivered, and %s left the queue empty."):format(
      named(row.read))
  elseif model == "set" or model == "append" then
    return text .. ("is missing at %s."):format(named(row.read))
  end
  return text .. ("%s returned %s, %s."):format(named(row.read),
    shown(row.read.output), model == "register" and "which is older"
      or "less than the sum of the acknowledged additions")
end

local function explain(lost, model)
  local lines, values, somewhere = { missing(lost[1], model) }, {}, 0
  for i, row in ipairs(lost) do
    if i <= LISTED then
      values[i] = shown(row.write.input)
    end
    somewhere = somewhere + (row.is_somewhere and 1 or 0)
  end
  if #lost > 1 then
    lines = { "The first: " .. lines[1],
      "The last: " .. missing(lost[#lost], model),
      "Lost: " .. table.concat(values, ", ")
        .. (#lost > LISTED and ", …" or "") }
  end
  if somewhere > 0 then
    lines[#lines + 1] = ("Another member still has %d of them."):format(
      somewhere)
  end
  if model == "counter" then
    lines[#lines + 1] = "Other additions may be the lost ones, but no fewer."
  end
  return table.concat(lines, "\n")
end

--- Checks that no acknowledged write is lost.
---@param list PromiseObject[]
---@param model string
---@return Finding
function losses.check(list, model)
  local rows, lost, fates, doubtful = judge(list, model), {}, {}, 0
  local gap, is_complete = nil, true
  for _, row in ipairs(rows) do
    if row.fate == "lost" then
      lost[#lost + 1] = row
    elseif row.fate == "doubtful" then
      doubtful = doubtful + 1
    elseif not row.read or not (row.fate or row.unread) then
      is_complete = false
    end
    if row.fate == "lost" or row.fate == "kept" then
      fates[#fates + 1] = { from = row.write.call_time, to = row.write.end_time,
        is_lost = row.fate == "lost" }
    end
    if not gap and (row.unread or not row.fate) then
      gap = ("no final read%s follows %s"):format(
        row.unread and " of " .. row.unread or "", named(row.write))
    end
  end
  local result = { verdict = "kept", is_complete = is_complete,
    counts = { acknowledged = #rows, lost = #lost, doubtful = doubtful },
    text = ("%d of %d acknowledged writes %s lost"):format(#lost, #rows,
      #lost == 1 and "is" or "are") }
  if doubtful > 0 then
    result.text = ("%s; dequeues with an unknown outcome may have taken %d")
      :format(result.text, doubtful)
  end
  if lost[1] then
    result.verdict, result.fates = "broken", fates
    result.explanation = explain(lost, model)
    result.operations = { lost[1].write, lost[#lost].write }
  elseif gap or not rows[1] then
    result.verdict, result.text = "unknown", gap or "no write was acknowledged"
  elseif doubtful > #rows / 2 then
    result.verdict = "unknown"
  end
  return result
end

return losses
