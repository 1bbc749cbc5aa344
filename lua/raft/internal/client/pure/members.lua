-- SPDX-License-Identifier: MIT
--
-- members.lua - chooses the member for each attempt, and the pause before it.
-- The rules are those of core/client/endpoint.c and endpoint.h.

local address = require "raft.internal.support.address"

---@class raft.pure.Endpoint
---@field address string
---@field host string
---@field port integer
---@field cluster string? only of a learned address: the id that it must show
---@field failures integer since the last success
---@field pause_until number no attempt begins before this time
---@field silent_until number until then, other members are preferred
---@field patience_us number? no shorter silence fails an attempt. It is twice
--- the latest wait for a first byte, since a tunnel hides the round trip.
---@field skipped table<string, number> when each IP address of the host failed
---@field reason string? why the last attempt failed
---@field named_by raft.pure.Endpoint? the client returns there if its next
--- attempt here gets no response
---@field is_down boolean? the last attempt could not connect
---@field is_denied boolean? one side has refused the other's certificate
---@field generation integer how often the client has left its connections
---@field closes integer new connections in a row that ended without a response
---@field is_left boolean? the pool of nginx has connections that were left
---@field has_lost_new boolean? the last attempt has had to connect, and its
--- call has then timed out
---@field limiters table<string, raft.pure.Limiter?> by lane
---@field sni "works"|"omitted"|nil what handshakes have shown about the name

--- What a role has tried since its last success.
---@class raft.pure.Search
---@field tries integer given addresses, in this round
---@field is_answered boolean? one of those has answered
---@field position integer among the learned addresses
---@field chosen raft.pure.Endpoint? the latest choice
---@field alive raft.pure.Endpoint? a learned address that has answered. It
--- gets every second attempt, since it may be the first to hear of a leader.

---@class raft.pure.Members
---@field list raft.pure.Endpoint[] the given addresses, and then the learned
--- ones, the newest first
---@field given_count integer how many were given
---@field cluster string? the id last met at a given address
---@field searches table<string, raft.pure.Search?> by role
---@field now fun(): number
---@field retry_us integer
---@field chance number the state of a random generator
---@field current table<string, raft.pure.Endpoint?> by role: "leader", or
--- "reader" for queries that any member can answer
---@field last table<string, integer> by role: the position that was chosen last
---@field hops integer redirects since the last success
---@field trip_us number how long the latest redirect took
---@field refused_since table<string, number?> by kind of call
---@field left_at number when refusals or slowness last made the client leave
---@field unreached raft.pure.Endpoint? the leader that followers stand in for
---@field forwarders table<raft.pure.Endpoint, integer?> those followers, with
--- the id of that leader
---@field probe_at number when that leader is tried again
---@field trial_at number no trial read (request.lua) begins before this time
local Members = {}
Members.__index = Members

local members = {}

local DOUBLINGS_MAX = 5
local HOPS_MAX = 3
local LEARNED_MAX = 32
-- A silent member may be a leader that has only stalled, so this is short.
local AVOID_US = 400 * 1000
local CLOSED_PAUSE_US = 300 * 1000 -- for a balancer without a healthy member

-- The program's math.random stays untouched. The time is mixed in, because the
-- workers of nginx inherit one state.
local function random(self)
  self.chance = (self.chance * 16807 + self.now() % 1e6 + 1) % 2147483647
  return self.chance * 16807 % 2147483647 / 2147483647
end

--- Returns 50 to 100 % of an exponential backoff, but at least 'hint_us'.
---@param tries integer
---@param hint_us number?
---@return number microseconds
function Members:pause(tries, hint_us)
  local pause = self.retry_us * 2 ^ math.min(tries, DOUBLINGS_MAX)
  return math.max(pause / 2 * (1 + random(self)),
    (hint_us or 0) * (1 + random(self) / 2))
end

