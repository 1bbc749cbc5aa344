-- SPDX-License-Identifier: MIT
--
-- refusal.lua - tells refusals, by members or by services, from other errors.

local refusal = {}

--- Returns whether a command whose call ended with this code was not applied
-- and never will be. After every other code the outcome is unknown.
---@param code string? such as "not_leader"
---@return boolean
function refusal.is_certain(code)
  if code == "rollback" then -- of a driver, see conn:rollback
    return true
  end
  -- Not required above, since raft.plain runs without the C module.
  local row = require("raft.core").errors[code]
  return row ~= nil and row.is_refusal
end

--- Recognises a refusal of a service (service/running.lua), which arrives as
-- an error of the machine.
---@param message any
---@param code string?
---@return string? message nil: it is another error
---@return string? code the code that the service chose
function refusal.of_service(message, code)
  if code == "apply_failed" and type(message) == "string" then
    local own, text = message:match "^refused%(([a-z][a-z0-9_]*)%): (.*)$"
    return text, own
  end
end

--- Returns why a service has refused a call: "taken: A4 is taken".
---@param message any
---@param code string?
---@return string? reason nil: it is no refusal of a service
function refusal.reason(message, code)
  local text, own = refusal.of_service(message, code)
  return text and own .. ": " .. text
end

--- Returns what a client's call returns for a refusal of a service.
---@param message any
---@param code string?
---@param retry_ms any from the error's detail
---@return string? message nil: it is another error
---@return string? code
---@return table? detail
function refusal.for_caller(message, code, retry_ms)
  local text, own = refusal.of_service(message, code)
  if not text then
    return nil
  end
  retry_ms = tonumber(retry_ms or "")
  return text, own,
    { refused = true, retry_ms = retry_ms and math.floor(retry_ms) }
end

return refusal
