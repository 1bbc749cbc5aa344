-- SPDX-License-Identifier: MIT
--
-- status.lua - a client's requests for the status of members.

local calls = require("raft.internal.client.common.calls")
local messages = require("raft.internal.support.messages")
local shield = require("raft.internal.client.common.shield")

local status = {}

-- Returns the C client's zero-based index of a member. 'at' is the member's
-- address, or its position in the client's address list.
local function endpoint_of(client, at)
  for i, member in ipairs(client.addresses) do
    if at == i or at == member then
      return i - 1
    end
  end
  error("client:status: " .. select(2, messages.expected(
    "an address of this client or its position", at)), 4)
end

local function ask(client, endpoint, o, callback)
  return calls.track(client, callback, client.handle:ask(endpoint, "status",
    o.state_hash and { "state_hash" } or {}, o.timeout))
end

--- Starts client:status.
---@param client raft.Client
---@param at string|integer
---@param o table the checked options
---@param callback function?
---@return raft.Call
function status.start(client, at, o, callback)
  return shield.call(ask, client, endpoint_of(client, at), o, callback)
end

return status
