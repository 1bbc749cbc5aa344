-- SPDX-License-Identifier: MIT
--
-- time.lua - times for people. This module also runs in the Lua state of a
-- machine.

local time = {}

--- Returns a time such as "2031-05-17T09:30:00.250Z".
---@param us number microseconds since 1970
---@return string
function time.text(us)
  local ms = math.floor(us / 1000)
  return os.date("!%Y-%m-%dT%H:%M:%S", math.floor(ms / 1000))
    .. string.format(".%03dZ", ms % 1000)
end

return time
