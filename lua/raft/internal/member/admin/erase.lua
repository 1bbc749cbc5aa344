-- SPDX-License-Identifier: MIT
--
-- erase.lua - repeats an erasure's entry until each member confirms it
-- (core/replica/snapshot/erase.c).
--
-- Rule: only a member's own answer counts as its confirmation.

local connection = require "raft.internal.member.admin.connection"
local core = require "raft.core"
local ordered = require "raft.ordered"
local request = require "raft.internal.member.admin.request"
local search = require "raft.internal.member.admin.search"

local erase = {}

local ANSWER_US = 2 * 1000 * 1000
-- Each repetition appends an entry, so the pause between them doubles.
local FIRST_PAUSE_US, LAST_PAUSE_US = 50 * 1000, 1000 * 1000

---@class raft.admin.Erased
---@field erased integer[] the ids of the members that are clean
---@field results_until_us integer? snapshots still hold results of earlier
--- commands, for sessions or idempotency keys. The last one expires at this
--- time, in microseconds since 1970.
---@field problems raft.admin.Unerased[]? only in the detail of 'incomplete'

---@class raft.admin.Unerased
---@field id integer a member's id
---@field reason string why that member may still hold earlier values

---@class raft.admin.erase.Member
---@field address string
---@field is_settled boolean? more entries would change nothing
---@field reason string? why it is not clean
---@field results_until_us integer?

---@param conn raft.admin.Connection
---@return string reason why the member there has not finished
local function obstacle(conn)
  local ok, status = conn:ask("status", {}, ANSWER_US)
  if ok and status.snapshot_error then
    return status.snapshot_error
  elseif ok and status.troubles[1] then
    return "it reports " .. status.troubles[1].name
  end
  return "it needs more time"
end

---@param member raft.admin.erase.Member is updated from its answer
---@param id integer the member's id
---@param erasure integer
---@param conn raft.admin.Connection is closed
---@return boolean has_answered
local function look(member, id, erasure, conn)
  local ok, done = conn:ask("erasure", {}, ANSWER_US)
  if not ok then
    member.reason = "does not answer: " .. done
  elseif done.member ~= id then
    member.reason = "does not answer: another member is at " .. member.address
  elseif done.id ~= erasure then
    member.reason = "has not finished: " .. obstacle(conn)
  else
    member.is_settled, member.results_until_us = true, done.results_until_us
    member.reason = done.left ~= "" and "still has " .. done.left or nil
  end
  conn:close()
  return ok == true and done.member == id
end

--- Adds the current members. One that is removed meanwhile still has its files.
---@param members table<integer, raft.admin.erase.Member>
---@param now raft.admin.Members
local function add_members(members, now)
  for _, member in ipairs(now.members) do
    members[member.id] = members[member.id] or {}
    members[member.id].address = member.address
  end
end

---@param members table<integer, raft.admin.erase.Member>
---@return true?
---@return raft.admin.Erased|string
---@return string? code
---@return raft.admin.Erased? detail
local function conclude(members)
  local result, problems, texts = { erased = {} }, {}, {}
  for id, member in ordered.pairs(members) do
    if member.reason then
      table.insert(problems, { id = id, reason = member.reason })
      table.insert(texts, ("member %.0f %s"):format(id, member.reason))
    else
      table.insert(result.erased, id)
    end
    if (member.results_until_us or 0) > (result.results_until_us or 0) then
      result.results_until_us = member.results_until_us
    end
  end
  if problems[1] then
    result.problems = problems
    return nil, table.concat(texts, "; "), "incomplete", result
  end
  return true, result
end

---@param target raft.admin.Target
---@return boolean whether its member has a certificate
local function uses_tls(target)
  local ok, own = request.send(target, "status", {}, ANSWER_US)
  return ok == true and own.certificate_expires ~= nil
end

--- Does the work of admin:erase_history.
---@param target raft.admin.Target
---@param timeout_us integer
---@param tls string? with which to ask each member
---@return true?
---@return any result a raft.admin.Erased; on failure: the error message
---@return string? code
---@return table? detail
function erase.run(target, timeout_us, tls)
  local ends, pause_us, members = core.now() + timeout_us, FIRST_PAUSE_US, {}
  local ok, now, code, detail = request.send(target, "members", {}, timeout_us)
  if not ok then
    return nil, now, code, detail
  end
  if target.dir and not tls and uses_tls(target) then
    return nil, "the members use TLS: expected a certificate with which to ask"
      .. " each of them, as in --tls DIR", "denied"
  end
  local answer
  ok, answer, code, detail = request.send(target, "erase_history", {},
    timeout_us)
  if not ok then
    return nil, answer, code, detail
  end
  local erasure = answer.id
  add_members(members, now)
  repeat
    core.poll({}, {}, pause_us)
    pause_us = math.min(2 * pause_us, LAST_PAUSE_US)
    ok, answer = request.send(target, "members", {}, ANSWER_US)
    if ok then
      now = answer
      add_members(members, now)
    end
    local is_settled = true
    for id, member in pairs(members) do
      if not member.is_settled
         and not look(member, id, erasure, connection.new(member.address, tls))
         and target.to then
        local behind = search.behind(target, now, id)
        if behind then
          look(member, id, erasure, behind)
        end
      end
      is_settled = is_settled and member.is_settled or false
    end
    if is_settled then
      break
    end
    ok, answer, code = request.send(target, "erase_history", { erasure },
      ANSWER_US)
    if not ok and code == "diverged" then
      return nil, answer, code
    end
  until core.now() >= ends
  return conclude(members)
end

return erase
