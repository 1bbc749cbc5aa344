-- SPDX-License-Identifier: MIT
--
-- sessions.lua - checks what one client may expect of its own reads of a key:
-- monotonic reads, and reading its own writes (Terry et al., "Session
-- Guarantees for Weakly Consistent Replicated Data", 1994).
--
-- A session is one process of the history. Only operations that succeeded
-- count, so a write with an unknown outcome need never be seen.

local objects = require "raft.internal.checker.promises.objects"

local sessions = {}

local id, named, shown = objects.id, objects.named, objects.shown

-- A rule takes a session and its next read. It returns nil if no answer could
-- have been wrong, and false if the answer is right. Otherwise it returns the
-- earlier operation that the read contradicts, and what is wrong with the read.
--
-- A session has its acknowledged 'writes', its previous read ('last'), and for
-- a register the 'spans' of the values. Rules keep their own fields in it.
local MONOTONIC, OWN_WRITES = {}, {}

function MONOTONIC.set(session, read)
  local before = session.last and objects.elements(session.last) or {}
  if before[1] == nil then
    return nil
  end
  local has = objects.set_of(objects.elements(read))
  for _, value in ipairs(before) do
    if not has[id(value)] then
      return session.last, ("lacks the element %s of the first"):format(
        shown(value))
    end
  end
  return false
end

function MONOTONIC.counter(session, read)
  local last = session.last
  if not last or last.output == 0 then
    return nil
  elseif read.output >= last.output then
    return false
  end
  return last, ("returned %s, less than %s"):format(shown(read.output),
    shown(last.output))
end

-- Concurrent writes may take effect in any order, but each does so once. So a
-- value must not return after the session has seen it replaced.
function MONOTONIC.register(session, read)
  local last, spans, value = session.last, session.spans, id(read.output)
  if not last then
    session.replaced, session.newest = {}, read
    return nil
  elseif id(last.output) ~= value then
    session.replaced[id(last.output)] = read
  end
  local newest = session.newest
  local latest_call = spans[id(newest.output)].call
  local newer = session.replaced[value]
  if spans[value].finish < latest_call then
    newer = newest
  elseif spans[value].call > latest_call then
    session.newest = read
  end
  if newer then
    return newer, ("returned %s, which is older than %s"):format(
      shown(read.output), shown(newer.output))
  elseif newest.output ~= nil then
    return false
  end
end

function OWN_WRITES.set(session, read)
  if not session.writes[1] then
    return nil
  end
  local has = objects.set_of(objects.elements(read))
  for _, write in ipairs(session.writes) do
    if not has[id(write.input)] then
      return write, "lacks that element"
    end
  end
  return false
end

function OWN_WRITES.counter(session, read)
  local writes, sum = session.writes, session.sum or 0
  for i = (session.summed or 0) + 1, #writes do
    sum = sum + writes[i].input
  end
  session.sum, session.summed = sum, #writes
  if sum == 0 then
    return nil
  elseif read.output >= sum then
    return false
  end
  return writes[#writes], ("returned %s, less than the %s that this client has"
    .. " added"):format(shown(read.output), shown(sum))
end

function OWN_WRITES.register(session, read)
  local write = session.writes[#session.writes]
  if not write then
    return nil
  elseif session.spans[id(read.output)].finish > write.call then
    return false
  end
  return write, ("returned %s, which is older"):format(shown(read.output))
end

MONOTONIC.append, OWN_WRITES.append = MONOTONIC.set, OWN_WRITES.set

-- Applies a rule to the reads of an object, and adds the outcomes to 'result'.
local function apply(rule, object, spans, result)
  local by_process, counts = {}, result.counts
  for _, operation in ipairs(object.successes) do
    local process = operation.process
    local session = by_process[process] or { writes = {}, spans = spans }
    by_process[process] = session
    if operation.f ~= "read" then
      table.insert(session.writes, operation)
    elseif not objects.is_final(process) then
      local earlier, why = rule(session, operation)
      session.last = operation
      counts.reads = counts.reads + (earlier ~= nil and 1 or 0)
      counts.wrong = counts.wrong + (earlier and 1 or 0)
      local first = result.operations and result.operations[2]
      if earlier and (not first or operation.call < first.call) then
        result.operations = { earlier, operation }
        result.explanation = ("A client made %s, and then %s.\nThe second %s.")
          :format(named(earlier), named(operation), why)
      end
    end
  end
end

local function check(list, model, rule, wrong, untested)
  local counts = { reads = 0, wrong = 0 }
  local result = { counts = counts }
  for _, object in ipairs(list) do
    apply(rule, object, model == "register" and objects.spans(object), result)
  end
  if counts.reads == 0 then
    result.verdict, result.text = "unknown", untested
  else
    result.verdict = counts.wrong > 0 and "broken" or "kept"
    result.text = ("%d of %d reads %s"):format(counts.wrong, counts.reads,
      wrong)
  end
  return result
end

--- Checks that no client reads an older state than it has read before.
---@param list PromiseObject[]
---@param model string
---@return Finding
function sessions.monotonic_reads(list, model)
  return check(list, model, MONOTONIC[model], "went back in time",
    "no client read a key again after it had seen a write")
end

--- Checks that each client's reads reflect its acknowledged writes.
---@param list PromiseObject[]
---@param model string
---@return Finding
function sessions.read_your_writes(list, model)
  return check(list, model, OWN_WRITES[model], "missed the client's own write",
    "no client read a key after its own acknowledged write")
end

return sessions
