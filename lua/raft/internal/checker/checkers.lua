-- SPDX-License-Identifier: MIT
--
-- checkers.lua - the checkers of histories, for luaraft check and workloads.

local check = require "raft.check"
local limits = require "raft.internal.support.user_code.limits"
local messages = require "raft.internal.support.messages"
local promises = require "raft.internal.checker.promises"
local ties = require "raft.internal.checker.ties"
local transactions = require "raft.internal.checker.transactions"

local checkers = {}

--- Whether a verdict of any checker passes. "unknown" has no entry.
checkers.PASSES = { linearizable = true, valid = true, kept = true,
  ["not"] = false, broken = false }

---@class Checker A claim has the options of check.try, 'isolation', 'promises',
--- and 'is_foreign' as in promises.check.
---@field check fun(h: History, claim: table): table?, string?, table? returns
--- a result, or nil, a message and the operation that does not fit the model
---@field judge fun(h: History, claim: table): boolean?, string?, table? the
--- check at the end of a run, with the results of Workload:judge

checkers.linearizability = {
  check = check.try,
  judge = function (h, claim)
    local result = h:check { model = claim.model, states = claim.states }
    if result.verdict == "not" then
      return false, "not linearizable", result
    elseif result.verdict == "unknown" then
      return nil, ("inconclusive after %.0f states"):format(claim.states),
        result
    end
    return true
  end,
}

checkers.transactions = {
  check = transactions.try,
  -- The search has a limit of its own, which gives "unknown" and no failure.
  judge = function (h, claim)
    local ok, message, result
    limits.uncounted(function ()
      ok, message, result = transactions.judge(h, claim.states)
      return nil
    end, math.huge)
    return ok, message, result
  end,
}

checkers.promises = {
  check = function (h, claim)
    return ties.decide(h, function (ordered)
      return promises.check(ordered.operations, claim.model, claim.promises,
        claim.is_foreign)
    end, { needs_rounds = true })
  end,
  judge = function (h, claim)
    local result, message = checkers.promises.check(h, claim)
    if not result then
      return false, message
    elseif result.verdict == "kept" then
      return true, nil, result
    end
    return checkers.PASSES[result.verdict], result.text, result
  end,
}

--- Returns the checker for a model.
---@param model string|table|nil
---@param promised string[]? weaker promises, in place of linearizability
---@return Checker
function checkers.find(model, promised)
  if promised then
    return checkers.promises
  elseif transactions.model_of(model) then
    return checkers.transactions
  end
  return checkers.linearizability
end

--- Reads the results of a user's judge, which may return that of a checker in
--- place of true. Any other true value passes, and is noted in h.odd_verdict.
---@param h History
---@return any ok, any message, any detail as from Workload:judge
function checkers.read_verdict(h, ok, message, detail)
  local verdict = type(ok) == "table" and rawget(ok, "verdict")
  if checkers.PASSES[verdict] == false then
    return false, "the judge has returned a failed check", ok
  elseif verdict == "unknown" then
    h.odd_verdict = "the judge has returned an inconclusive check"
  elseif ok and ok ~= true and not checkers.PASSES[verdict] then
    h.odd_verdict = "judge: "
      .. select(2, messages.expected("true, or nil and a message", ok))
  end
  return ok, message, detail
end

return checkers
