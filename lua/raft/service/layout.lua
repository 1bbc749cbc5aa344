-- SPDX-License-Identifier: MIT
--
-- layout.lua - keeps a library from taking over a state that is newer than it.
--
-- One number covers the library, its parts and raft.records. It grows with each
-- release that stores anything differently.
--
-- The libraries up to 1.10 check no number, but they refuse a state that has
-- timers without a handler. So each state claims to have such a timer, of a
-- kind that their message turns into advice.

local layout = {
  NUMBER = 5,
  BARRIER = '"2.0" (this state needs the service library of luaraft 2.0 or'
    .. " later, so upgrade with a newer luaraft)",
}

-- With any other number in the limits, a library from 1.1 to 1.10 may count the
-- timers anew, and lose the barrier.
local LAST_IN_LIMITS = 3

--- Returns the layout of a state. Raises an error if this library is too old.
---@param own raft.service.State
---@return integer number 0 up to 1.0.0
function layout.read(own)
  local number = own.layout or own.limits.layout or 0
  if number > layout.NUMBER then
    error("expected a state with a layout up to " .. tostring(layout.NUMBER)
      .. ", got one with the layout " .. tostring(number) .. ", which a newer"
      .. " service library has written: upgrade with a newer luaraft", 0)
  end
  return number
end

--- Marks a state that this library has made or converted.
---@param own raft.service.State
function layout.mark(own)
  own.layout, own.limits.layout = layout.NUMBER, LAST_IN_LIMITS
  own.timers.kinds[layout.BARRIER] = 1
  own.timers.places[layout.BARRIER .. "\0"] = "" -- where 0.1.0 looks
end

return layout
