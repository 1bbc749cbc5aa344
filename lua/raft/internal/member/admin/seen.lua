-- SPDX-License-Identifier: MIT
--
-- seen.lua - remembers what the numbers that an admin object returned stand
-- for.
--
-- The options 'expected' and 'replaces' name a configuration and a machine
-- version by a number that is unique in one log only. After a restore, a
-- recovery or a new init, that number may name another one.

local request = require "raft.internal.member.admin.request"

local seen = {}

local ANSWER_US = 10 * 1000 * 1000

--- A thing that a log numbers.
---@class raft.admin.Numbered
---@field noun string
---@field method string the request that returns the current one
---@field field string the field of that answer which holds the number
---@field describe fun(answer: table): string

---@type raft.admin.Numbered
seen.CONFIGURATION = { noun = "configuration", method = "members",
  field = "index", describe = function(answer)
    local rows = {}
    for i, member in ipairs(answer.members or {}) do
      rows[i] = ("%.0f=%s%s"):format(member.id, tostring(member.address),
        member.voter and "" or " (no voter)")
    end
    return "the members " .. table.concat(rows, ", ")
  end }

---@type raft.admin.Numbered
seen.VERSION = { noun = "version", method = "version", field = "number",
  describe = function(answer)
    return "the code " .. tostring(answer.hash)
  end }

--- Remembers a successful answer, and returns its arguments from 'ok' on.
---@param admin raft.Admin
---@param kind raft.admin.Numbered
---@param ok true?
---@param answer any
---@param ... any
---@return true?
---@return any
---@return any ...
function seen.note(admin, kind, ok, answer, ...)
  if ok then
    admin.seen[kind] = { number = answer[kind.field],
      text = kind.describe(answer) }
  end
  return ok, answer, ...
end

--- Returns a message if 'number' is current, but stands for something else than
--- when the admin object returned it. All other cases are left to the leader.
---@param admin raft.Admin
---@param kind raft.admin.Numbered
---@param number integer?
---@return string? conflict
function seen.conflict(admin, kind, number)
  local before = admin.seen[kind]
  if not number or not before or before.number ~= number then
    return nil
  end
  local ok, now = request.send(admin, kind.method, {}, ANSWER_US)
  if ok and now[kind.field] == number and kind.describe(now) ~= before.text then
    return ("expected %s %.0f to have %s, got %s: was the cluster restored?")
      :format(kind.noun, number, before.text, kind.describe(now))
  end
  return nil
end

return seen
