-- SPDX-License-Identifier: MIT
--
-- bootstrap.lua - decides how a host with an empty directory gets its log. It
-- does no I/O, so a spec enumerates its states
-- (spec/lua/member/node/peers/model.lua).
--
-- Hosts A, B and C start empty, and each opens a waiting room. A is first in
-- the list, so once an operator has permitted a bootstrap, it offers a random
-- number, say 42. B and C store 42, and show it. A sees that twice, and makes a
-- log whose cluster id comes from 42. B and C see this cluster, recognise 42,
-- and take their seats: the ids 2 and 3. If C later loses its disk, it loses
-- the offer too, so it joins under the new id 4.
--
-- The caller repeats these steps in order: show bootstrap.shown, ask the peers
-- and call bootstrap.hear, call bootstrap.decide, and do as that says. A room
-- is closed while it shows no opening.
--
-- Rule 1: the first peer bootstraps only if every peer has shown its offer in
--         two rounds, from the same opening of its room. Silence never counts.
-- Rule 2: a host acts on news of a cluster only if it had closed its room
--         before it asked. So between those two rounds no listed host had a
--         log, and no answer was on its way that could lead to one.
-- Rule 3: a seat needs a stored offer. Offers come only from the first peer's
--         room, which closes before any seat is taken. So a disk that is wiped
--         afterwards cannot get the offer again.
-- Rule 4: an answer counts only if its sender has the address that was asked.
--         A shared certificate cannot tell hosts apart.
-- Rule 5: no offer is forgotten, because a late one may follow the one that has
--         led to a cluster.
--
-- A member on an unlisted host greets the rooms (asking.lua). The first peer
-- then asks that greeter too, and may join it. The others follow, as above.
--
-- Rule 6: only the first peer joins a greeter. Any other could do so while its
--         last answer is on its way to the first peer, which then bootstraps.
-- Rule 7: every other peer must be in the greeter's cluster or show an open
--         room, in two rounds with the same openings. So no listed host has the
--         log of another cluster, or is about to get it.
--
-- A second host may have the same name, although the address leads only to one.
--
-- Rule 8: a host takes its seat only while a member greets its room.

local tables = require "raft.internal.support.tables"

local bootstrap = {}

local NO_LEADER = "has a log, but no leader: if most disks are lost, use"
  .. " luaraft recover"

--- What never changes during the life of a raft.node.peers.State.
---@class raft.node.peers.Host
---@field peers string[]
---@field address string
---@field name string of the cluster
---@field seat integer? its place among the peers
---@field abstains string? why it takes no part in a bootstrap
---@field is_permitted boolean? by its permit, or by the option 'bootstrap'
---@field quiet_us number the least time between the two rounds of rule 1
---@field cluster_of fun(offer: integer): string the id of that offer's cluster

---@class raft.node.peers.Round
---@field began number
---@field marks table<integer, number[]> of the rooms that show our own offer
---@field offer integer? the first peer's
---@field cluster string? one that has a leader
---@field stored integer? a stored offer, whose cluster exists
---@field answers table<integer, table>? by seat: an 'opening' or a 'cluster'
---@field invited string? the greeter's cluster, if that has a leader

---@class raft.node.peers.State
---@field offers integer[] as on the disk
---@field opening integer? nil: the room is closed
---@field offer integer? the one that the room shows
---@field round raft.node.peers.Round
---@field first { marks: number[][], ended: number }? the first round of rule 1
---@field is_greeted boolean? a member reaches this host at its address
---@field greeter string? the unlisted member that this host asks too
---@field answers table<integer, table>? those of the first round of rule 7

---@param offers integer[] those on the disk
---@param now number
---@return raft.node.peers.State
function bootstrap.new(offers, now)
  return { offers = offers, round = { began = now, marks = {} } }
end

--- Returns the key 'founding' of this host's status.
---@param host raft.node.peers.Host
---@param state raft.node.peers.State
---@return table
function bootstrap.shown(host, state)
  return { address = host.address, peers = table.concat(host.peers, ","),
    abstains = host.abstains, permitted = host.is_permitted,
    opening = state.opening, offer = state.offer }
end

local function address_of(status)
  for _, member in ipairs(status.members) do
    if member.id == status.id then
      return member.address
    end
  end
  return status.founding and status.founding.address
end

local function note_answer(host, state, seat, answer)
  if state.greeter and seat ~= host.seat then
    state.round.answers = state.round.answers or {}
    state.round.answers[seat] = answer
  end
end

local function other_name(host, status)
  return ("belongs to the cluster %s, but this host to %s")
    :format(status.cluster_name, host.name)
end

