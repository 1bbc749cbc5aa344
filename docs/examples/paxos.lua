-- SPDX-License-Identifier: MIT
--
-- Single-decree Paxos, with a bug: luaraft sim paxos.lua --seeds 1..100
-- Every member is a proposer and an acceptor, and proposes its own id.

local raft = require "raft"

local HAS_BUG = true -- a proposer counts promises for its earlier ballots

local function paxos(node)
  local count = #node.peers + 1
  local own = node.stored.own or { round = 0, promised = 0, accepted = 0 }
  local ballot, best, promises, acceptances
  local function send(to, message)
    node:store("own", own)
    node:sync()
    for id = to or 1, to or count do node:send(id, message) end -- nil: to all
  end
  local function completes_majority(set, from)
    if set[from] then return false end
    set[from], set.size = true, (set.size or 0) + 1
    return set.size == math.floor(count / 2) + 1
  end

  local function propose()
    own.round = own.round + 1
    ballot, promises, acceptances = own.round * count + node.id, {}, {}
    best = { accepted = 0, value = node.id }
    send(nil, { type = "prepare", ballot = ballot })
    node:after("propose", { "3ms", "30ms" }, propose)
  end
  node:on("promise", function(message, from)
    if not ballot or promises.is_complete then return end
    if message.ballot ~= ballot and not HAS_BUG then return end
    if message.accepted > best.accepted then best = message end
    if completes_majority(promises, from) then
      promises.is_complete = true
      send(nil, { type = "accept", ballot = ballot, value = best.value })
    end
  end)
  node:on("accepted", function(message, from)
    if message.ballot == ballot and completes_majority(acceptances, from) then
      node.state.chosen = best.value
    end
  end)

  node:on("prepare", function(message, from)
    if message.ballot <= own.promised then return end
    own.promised = message.ballot
    send(from, { type = "promise", ballot = message.ballot,
      accepted = own.accepted, value = own.value })
  end)
  node:on("accept", function(message, from)
    if message.ballot < own.promised then return end
    own.promised = message.ballot
    own.accepted, own.value = message.ballot, message.value
    send(from, { type = "accepted", ballot = message.ballot })
  end)
  node:after("propose", { "1ms", "10ms" }, propose)
end

return raft.scenario {
  members = 3, duration = "200ms", program = paxos,
  sim_options = { reorder = 600, reorder_us = "20ms" },
  nemesis = raft.nemesis.crash { every = "100ms", lasts = "5ms" },
  invariants = { agreement = function(state, _, memory)
    memory.chosen = memory.chosen or state.chosen
    assert(not state.chosen or state.chosen == memory.chosen,
      "two values are chosen")
  end },
  settled = function(_, memory)
    return memory.chosen ~= nil, "no value is chosen"
  end,
}
