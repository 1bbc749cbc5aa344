-- SPDX-License-Identifier: MIT
--
-- replicas.lua - checks that the final reads of all members return the same.

local objects = require "raft.internal.checker.promises.objects"

local replicas = {}

local id, shown = objects.id, objects.shown

local function member(read)
  return objects.member_of(read.process)
end

-- Returns an element that the first read has and the second lacks.
local function extra(first, second)
  local has = objects.set_of(objects.elements(second))
  for _, value in ipairs(objects.elements(first)) do
    if not has[id(value)] then
      return ("%s has the element %s, which %s lacks"):format(
        member(first), shown(value), member(second))
    end
  end
end

-- Says how two reads differ, or returns nil.
local function difference(first, second, model)
  local a, b = first.output, second.output
  if model == "set" or model == "append" then
    local text = extra(first, second) or extra(second, first)
    if text or model == "set" then
      return text
    end
    a, b = objects.elements(first), objects.elements(second)
  end
  if id(a) ~= id(b) then
    return ("%s returned %s, but %s returned %s"):format(member(first),
      shown(a), member(second), shown(b))
  end
end

-- Returns each member's final read, if it began after the last acknowledged
-- write. Also says why these reads are not enough, if so.
local function comparable(object)
  local moment, reads, unread = 0, {}, object.unread or object.refusing
  for _, write in ipairs(object.acknowledged) do
    moment = math.max(moment, write.finish)
  end
  for _, read in ipairs(object.finals) do
    if member(read) and read.call > moment then
      reads[#reads + 1] = read
    elseif member(read) then
      unread = member(read)
    end
  end
  if unread then
    return reads, ("key %s has no final read of %s"):format(shown(object.key),
      unread)
  elseif #reads < 2 then
    return reads, ("key %s has final reads of fewer than two members"):format(
      shown(object.key))
  end
  return reads
end

local function is_initial(value, model)
  return value == nil or model == "counter" and value == 0
    or type(value) == "table" and next(value) == nil
end

--- Checks that all members have the same value for each key.
---@param list PromiseObject[]
---@param model string
---@return Finding
function replicas.check(list, model)
  local counts = { keys = #list, different = 0 }
  local result, gap, has_data =
    { verdict = "kept", counts = counts }, nil, false
  for _, object in ipairs(list) do
    local reads, why = comparable(object)
    gap = gap or why
    if reads[1] and object.acknowledged[1] then
      has_data = has_data or not is_initial(reads[1].output, model)
    end
    for i = 2, #reads do
      local text = difference(reads[1], reads[i], model)
      if text then
        counts.different = counts.different + 1
        result.operations = result.operations or { reads[1], reads[i] }
        result.explanation = result.explanation
          or ("In the end, for key %s, %s."):format(shown(object.key), text)
        break
      end
    end
  end
  result.text = ("the members differ in %d of %d keys"):format(counts.different,
    counts.keys)
  if counts.different > 0 then
    result.verdict = "broken"
  elseif gap or not has_data then
    result.verdict = "unknown"
    result.text = gap or "no final read shows an acknowledged write"
  end
  return result
end

return replicas
