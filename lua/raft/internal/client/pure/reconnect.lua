-- SPDX-License-Identifier: MIT
--
-- reconnect.lua - when the client leaves an address's connections. The rule is
-- "When to connect again" in docs/reference/protocol.md.

local reconnect = {}

local REFUSED_US = 500 * 1000
local GAP_US, SLOW_GAP_US = 500 * 1000, 5 * 1000 * 1000
local REFUSALS = { machine = true, not_leader = true, too_stale = true }

--- Leaves the connections, unless that has happened since the attempt began.
---@param call raft.pure.Request
---@param connection any
function reconnect.leave(call, connection)
  local at = call.at
  if call.generation == at.generation then
    at.generation = at.generation + 1
    call.client.sockets:leave(at, connection)
  end
end

-- The call has a time of its own, because other calls of its kind may succeed
-- on connections to another member.
local function has_lasted(call)
  local members = call.client.members
  local since, now = members.refused_since, members.now()
  since[call.kind] = since[call.kind] or now
  call.refused_since = call.refused_since or since[call.kind]
  return now >= call.refused_since + REFUSED_US
end

local function take_turn(call, gap_us)
  local members = call.client.members
  if call.generation ~= call.at.generation
     or members.now() < members.left_at + gap_us then
    return false
  end
  members.left_at = members.now()
  return true
end

---@param call raft.pure.Request
---@param connection any
---@param response raft.pure.Response
---@return boolean may_keep whether the connection may return to the pool
function reconnect.on_response(call, connection, response)
  local members = call.client.members
  local has_other = call.client.sockets.has_other_address(connection)
  if call.kind and not response.code then
    members.refused_since[call.kind] = nil
  end
  if call.kind and REFUSALS[response.code] then
    local is_redirect = call.role == "leader"
      and (response.detail.address or "") ~= ""
    if (has_lasted(call) or has_other and not is_redirect)
       and take_turn(call, GAP_US) then
      reconnect.leave(call, connection)
    end
  elseif call.is_slow and (call.forwards_to or members.given_count == 1) then
    if has_other and take_turn(call, SLOW_GAP_US) then
      reconnect.leave(call, connection)
    elseif not has_other and take_turn(call, GAP_US) then
      return false -- a whole new pool would include the slow member again
    end
  end
  return call.generation == call.at.generation
end

return reconnect
