-- SPDX-License-Identifier: MIT
--
-- reasons.lua - the former wording of the field 'reason' in log records.
-- Existing scenarios may still search for the old wording.

---@type table<string, string> maps each new text to the old text
local OLD = {
  ["no message from a leader in time"] = "no leader was heard in time",
  ["a majority granted pre-votes"] = "a majority would vote",
  ["received a higher term"] = "a higher term was seen",
  ["found the leader of this term"] = "a leader of this term was heard",
  ["already voted for another member"] = "voted for another",
  ["closed"] = "ended",
  ["no response"] = "silent",
  ["requested"] = "asked to",
  ["leadership was transferred"] = "leadership was handed over",
  ["no longer a voter"] = "no voter any more",
  ["the link is partitioned"] = "the way is cut",
  ["no process listens"] = "nobody listens",
  ["the leader holds a lease"] = "a lease of the leader runs",
  ["not used for too long"] = "not used for long",
  ["a member with higher priority should lead"] = "another one should lead",
}

local reasons = {}

--- Returns whether a pattern matches the text of a record, using either the
--- current or the former wording of its reason.
---@param text string
---@param pattern string
---@return boolean
function reasons.match(text, pattern)
  if text:find(pattern) then
    return true
  end
  local old = text:gsub('(reason=)("?)([^"]*)', function (name, quote, reason)
    return OLD[reason] and name .. quote .. OLD[reason]
  end)
  return old ~= text and old:find(pattern) ~= nil
end

return reasons
