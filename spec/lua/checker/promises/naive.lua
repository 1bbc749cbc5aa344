-- SPDX-License-Identifier: MIT
--
-- naive.lua - the promises as their definitions, which try all pairs or triples
-- of operations. Each function returns whether a history breaks the promise.

local naive = {}

local function select_from(operations, fits)
  local list = {}
  for _, operation in ipairs(operations) do
    if fits(operation) then
      list[#list + 1] = operation
    end
  end
  return list
end

local function is_write(operation)
  return operation.input ~= nil and operation.outcome == "ok"
end

local function is_read(operation)
  return operation.input == nil and operation.outcome == "ok"
end

local function is_final(operation)
  return type(operation.process) == "string"
end

local function precedes(one, other)
  return one.key == other.key and one.finish < other.call
end

local function precedes_in_session(one, other)
  return one.process == other.process and precedes(one, other)
end

local function has(list, value)
  return select_from(list, function (element)
    return element == value
  end)[1] ~= nil
end

local function lacks_any(list, wanted)
  return select_from(wanted, function (element)
    return not has(list, element)
  end)[1] ~= nil
end

-- Whether a register's value was acknowledged or read before a write began.
local function is_older(all, value, write)
  return value == nil or select_from(all, function (one)
    return one.outcome == "ok" and precedes(one, write)
      and (one.input == value or one.output == value)
  end)[1] ~= nil
end

-- Whether a read lacks one of the acknowledged writes for which 'counts' holds.
local function misses(all, model, read, counts)
  local sum = 0
  for _, write in ipairs(select_from(all, is_write)) do
    if counts(write, read) then
      sum = sum + write.input
      if model == "register" and is_older(all, read.output, write)
         or model == "counter" and read.output < sum
         or type(read.output) == "table" and not has(read.output, write.input)
      then
        return true
      end
    end
  end
  return false
end

naive["no-lost-writes"] = function (all, model)
  return select_from(all, function (read)
    return is_final(read) and misses(all, model, read, precedes)
  end)[1] ~= nil
end

naive["read-your-writes"] = function (all, model)
  return select_from(all, function (read)
    return is_read(read) and misses(all, model, read, precedes_in_session)
  end)[1] ~= nil
end

local function goes_back(all, model, first, second)
  if model == "counter" then
    return second.output < first.output
  elseif model ~= "register" then
    return lacks_any(second.output, first.output)
  end
  for _, one in ipairs(all) do
    if first.output and one.input == first.output
       and is_older(all, second.output, one) then
      return true
    elseif is_read(one) and precedes_in_session(one, first)
       and one.output == second.output and one.output ~= first.output then
      return true
    end
  end
  return false
end

local function any_pair(list, fits)
  for _, one in ipairs(list) do
    for _, other in ipairs(list) do
      if fits(one, other) then
        return true
      end
    end
  end
  return false
end

naive["monotonic-reads"] = function (all, model)
  return any_pair(select_from(all, is_read), function (first, second)
    return precedes_in_session(first, second)
      and goes_back(all, model, first, second)
  end)
end

naive["replicas-agree"] = function (all)
  return any_pair(select_from(all, is_final), function (one, other)
    if one.key == other.key and type(one.output) == "table" then
      return lacks_any(one.output, other.output)
    end
    return one.key == other.key and one.output ~= other.output
  end)
end

naive["at-least-once"] = function (all)
  for key = 1, 2 do
    local missing = select_from(all, function (write)
      return write.key == key and is_write(write)
        and not select_from(all, function (one)
          return one.output == write.input
        end)[1]
    end)
    local unknown = select_from(all, function (one)
      return one.key == key and one.f == "dequeue" and one.outcome ~= "ok"
        and one.outcome ~= "fail"
    end)
    if #missing > #unknown then
      return true
    end
  end
  return false
end

return naive