local function endpoint_of(text, cluster)
  local parsed = address.parse(text)
  return parsed and { address = text, host = parsed.host, port = parsed.port,
    failures = 0, pause_until = 0, silent_until = 0, skipped = {},
    generation = 0, closes = 0, limiters = {}, cluster = cluster }
end

local function position_of(self, text)
  for i, at in ipairs(self.list) do
    if at.address == text then
      return i
    end
  end
  return math.huge
end

---@param text any an address
---@return boolean
function Members:is_given(text)
  return position_of(self, text) <= self.given_count
end

-- Returns the endpoint of an address. A learned one becomes the newest.
local function learn(self, text)
  local position = position_of(self, text)
  local at = self.list[position]
  if position <= self.given_count then
    return at
  elseif at then
    table.remove(self.list, position)
  elseif self.cluster then
    at = endpoint_of(text, self.cluster)
  end
  if at then
    table.insert(self.list, self.given_count + 1, at)
    self.list[self.given_count + LEARNED_MAX + 1] = nil
  end
  return at
end

--- Notes the cluster at a given address, and forgets the addresses of another.
---@param cluster string
function Members:meet(cluster)
  while cluster ~= self.cluster and #self.list > self.given_count do
    local at = table.remove(self.list)
    self.searches = {}
    self:leave("leader", at)
    self:leave("reader", at)
  end
  self.cluster = cluster
end

local function next_given(self, role)
  local now, count, best, soonest = self.now(), self.given_count, 1, math.huge
  local last = self.last[role] or math.floor(random(self) * count)
  for i = last, last + count - 1 do
    local at = self.list[i % count + 1]
    local due = math.max(now, at.pause_until, at.silent_until)
    if due < soonest then
      best, soonest = i % count + 1, due
    end
  end
  self.last[role] = best
  return self.list[best]
end

-- A call waits for each host that is gone. So while a given address answers,
-- only one learned address is tried between two rounds.
local function next_learned(self, search)
  local count = #self.list - self.given_count
  search.position = search.position % count + 1
  if search.is_answered or search.position == count then
    search.tries, search.is_answered = 0, false
  end
  return self.list[self.given_count + search.position]
end

--- Returns the member that the next attempt goes to.
---@param role string
---@return raft.pure.Endpoint
function Members:choose(role)
  if not self.current[role] then
    local search = self.searches[role] or { tries = 0, position = 0 }
    if search.alive and search.alive ~= search.chosen then
      search.chosen, search.alive = search.alive, nil
    elseif search.tries >= self.given_count
      and #self.list > self.given_count then
      search.chosen = next_learned(self, search)
    else
      search.chosen, search.tries = next_given(self, role), search.tries + 1
    end
    self.searches[role], self.current[role] = search, search.chosen
    self.hops = role == "leader" and 0 or self.hops
  end
  return assert(self.current[role])
end

--- Makes the next attempt of this role go to another member.
---@param role string
---@param at raft.pure.Endpoint
function Members:leave(role, at)
  if self.current[role] == at then
    self.current[role] = nil
  end
end

--- Returns the next given member other than the reader, if there is one.
---@return raft.pure.Endpoint?
function Members:other_reader()
  for _ = 1, 2 do
    local at = next_given(self, "reader")
    if at ~= self.current.reader then
      return at
    end
  end
end

--- Handles the answer not_leader of the member 'at'.
---@param at raft.pure.Endpoint
---@param named any the leader's address, if the member has named one
---@return boolean is_followed
function Members:redirect(at, named)
  local hint = learn(self, named)
  -- Members may name each other although none of them leads any more.
  if not hint or hint == at or self.hops >= HOPS_MAX
     or math.max(hint.pause_until, hint.silent_until) > self.now() then
    self:leave("leader", at)
    return false
  elseif self.current.leader == at then
    self.current.leader, self.hops = hint, self.hops + 1
    hint.named_by = hint.cluster and hint.failures == 0 and at or nil
  end
  return true