local function hear_member(host, state, seat, status)
  note_answer(host, state, seat, { cluster = status.cluster })
  for _, offer in ipairs(state.offers) do
    if host.cluster_of(offer) == status.cluster then
      state.round.stored = offer
      return nil
    end
  end
  if status.leader == 0 then
    return NO_LEADER
  end
  state.round.cluster = status.cluster
end

local function hear_room(host, state, seat, status)
  local shown, peers = status.founding, table.concat(host.peers, ",")
  if shown.peers ~= peers then
    return ("has the peers %s, but this host has %s"):format(shown.peers, peers)
  end
  note_answer(host, state, seat, { opening = shown.opening })
  if shown.abstains then
    return "is empty, but " .. shown.abstains
  end
  if host.seat == 1 then
    if state.offer and shown.offer == state.offer then
      state.round.marks[seat] = { shown.opening, status.greetings_dropped }
    end
  elseif seat == 1 and host.seat and not host.abstains
         and (shown.permitted or host.is_permitted) then -- 1.10 offers anyway
    state.round.offer = shown.offer
  end
end

--- Takes in the answer of one peer.
---@param host raft.node.peers.Host
---@param state raft.node.peers.State
---@param seat integer the place of the address that was asked
---@param status table
---@return string? obstacle what that peer does wrong, without a subject
---@return boolean? is_stranger the address leads to another host
function bootstrap.hear(host, state, seat, status)
  local address = address_of(status)
  if not address then
    return "is still starting or joining"
  elseif address ~= host.peers[seat] then
    return "answers as " .. address, true
  elseif status.cluster_name ~= host.name then
    return other_name(host, status), true
  elseif status.role == "waiting" then
    return hear_room(host, state, seat, status)
  end
  return hear_member(host, state, seat, status)
end

--- Takes in which member greets this host's room. Sets state.greeter.
---@param host raft.node.peers.Host
---@param state raft.node.peers.State
---@param address string? nil: none does any more
function bootstrap.greeted(host, state, address)
  state.is_greeted, state.greeter = address ~= nil, nil
  if host.seat == 1 and not tables.contains(host.peers, address) then
    state.greeter = address
  end
end

--- Takes in the answer of state.greeter.
---@param host raft.node.peers.Host
---@param state raft.node.peers.State
---@param status table
---@return string? obstacle as from bootstrap.hear
function bootstrap.hear_greeter(host, state, status)
  if status.cluster_name ~= host.name then
    return other_name(host, status)
  elseif status.leader == 0 then
    return NO_LEADER
  end
  state.round.invited = status.cluster
end

local function may_join_greeter(host, state, round)
  local before, answers = state.answers, round.answers or {}
  state.answers = nil
  if not round.invited then
    return false
  end
  for seat in ipairs(host.peers) do
    local answer = answers[seat] or {}
    if seat ~= host.seat
       and not (answer.opening or answer.cluster == round.invited) then
      return false
    end
  end
  state.answers = answers
  return tables.equal(before, answers)
end

-- A room's mark also changes if a member greets it. That protects the logs of
-- unlisted hosts, as long as those reach a room within quiet_us.
local function may_bootstrap(host, state, round, now)
  local count = 0
  for _ in pairs(round.marks) do
    count = count + 1
  end
  if count < #host.peers then
    state.first = nil
    return false
  elseif not (state.first and tables.equal(state.first.marks, round.marks)) then
    state.first = { marks = round.marks, ended = now }
    return false
  end
  return round.began - state.first.ended >= host.quiet_us
end

--- Ends a round, and begins the next. Returns what the caller must do:
---
---   "store"           make state.offers durable
---   "create", offer   close the room, and then make the log of that offer
---   "seat", offer     make the log of that offer
---   "unreached"       say that the seat waits for a greeting
---   "join", cluster   try to get a new id from that cluster's leader
---@param host raft.node.peers.Host
---@param state raft.node.peers.State
---@param now number
---@param fresh integer a number that no host has used or will use
---@return string? action
---@return any argument
function bootstrap.decide(host, state, now, fresh)
  local round = state.round
  state.round = { began = now, marks = {} }
  if may_join_greeter(host, state, round) then
    round.cluster = round.invited
  end
  if state.opening and (round.stored or round.cluster) then
    state.opening, state.offer, state.first = nil, nil, nil
  elseif round.stored then
    if state.is_greeted then
      return "seat", round.stored
    end
    return "unreached"
  elseif round.cluster then
    return "join", round.cluster
  elseif not state.opening then
    state.opening = fresh
    if host.seat == 1 and host.is_permitted and not host.abstains then
      state.offer = fresh
    end
  elseif round.invited then
    state.first = nil
  elseif may_bootstrap(host, state, round, now) then
    return "create", state.offer
  elseif round.offer then
    state.offer = round.offer
    if not tables.contains(state.offers, round.offer) then
      table.insert(state.offers, round.offer)
      return "store"
    end
  end
end

return bootstrap
