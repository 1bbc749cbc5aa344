-- SPDX-License-Identifier: MIT
--
-- evidence.lua - decides whether the clients of a workload tested anything.
--
-- If no write succeeds, every read sees the initial state, and the history is
-- linearizable whatever the cluster does. Such a run has no verdict. The usual
-- cause is a wrong command, so the message quotes the commonest error.

local printable = require "raft.support.printable"

local evidence = {}

local READS = { read = true, get = true, peek = true }
local KINDS_MAX = 100 -- distinct errors that are counted
local TEXT_MAX = 200 -- bytes of an error that are quoted

--- Notes a command that has succeeded. Its answer may still be "sold out".
---@param errors table as for evidence.count_error
function evidence.note_answer(errors)
  errors.last_refusal = errors.last_refusal or "an answer without an error"
end

--- Counts a failed command. Errors that differ only in numbers count as one,
--- except for HTTP statuses. The latest error also becomes errors.last_refusal
--- or errors.last_outage.
---@param errors table the errors so far; initially empty
---@param message string
---@param code string
---@param is_refusal boolean? the service works, and has declined the command
function evidence.count_error(errors, message, code, is_refusal)
  local text = tostring(message):sub(1, TEXT_MAX):gsub("%s+", " ")
  text = ("%s (%s)"):format(text:gsub(" $", ""), tostring(code))
  errors[is_refusal and "last_refusal" or "last_outage"] = text
  local kind = code == "http" and text or text:gsub("%d+", "0")
  if not errors[kind] and #errors < KINDS_MAX then
    errors[kind] = { text = text, count = 0 }
    errors[#errors + 1] = errors[kind]
  end
  if errors[kind] then
    errors[kind].count = errors[kind].count + 1
  end
end

--- Returns a clause that quotes the commonest error, or an empty string.
---@param errors table see evidence.count_error
---@return string
function evidence.commonest(errors)
  local best
  for _, row in ipairs(errors) do
    best = best and best.count >= row.count and best or row
  end
  return best and ("; the commonest error, %d times: %s"):format(best.count,
    printable.line(best.text)) or ""
end

--- Says why a history proves nothing.
---@param history History
---@param errors table see evidence.count_error
---@return string? why nil: a write succeeded, or a read of a workload that only
--- reads
function evidence.missing(history, errors)
  local writes, reads, has_read = 0, 0, false
  for _, operation in ipairs(history.operations) do
    if READS[tostring(operation.f):match "[^.]*$"] then -- as in "bank.read"
      reads, has_read = reads + 1, has_read or operation.outcome == "ok"
    elseif operation.outcome == "ok" then
      return nil
    else
      writes = writes + 1
    end
  end
  if writes == 0 and has_read then
    return nil
  end
  return ("no %s succeeded (%d tried), so nothing was tested%s"):format(
    writes > 0 and "write" or "read", writes > 0 and writes or reads,
    evidence.commonest(errors))
end

return evidence
