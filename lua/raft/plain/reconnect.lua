-- SPDX-License-Identifier: MIT
--
-- reconnect.lua - when the client leaves an address's connections. The rule is
-- "When to connect again" in docs/reference/protocol.md.

local reconnect = {}

local REFUSED_US, SLOW_US = 500 * 1000, 5 * 1000 * 1000
local REFUSALS = { machine = true, not_leader = true, too_stale = true }

--- Leaves the connections, unless that has happened since the attempt began.
---@param call raft.plain.Request
---@param at raft.plain.Endpoint
---@param connection any
function reconnect.leave(call, at, connection)
  if call.generation == at.generation then
    at.generation = at.generation + 1
    call.client.sockets:leave(at, connection)
  end
end

-- The call has a time of its own, because other calls of its kind may succeed
-- on connections to another member.
local function note_refusal(call, now)
  local since = call.client.members.refused_since
  since[call.kind] = since[call.kind] or now
  call.refused_since = call.refused_since or since[call.kind]
end

---@param call raft.plain.Request
---@param at raft.plain.Endpoint
---@param connection any
---@param response raft.plain.Response
function reconnect.on_response(call, at, connection, response)
  local members, sockets = call.client.members, call.client.sockets
  local gap_us
  if REFUSALS[response.code] then
    local now = members.now()
    local is_redirect = call.role == "leader"
      and (response.detail.address or "") ~= ""
    note_refusal(call, now)
    if now >= call.refused_since + REFUSED_US
       or not is_redirect and sockets.has_other_address(connection) then
      gap_us = REFUSED_US
    end
  elseif not response.code then
    members.refused_since[call.kind] = nil
  end
  if call.is_slow and (call.forwards_to or members.given == 1) then
    gap_us = gap_us or SLOW_US
  end
  if gap_us and call.generation == at.generation
     and members.now() >= members.left_at + gap_us then
    members.left_at = members.now()
    reconnect.leave(call, at, connection)
  end
end

return reconnect
