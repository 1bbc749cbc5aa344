-- SPDX-License-Identifier: MIT
--
-- keys.lua - the idempotency keys of the attempts of a command that waits.
--
-- A repeated call makes the same attempts and gets their first results, so its
-- command is applied once. The first attempt takes the caller's own key, so a
-- call with that key which does not wait is a conflict, and is not applied too.
--
-- Older clients name later attempts "KEY#2", which may be another call's key.
-- A call must never be repeated with other names than it began with. So our
-- first attempt has the ticket false where theirs has none. That means the same
-- to a service, but members report a conflict if the other kind came first.

local keys = {}

-- Keys that people choose have no zero byte. The result fits into 255 bytes,
-- since a key with a wait has at most 240.
local LATER, OLDER = "\0try", "#"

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

--- Returns whether a call can begin with the attempt that has this key. Only a
-- first attempt finds out that an older client has named the later ones.
---@param key string
---@return boolean
function keys.is_later(key)
  return key:find(LATER, 1, true) ~= nil
end

--- Returns a function that makes an attempt under its key.
---@param key string? the caller's
---@param send fun(command: table, key: string?, ...): any, any, any, any
---@return fun(command: table, attempt: integer, ...): any, any, any, any
function keys.of_attempts(key, send)
  local separator = LATER
  return function(command, attempt, ...)
    if not key then
      return send(command, nil, ...)
    elseif attempt > 1 then
      return send(command, key .. separator .. attempt, ...)
    end
    local ok, answer, code, detail = send({ command[1], command[2], false },
      key, ...)
    if code ~= "conflict" or detail and detail.refused then
      separator = LATER
      return ok, answer, code, detail
    end
    separator = OLDER
    return send(command, key, ...)
  end
end

return keys
