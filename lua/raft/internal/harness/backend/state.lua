-- SPDX-License-Identifier: MIT
--
-- state.lua - turns an encoded state into what a test sees of it.

local core = require "raft.core"
local private = require "raft.machine.private"

local state = {}

--- Decodes a machine's snapshot. Of a service, only the user's fields remain.
---@param bytes string
---@return any value
function state.decode(bytes)
  local _, value = assert(core.decode(bytes))
  if private.of(value) then
    value[private.FIELD] = nil
  end
  return value
end

return state
