-- SPDX-License-Identifier: MIT
--
-- refusal.lua - tells refusals, by members or by services, from other errors.

local refusal = {}

--- Returns whether a command whose call ended with this code was not applied
-- and never will be. After every other code the outcome is unknown.
---@param code string? such as "not_leader"
---@return boolean
function refusal.is_certain(code)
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

return refusal
