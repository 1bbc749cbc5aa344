-- SPDX-License-Identifier: MIT
--
-- durations.lua - adds the unit that a duration in a saved call lacks.
--
-- A saved call may hold a bare number where the machine now wants a duration
-- with a unit. If the handler declares no arguments, only its refusal shows
-- which number that is, so the call is sent, corrected and sent again. For the
-- other handlers, Handlers:with_units knows that beforehand.

local ordered = require "raft.ordered"
local quantity = require "raft.internal.support.quantity"
local refusal = require "raft.internal.support.refusal"
local tables = require "raft.internal.support.tables"
local units = require "raft.service.units"

local durations = {}

-- Converts the last such number, as a duration mostly follows an id or a token.
local function with_unit(value, message, depth)
  if type(value) == "number" and message == units.missing_unit(value) then
    return quantity.duration_text(math.floor(value + 0.5))
  elseif type(value) ~= "table" or depth == 0 then
    return nil
  end
  local keys = ordered.keys(value)
  for at = #keys, 1, -1 do
    local new = with_unit(value[keys[at]], message, depth - 1)
    if new then
      return tables.copy(value, { [keys[at]] = new })
    end
  end
end

--- Sends a saved call. While it is refused for a duration without a unit, sends
--- it again with that unit, unless it was saved as one that may fail.
---@param step { may_fail: boolean? }
---@param call any
---@param send fun(call: any): boolean?, any, any, any
---@return any call the last one that was sent
---@return boolean? ok
---@return any answer
---@return any code
---@return any detail
function durations.send(step, call, send)
  local ok, answer, code, detail = send(call)
  if not (ok or step.may_fail) then
    local message = refusal.of_service(answer, "apply_failed") or answer
    local is_wrapped = type(call) == "table" and call[1] == "line.try"
    local repaired = with_unit(call, message, is_wrapped and 3 or 2)
    if repaired then
      return durations.send(step, repaired, send)
    end
  end
  return call, ok, answer, code, detail
end

return durations
