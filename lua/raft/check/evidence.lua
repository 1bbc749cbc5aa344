-- SPDX-License-Identifier: MIT
--
-- evidence.lua - decides whether a linearizable history has tested anything.
--
-- A history in which no result could have been wrong is linearizable whatever
-- the service did, so luaraft check does not pass it.

local id = require("raft.check.promises.objects").id

local check_evidence = {}

local READS = { read = true, get = true }
local WRITES = { write = true, put = true, add = true, append = true,
  enqueue = true }

local FAILURES_MIN = 20
local SAMPLE = 2000 -- operations, after which no new kind is expected

--- Names a kind of operation that was tried often, and never had an answer.
--- Failures count as one unless another operation succeeds between them, so
--- that an outage blames no kind.
---@param history History
---@param may_cas_fail boolean a "cas" that finds another value ends as "fail"
---@return string? why
function check_evidence.unanswered(history, may_cas_fail)
  local kinds, by_name, answers, answered_kinds = {}, {}, 0, 0
  for number, operation in history:each() do
    if number > SAMPLE and answered_kinds == #kinds then
      return nil
    end
    local f, outcome = operation.f, operation.outcome
    if not by_name[f] then
      by_name[f] = { f = f, tried = 0, failures = 0 }
      table.insert(kinds, by_name[f])
    end
    local kind = by_name[f]
    kind.tried = kind.tried + 1
    if outcome == "ok" or may_cas_fail and f == "cas" and outcome == "fail" then
      answered_kinds = answered_kinds + (kind.has_answer and 0 or 1)
      kind.has_answer, answers = true, answers + 1
    elseif kind.answers_before ~= answers then
      kind.failures, kind.answers_before = kind.failures + 1, answers
    end
  end
  for _, kind in ipairs(kinds) do
    if not kind.has_answer and kind.failures >= FAILURES_MIN then
      return ("no %s succeeded (%d tried), so it was not tested"):format(kind.f,
        kind.tried)
    end
  end
end

--- Says why a history proves nothing. The operations of a user's model may have
--- any meaning, so any of them counts if it succeeded.
---@param history History
---@param is_built_in boolean whether the model is
---@return string? why
---@return string? warning the history proves less than its user may think
function check_evidence.missing(history, is_built_in)
  local reads, answers, writes, written, has_value = 0, 0, 0, 0, false
  local is_read, is_written, has_common_key = {}, {}, false
  for _, operation in history:each() do
    local key = id(operation.key)
    local ok = operation.outcome == "ok" and 1 or 0
    has_value = has_value or operation.input ~= nil or operation.output ~= nil
    if is_built_in and WRITES[operation.f] then
      writes, written = writes + 1, written + ok
      is_written[key] = true
    elseif is_built_in and READS[operation.f] then
      reads, answers = reads + 1, answers + ok
      is_read[key] = is_read[key] or ok == 1
    elseif ok == 1 then
      return nil
    end
    has_common_key = has_common_key or is_read[key] and is_written[key]
    if has_common_key and written > 0 and has_value then
      return nil
    end
  end
  if answers + written == 0 then
    return "no operation succeeded"
  elseif writes > 0 and not has_value then
    return 'no operation has a "value"'
  elseif answers == 0 and reads > 0 then
    return "no read succeeded"
  elseif answers == 0 then
    return nil, "there are no reads, so any order of the writes fits"
  elseif written > 0 then
    return nil, "no key was both written and read"
  end
  return nil, writes > 0 and "no write was acknowledged" or nil
end

return check_evidence
