-- SPDX-License-Identifier: MIT
--
-- complaint.lua - decides from its results whether an invariant holds.
--
-- An invariant holds if it returns true or nothing. Any other result is more
-- likely a mistake than a yes: a message, a count, or nil from a typo.

local complaint = {}

---@param show fun(value: any): string formats a result
---@param text_of fun(message: any): string formats the invariant's message
---@param count integer how many results the invariant has returned
---@param first any
---@param message any its second result
---@return string? why nil: the invariant holds
function complaint.of(show, text_of, count, first, message)
  if count == 0 or first == true then
    return nil
  elseif first then
    return "expected true or no result, got " .. show(first)
  elseif message ~= nil then
    return text_of(message)
  end
  return "it returned " .. show(first)
end

return complaint
