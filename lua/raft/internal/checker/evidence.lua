-- SPDX-License-Identifier: MIT
--
-- evidence.lua - decides whether a history without a violation has tested
-- anything, for luaraft sim, chaos and check.
--
-- The rule: a write must have succeeded, a read must have been able to see it,
-- and no kind of operation may always fail. A correct test can break this rule,
-- for example by expecting refusals. So each gap is a doubt, which a scenario
-- may accept.

local json = require "raft.internal.support.json"

local check_evidence = {}

--- What the operations of the built-in models do. A "take" reads and removes.
--- A "write" stores something whatever the state is, unlike a "cas".
---@type table<any, "read"|"take"|"write">
check_evidence.ROLES = { get = "read", peek = "read", read = "read",
  dequeue = "take", drain = "take",
  add = "write", append = "write", enqueue = "write", put = "write",
  transfer = "write", txn = "write", write = "write" }
check_evidence.HTTP_READS = { GET = true, HEAD = true, OPTIONS = true }

local ROLES = check_evidence.ROLES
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

-- ---- counting ---------------------------------------------------------------

local function key_of(operation)
  local key = operation.key
  if type(key) == "number" then
    return key
  end
  return type(key) == "table" and json.encode(key) or tostring(key)
end

-- Counts the reads and writes, until the history has proved enough.
-- classify(operation) returns whether it writes, and whether it reads.
local function count(history, classify, has_keys)
  local n = { reads = 0, answers = 0, writes = 0, written = 0 }
  local first_write, last_read = {}, {} -- positions in the history, by key
  for _, operation in history:each() do
    local key = has_keys and key_of(operation)
    local ok = operation.outcome == "ok" and 1 or 0
    local writes, reads = classify(operation)
    if writes then
      n.writes, n.written = n.writes + 1, n.written + ok
      first_write[key] = first_write[key] or operation.call or 0
    end
    if reads then
      n.reads, n.answers = n.reads + 1, n.answers + ok
    end
    if reads and ok == 1 then
      last_read[key] = math.max(last_read[key] or 0,
        operation.finish or math.huge)
    end
    n.has_value = n.has_value or writes and reads or operation.input ~= nil
      or operation.output ~= nil
    if first_write[key] and last_read[key] then
      n.has_common_key = true
      n.could_see = n.could_see or first_write[key] < last_read[key]
    end
    if n.could_see and n.written > 0 and n.has_value then
      break
    end
  end
  return n
end

-- Says why no read could have seen a write.
local function unseen(n)
  if n.reads == 0 then
    return "there are no reads, so any order of the writes fits"
  elseif n.answers == 0 then
    return "no read succeeded"
  elseif not n.has_common_key then
    return "no key was both written and read"
  elseif not n.could_see then
    return "no read came after a write"
  end
end

-- ---- files ------------------------------------------------------------------

--- Says why the history in a file proves nothing. The operations of a user's
--- model may have any meaning, so any of them counts if it succeeded.
---@param history History
---@param is_built_in boolean? whether the model is
---@return string? why
function check_evidence.missing(history, is_built_in)
  local n = count(history, function(operation)
    local role = is_built_in and ROLES[operation.f]
    if role == "read" or role == "write" then
      return role == "write", role == "read"
    end
    return operation.outcome == "ok", operation.outcome == "ok"
  end, true)
  if n.answers + n.written == 0 then
    return "no operation succeeded"
  elseif n.writes > 0 and not n.has_value then
    return 'no operation has a "value"'
  elseif n.written > 0 then
    return unseen(n)
  end
  return n.writes > 0 and "no write was acknowledged" or nil
end

-- ---- runs -------------------------------------------------------------------

---@class RunFacts what a run knows beyond its history
---@field model string|table|nil
---@field has_transactions boolean? each operation is a list of steps
---@field sent table<table, SentOperation> by operation
---@field accepts fun(name: string): boolean whether the test accepts a doubt
---@field judges_answers fun(): boolean a judge reads the answers of writes
---@field commonest string a clause that quotes the commonest error
---@field is_built_in boolean? the workload runs on workload/clients.lua
---@field may_be_unlucky boolean simulated faults may have blocked this seed

local function word_of(operation)
  return operation.f:match "[^.]*$" -- as in "bank.read"
end

-- Returns whether a transaction writes, and whether it reads.
local function classify_steps(operation)
  local writes, reads = false, false
  for _, step in ipairs(operation.input) do
    writes, reads = writes or step[1] ~= "r", reads or step[1] == "r"
  end
  return writes, reads
end

-- A command may only read, too.
local function is_read(operation, facts)
  local word, sent = word_of(operation), facts.sent[operation]
  local looks = type(facts.model) == "table" and facts.model.looks or {}
  if facts.has_transactions then
    return not classify_steps(operation)
  elseif sent and not sent.may_write or ROLES[word] == "read"
     or looks[word] == true then
    return true
  elseif ROLES[word] == "take" then
    return operation.output == nil
  end
  return word == "cas" and operation.output == false
end

-- The answer to a write may show the state as well. A user's own check can
-- learn something from it only if it varies.
local function classifier(facts)
  if facts.has_transactions then
    return classify_steps
  end
  local first = {}
  return function(operation)
    local f, role = operation.f, ROLES[word_of(operation)]
    if not (operation.outcome or facts.sent[operation]) then
      return false, false -- its client was stopped before the call
    elseif is_read(operation, facts) then
      return false, true
    elseif operation.outcome ~= "ok" then
      return true, false
    elseif type(facts.model) == "string" then
      return true, role ~= "write"
    end
    first[f] = first[f] or operation
    return true, role == "take" or operation.output ~= first[f].output
  end
end

-- Judges a run without a successful write. A history is bare if at most the
-- plain reads of the built-in models succeeded. No refusal excuses that.
local function without_write(history, facts, n)
  local is_bare, has_other = true, false
  for _, operation in history:each() do
    if ROLES[word_of(operation)] ~= "read" then
      has_other, is_bare = true, is_bare and operation.outcome ~= "ok"
    end
  end
  local doubt = { proved = 0, name = "no_write",
    is_final = is_bare and (has_other or n.answers == 0)
      and not facts.may_be_unlucky }
  local form = "no %s succeeded (%d tried), so nothing was tested%s"
  if n.writes > 0 then
    doubt.text = form:format("write", n.writes, facts.commonest)
  elseif n.answers == 0 then
    doubt.text = form:format("read", n.reads, facts.commonest)
  else
    doubt.text = "nothing was written, so the reads have tested little"
  end
  return doubt
end

--- Says what a run has not proved.
---@param history History
---@param facts RunFacts
---@return Doubt?
function check_evidence.of_run(history, facts)
  local is_named = type(facts.model) == "string"
  local n, doubt = count(history, classifier(facts), is_named), nil
  if n.written == 0 then
    doubt = without_write(history, facts, n)
  elseif not (n.could_see or n.reads == 0 and facts.judges_answers()) then
    doubt = { proved = 1, name = "no_read", text = unseen(n) }
  end
  if doubt and facts.accepts(doubt.name) then
    doubt = nil
  end
  local kind = not facts.accepts "unanswered"
    and check_evidence.unanswered(history, not facts.is_built_in)
  -- A user's own model or judge may expect that some operation always fails.
  local is_final = (facts.is_built_in or is_named) and not facts.may_be_unlucky
  if kind and (not doubt or is_final and not doubt.is_final) then
    doubt = { proved = 2, name = "unanswered", text = kind .. facts.commonest,
      is_final = is_final }
  end
  return doubt
end

return check_evidence
