-- SPDX-License-Identifier: MIT
--
-- forward.lua - lets a follower serve in the place of an unreachable leader.
-- The rules are those of core/client/endpoint.h.

local encode = require "raft.internal.client.pure.encode"
local exchange = require "raft.internal.client.pure.exchange"

local forward = {}

local CHECK_US = 1000 * 1000
local PROBE_US, PROBE_MAX_US = 5 * 1000 * 1000, 60 * 1000 * 1000
local PROBE_SHARE = 100 -- resolving names takes at most one such part of time

local function check_params()
  return encode { false, "follower" }
end

-- A follower read without a query shows that the follower's leader lives.
local function has_leader(call, at)
  local sockets = call.client.sockets
  local now = sockets.now()
  local check = setmetatable({ role = false, kind = false, may_resend = false,
    is_command = false,
    deadline = now + math.min(CHECK_US, (call.deadline - now) / 2) },
    { __index = call })
  local response = sockets.isolate(exchange.run, check, at, "check_read",
    check_params)
  return response and not response.code
end

--- Makes the member 'at' a forwarder, if it names a leader that has failed.
---@param call raft.pure.Request
---@param at raft.pure.Endpoint
---@param detail table of its error not_leader
---@return boolean is_forwarder
function forward.maybe_begin(call, at, detail)
  local members = call.client.members
  local leader = call.client.may_forward and members:if_failed(detail.address)
  -- A member that may not forward, such as a witness, redirects although it has
  -- been asked.
  if not leader or leader == at or call.forwards_to == detail.leader
     or not has_leader(call, at) then
    return false
  end
  members.unreached, members.forwarders[at] = leader, detail.leader
  members.probe_at, members.searches.leader = 0, nil
  members:leave("leader", at) -- another given address may be the leader's
  return true
end

--- Lets the next attempt try the leader, once its address accepts a connection.
-- Such attempts get rarer if they fail.
---@param client raft.plain.Client
function forward.maybe_return(client)
  local members = client.members
  local leader, follower = members.unreached, members.current.leader
  if not leader or not members.forwarders[follower] then
    return
  end
  local began = members.now()
  if client.sockets:is_reachable(leader) then
    members.current.leader, leader.named_by = leader, follower
  elseif began >= members.probe_at then
    client.sockets:probe(leader)
    members.probe_at = began + PROBE_SHARE * (members.now() - began)
      + math.min(PROBE_US * leader.failures, PROBE_MAX_US)
  end
end

return forward
