-- SPDX-License-Identifier: MIT
--
-- judge.lua - the invariants of each workload's history, which are checked in
-- addition to linearizability.
--
-- These invariants find many errors sooner than the linearizability search, and
-- explain them more clearly. An operation whose outcome is unknown may have
-- been applied or not.

local losses = require "raft.internal.checker.promises.losses"
local objects = require "raft.internal.checker.promises.objects"
local promises = require "raft.internal.checker.promises"

local judge = {}

-- The name in the history of the client that reads all keys at the end.
judge.FINAL = "final"

local function at(operation)
  return ("operation %d, %s of process %s at %.3f s"):format(
    operation.number, operation.f, tostring(operation.process),
    (operation.call_time or 0) / 1e6)
end

judge.at = at

local function shown(value)
  if type(value) == "number" then
    return ("%.0f"):format(value)
  end
  return objects.shown(value)
end

local function name_of(operation, value)
  return ("%s of %s"):format(shown(value), shown(operation.key))
end

-- Returns the detail that makes reports show some operations, and their time.
local function pointing_at(identity, ...)
  local operations, lines = { ... }, {}
  for i, operation in ipairs(operations) do
    lines[i] = objects.named(operation)
    if operation.output ~= nil then
      lines[i] = lines[i] .. " returned " .. objects.shown(operation.output)
    end
  end
  return { verdict = "not", identity = identity, counterexample = {
    operations = operations, text = table.concat(lines, "\n") } }
end

judge.pointing_at = pointing_at

--- Checks that the balances in every read add up to the bank's initial total.
function judge.bank(operations, kind)
  for _, operation in ipairs(operations) do
    if operation.f == "read" and operation.outcome == "ok" then
      local sum, parts = 0, {}
      for i, balance in ipairs(operation.output) do
        sum, parts[i] = sum + balance, shown(balance)
      end
      if sum ~= kind.total then
        return false, ("the total is lost: expected %d, got %s (%s), %s")
          :format(kind.total, shown(sum), table.concat(parts, " "),
            at(operation)), pointing_at("total", operation)
      end
    end
  end
  return true
end

-- Returns the additions that may have been applied, keyed by element.
local function additions(operations, word)
  local tried = {}
  for _, operation in ipairs(operations) do
    if operation.f == word and operation.outcome ~= "fail" then
      tried[name_of(operation, operation.input)] = operation
    end
  end
  return tried
end

-- Returns true, or false, a message with the count of lost elements, and the
-- detail for reports. If a final read is missing, nil stands in place of false.
-- One member's read is enough; chaos/evidence/gaps.lua asks for the others.
local function none_lost(operations, model)
  local found = losses.check(objects.of(operations), model)
  found.promise = "no-lost-writes"
  if found.verdict == "broken" then
    return false, found.text, promises.result { found }
  elseif not found.is_complete then
    return nil, found.text, promises.result { found }
  end
  return true
end

-- Returns the first read of a key that has an element so many times.
local function first_read(operations, key, element, times)
  for _, operation in ipairs(operations) do
    if operation.f == "read" and operation.key == key then
      local count = 0
      for _, value in ipairs(operation.output or {}) do
        if shown(value) == shown(element) then
          count = count + 1
        end
      end
      if count >= times then
        return operation
      end
    end
  end
end

-- Returns the check for a workload whose operation 'word' adds an element. Each
-- final read must contain each acknowledged element exactly once, and no
-- element that cannot have been added.
local function collection(word, model)
  return function (operations)
    local tried = additions(operations, word)
    for _, operation in ipairs(operations) do
      if objects.is_final(operation.process) and operation.f == "read" then
        local seen = {}
        for _, value in ipairs(operation.output or {}) do
          local name = name_of(operation, value)
          if not tried[name] then
            local read = first_read(operations, operation.key, value, 1)
            return false, ("%s was never added: %s"):format(name, at(read)),
              pointing_at("never added", read)
          elseif seen[name] then
            local read = first_read(operations, operation.key, value, 2)
            return false, ("%s is there twice: %s"):format(name, at(read)),
              pointing_at("twice", tried[name], read)
          end
          seen[name] = true
        end
      end
    end
    return none_lost(operations, model)
  end
end

judge.set = collection("add", "set")
judge.append = collection("append", "append")

--- Checks that each counter's final value is between the sum of the
--- acknowledged additions and the sum of those that may have been applied.
function judge.counter(operations)
  local least, most = {}, {}
  for _, operation in ipairs(operations) do
    local key = operation.key
    if operation.f == "add" and operation.outcome ~= "fail" then
      most[key] = (most[key] or 0) + operation.input
      if operation.outcome == "ok" then
        least[key] = (least[key] or 0) + operation.input
      end
    elseif objects.is_final(operation.process) and operation.outcome == "ok"
           and (operation.output < (least[key] or 0)
                or operation.output > (most[key] or 0)) then
      return false, ("counter %s: expected from %s to %s at the end, got %s")
        :format(shown(key), shown(least[key] or 0), shown(most[key] or 0),
          shown(operation.output))
    end
  end
  return true
end

--- Checks that each acknowledged element was dequeued exactly once, and that no
--- element was dequeued without being enqueued. One element may be missing for
--- each dequeue of its queue with an unknown outcome.
function judge.queue(operations)
  local tried, taken = additions(operations, "enqueue"), {}
  for _, operation in ipairs(operations) do
    if operation.f == "dequeue" and operation.outcome == "ok" then
      if operation.output ~= nil then
        local name = name_of(operation, operation.output)
        if not tried[name] then
          return false, ("%s was never enqueued: %s"):format(name,
            at(operation)), pointing_at("never enqueued", operation)
        elseif taken[name] then
          return false, ("%s was dequeued twice: %s, and %s"):format(name,
            at(taken[name]), at(operation)),
            pointing_at("dequeued twice", tried[name], taken[name], operation)
        end
        taken[name] = operation
      end
    end
  end
  return none_lost(operations, "queue")
end

return judge
