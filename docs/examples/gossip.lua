-- SPDX-License-Identifier: MIT
--
-- Gossip, with a bug: luaraft sim gossip.lua --seeds 1..100
-- A client adds a number at any member, and every member must learn of it.

local raft = require "raft"

local HAS_BUG = true -- a number counts as delivered once it has been sent

local function gossip(node)
  local known, delivered = {}, {} -- sets of numbers; the second by peer
  node.state.known = known
  for _, peer in ipairs(node.peers) do
    delivered[peer] = {}
  end
  local function spread()
    local peer, news = node.peers[node:random(#node.peers)], {}
    for number in pairs(known) do
      if not delivered[peer][number] then news[#news + 1] = number end
      if HAS_BUG then delivered[peer][number] = true end
    end
    if news[1] then node:send(peer, { type = "news", numbers = news }) end
    node:after("spread", "20ms", spread)
  end
  node:on("request", function(request)
    known[request.command] = true
    node:reply(request, true)
  end)
  node:on("news", function(message, from)
    for _, number in ipairs(message.numbers) do known[number] = true end
    node:send(from, { type = "thanks", numbers = message.numbers })
  end)
  node:on("thanks", function(message, from)
    for _, number in ipairs(message.numbers) do
      delivered[from][number] = true
    end
  end)
  node:after("spread", "20ms", spread)
end

local workload = {}
function workload.client(_, cluster)
  local client = cluster:client(cluster:random(cluster:members()))
  while cluster:is_running() do
    client:try("propose", cluster:random(1000))
    cluster:sleep "200ms"
  end
end

return raft.scenario {
  members = 5, duration = "2s", program = gossip,
  workload = workload, concurrency = 2,
  nemesis = raft.nemesis.partition { kind = "halves", every = "700ms" },
  sim_options = { settle_us = "2s" },
  settled = function(states)
    for _, state in ipairs(states) do
      for number in pairs(state.known) do
        for id, other in ipairs(states) do
          if not other.known[number] then
            return false, ("member %d lacks %d"):format(id, number)
          end
        end
      end
    end
    return true
  end,
}