end

--- Returns whether a call should wait only briefly for a connection, because
-- the address may drop packets and a follower can serve instead.
---@param at raft.pure.Endpoint
---@return boolean
function Members:is_doubtful(at)
  if at.named_by then
    return at.failures == 0
  end
  local search = self.searches.leader or {}
  return at.cluster ~= nil and self.unreached ~= nil and search.chosen == at
    and self.list[1].failures == 0
end

---@param named any an address
---@return raft.pure.Endpoint? at if it has failed since its last success
function Members:if_failed(named)
  local at = self.list[position_of(self, named)]
  return at and at.failures > 0 and at or nil
end

---@param at raft.pure.Endpoint
---@param reason string
---@param how "down"|"denied"|"silent"|"closed"|nil
function Members:failed(at, reason, how)
  local now = self.now()
  at.reason, at.is_down, at.is_denied = reason, how == "down", how == "denied"
  if at.pause_until <= now then -- concurrent calls count as one failure
    at.pause_until, at.failures = now + self:pause(at.failures), at.failures + 1
  end
  at.closes = how == "closed" and at.closes + 1 or 0
  if at.closes >= 2 then
    at.pause_until = math.max(at.pause_until, now + CLOSED_PAUSE_US)
  elseif how == "silent" then
    at.silent_until = now + AVOID_US
  end
  if self.current.leader == at then
    self.current.leader = at.named_by
  end
  at.named_by = nil
  self:leave("reader", at)
end

--- Notes a response.
---@param at raft.pure.Endpoint
---@param reason string? its error
function Members:answered(at, reason)
  at.reason, at.is_down, at.is_denied, at.silent_until = reason, false, false, 0
  at.named_by, at.closes = nil, 0
  if at == self.unreached then
    self.unreached, self.forwarders = nil, {}
  end
  if not reason then
    at.failures, at.pause_until, self.hops = 0, 0, 0
  end
  for role, search in pairs(self.searches) do
    if not reason and self.current[role] == at then
      self.searches[role] = nil
    elseif not at.cluster then
      search.is_answered = true
    elseif search.chosen == at then
      search.alive = search.alive or at
    end
  end
end

--- Returns whether most members refuse the certificate, or are refused, and no
-- other can be reached. A single one may only have outdated files.
---@return boolean
function Members:is_hopeless()
  local count = 0
  for _, at in ipairs(self.list) do
    if at.is_denied then
      count = count + 1
    elseif not at.is_down then
      return false
    end
  end
  for _, at in ipairs(2 * count > #self.list and self.list or {}) do
    at.is_denied, at.is_down = false, false -- later calls try each again
  end
  return 2 * count > #self.list
end

--- Says why each member, or the one given, has failed.
---@param only raft.pure.Endpoint?
---@return string
function Members:describe(only)
  local parts = {}
  for i, at in ipairs(only and { only } or self.list) do
    parts[i] = i > 7 and "and others" or ("%s%s: %s"):format(
      at.is_down and "cannot connect to " or "", at.address,
      at.reason or "not tried")
  end
  return table.concat(parts, "; ", 1, math.min(#parts, 8))
end

---@param addresses string[]
---@param now fun(): number
---@param retry_us integer
---@param is_in_order boolean? begins with the first address, not a random one
---@return raft.pure.Members
function members.new(addresses, now, retry_us, is_in_order)
  local self = setmetatable({ list = {}, now = now, retry_us = retry_us,
    chance = 1.0, current = {}, hops = 0, given_count = #addresses,
    searches = {}, trial_at = 0, forwarders = {}, probe_at = 0, trip_us = 0,
    refused_since = {}, left_at = -math.huge,
    last = is_in_order and { leader = 0, reader = 0 } or {} }, Members)
  for i, text in ipairs(addresses) do
    self.list[i] = endpoint_of(text)
  end
  return self
end

return members
