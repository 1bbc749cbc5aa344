-- SPDX-License-Identifier: MIT
--
-- keys.lua - the idempotency keys of the attempts of a command that waits.
--
-- A repeated call makes the same attempts and gets their first results, so its
-- command is applied once. The first attempt takes the caller's own key, so a
-- call with that key which does not wait is a conflict, and is not applied too.
--
-- The first attempt has the ticket false. That means no ticket to a service,
-- but is part of the command that members compare with a repetition, which may
-- come from a client of another release.

local keys = {}

-- Keys that people choose have no zero byte. The result fits into 255 bytes,
-- since a key with a wait has at most 240.
local LATER = "\0try"

--- Returns what is wrong with the length of a caller's key, if anything.
---@param key string
---@param wait any the option wait, whose attempts add their number to the key
---@return string? message
function keys.problem(key, wait)
  local most = wait and 240 or 255
  if key == "" or #key > most then
    return ("option key: expected 1 to %d bytes, got %d"):format(most, #key)
  end
end

--- Returns a function that makes an attempt under its key.
---@param key string? the caller's
---@param send fun(command: table, key: string?, ...): any, any, any, any
---@return fun(command: table, attempt: integer, ...): any, any, any, any
function keys.of_attempts(key, send)
  return function(command, attempt, ...)
    if not key then
      return send(command, nil, ...)
    elseif attempt > 1 then
      return send(command, key .. LATER .. attempt, ...)
    end
    return send({ command[1], command[2], false }, key, ...)
  end
end

return keys
