-- SPDX-License-Identifier: MIT
--
-- judge.lua - the checks and explanations that Maelstrom's workloads share.
--
-- The detail of a failure has 'is_liveness' if more time might have avoided it.

local figures = require "raft.internal.harness.workload.maelstrom.figures"
local judges = require "raft.internal.harness.workload.judge"
local nemesis = require "raft.nemesis"
local objects = require "raft.internal.checker.promises.objects"

local judge = {}

-- Returns a clause if a member made a stale read while it served an operation.
local function stale_read_among(shown, history, result)
  for i = #shown, 1, -1 do
    local op = history:operation(shown[i].number) -- 'shown' may lack members
    for _, read in ipairs(result.stale_reads or {}) do
      if read.member == op.member
         and read.time >= op.call_time and read.time <= op.end_time then
        return ("; during the %s at %.3f s, member %d got a stale read from"
          .. " seq-kv, which may return old values"):format(op.f,
          op.call_time / 1e6, op.member)
      end
    end
  end
  return ""
end

local function check_answers(operations, availability)
  local failed, timeouts, unread = {}, 0, nil
  for _, op in ipairs(operations) do
    if op.outcome ~= "ok" then
      table.insert(failed, op)
      timeouts = timeouts + (op.reason ~= "conflict" and 1 or 0)
      unread = unread or objects.is_final(op.process) and op
    end
  end
  local good = #operations - #failed
  if good / #operations < availability then
    local detail = judges.pointing_at("availability", failed[1])
    detail.is_liveness = (good + timeouts) / #operations >= availability
    return false, ("%d of %d operations did not succeed, but the availability"
      .. " must be %g"):format(#failed, #operations, availability), detail
  elseif unread then
    return nil, objects.named(unread) .. " did not succeed",
      { verdict = "unknown", is_liveness = true }
  end
  return true
end

local SETTLE_US = 1000000 -- for which a fault that has ended excuses a failure

local faults = setmetatable({}, { __mode = "k" }) -- by history

--- Remembers when a run had faults. Call it after the last has ended.
---@param cluster Cluster
function judge.note_faults(cluster)
  faults[cluster:history()] = nemesis.bands(cluster)
end

local function is_calm(op, bands)
  for _, band in ipairs(bands) do
    if band.from <= op.end_time and band.to + SETTLE_US >= op.call_time then
      return false
    end
  end
  return true
end

-- Returns a kind of operation that was tried without faults, and never had an
-- answer. The rule of checker/evidence.lua needs more tries than a short run
-- has. A follower refuses all kinds, so a refusal counts only after a success
-- of the same client.
local function unanswered(operations, bands)
  local has_answer, has_served = {}, {}
  for _, op in ipairs(operations) do
    has_answer[op.f] = has_answer[op.f] or op.outcome == "ok"
  end
  for _, op in ipairs(operations) do
    local is_excused = op.reason == "conflict" and not has_served[op.process]
    if op.outcome == "ok" then
      has_served[op.process] = true
    elseif not (has_answer[op.f] or is_excused) and op.end_time
       and is_calm(op, bands) then
      return op.f
    end
  end
end

--- Checks a history, with the results of Workload:judge.
---@param workload MaelstromWorkload
---@param history History
---@param result SimResult? of its run
---@return boolean? ok
---@return string? message
---@return table detail
function judge.run(workload, history, result)
  local kind, o = workload.kind, workload.options
  local ok, message, detail = kind.judge(history, o)
  if ok ~= false then
    local is_answered, why, shown = check_answers(history.operations,
      o.availability or kind.availability or 0)
    if not is_answered then
      ok, message, detail = is_answered, why, shown
    end
  end
  if ok ~= false and result and result.wrong_reply then
    ok, message = false, result.wrong_reply
    detail = { verdict = "not", identity = "in_reply_to", is_liveness = true }
  end
  local f = ok and faults[history]
    and unanswered(history.operations, faults[history])
  if f then
    message = ("no %s succeeded, so it was not tested"):format(
      f == "add" and kind.add_type or f)
    ok, detail = nil, { verdict = "unknown" }
  end
  detail = detail or {}
  if result then
    detail.figures = figures.text(history, result, o.rate,
      ok and kind.model == "set")
    if ok == false and detail.counterexample then
      message = message
        .. stale_read_among(detail.counterexample.operations, history, result)
    end
  end
  return ok, message and workload.name .. ": " .. message, detail
end

return judge
