-- SPDX-License-Identifier: MIT
--
-- Two-phase commit, with a bug: luaraft sim two_phase.lua --seeds 1..100
-- Member 1 coordinates one transaction after another.

local raft = require "raft"

local HAS_BUG = true -- a decision is announced before it is durable

local function coordinator(node)
  local number, prepared = node.stored.number or 0, {}
  local function outcome(of) -- what it does not know to be committed is aborted
    return node.stored[of] and "commit" or "abort"
  end
  local function begin()
    number, prepared = number + 1, {}
    node:store("number", number)
    node:sync()
    for _, peer in ipairs(node.peers) do
      node:send(peer, { type = "prepare", number = number })
    end
    node:after("begin", "50ms", begin)
  end
  node:on("prepared", function(message, from)
    if message.number < number then -- the participant asks for the outcome
      return node:send(from, { type = outcome(message.number),
        number = message.number })
    end
    prepared[from] = true
    for _, peer in ipairs(node.peers) do
      if not prepared[peer] then return end
    end
    node.stored[number] = true
    node:store(number, true)
    if not HAS_BUG then node:sync() end
    for _, peer in ipairs(node.peers) do
      node:send(peer, { type = "commit", number = number })
    end
  end)
  begin()
end

local function participant(node)
  local function ask(number)
    node:send(1, { type = "prepared", number = number })
    node:after(number, "20ms", function() ask(number) end)
  end
  local function finish(message)
    node:cancel(message.number)
    node.state.number, node.state.outcome = message.number, message.type
  end
  node:on("prepare", function(message)
    if node:random(10) > 1 then ask(message.number) end -- silence means no
  end)
  node:on("commit", finish)
  node:on("abort", finish)
end

return raft.scenario {
  members = 3, duration = "2s", sim_options = { loss = 100 },
  program = function(node)
    return (node.id == 1 and coordinator or participant)(node)
  end,
  nemesis = raft.nemesis.crash { target = 1, every = { "50ms", "200ms" },
    lasts = "5ms" },
  invariants = { atomic = function(state, _, memory)
    if not state.number then return end
    memory[state.number] = memory[state.number] or state.outcome
    assert(memory[state.number] == state.outcome,
      ("transaction %d is both committed and aborted"):format(state.number))
  end },
}
