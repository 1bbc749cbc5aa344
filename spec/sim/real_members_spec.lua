-- SPDX-License-Identifier: MIT
--
-- A scenario without options simulates the members that users run.

local raft = require "raft"
local sim = require "raft.sim"

local function passes(options, story)
  local result = raft.scenario { sim_options = options, run = story }
    :run { seed = 1 }
  assert(result.ok, result.traceback or tostring(result))
end

describe("simulated members, like real ones,", function ()
  it("hand over if the leader is slow", function ()
    passes(nil, function (cluster)
      local client = cluster:client { timeout = "30s" }
      local first = cluster:await_leader()
      client:propose { "set", "x", 0 }
      cluster:disk(first, { slow = "200ms" })
      for n = 1, 100 do
        client:propose { "set", "x", n }
        cluster:sleep "50ms"
      end
      assert.not_equal(first, cluster:await_leader())
    end)
  end)

  -- The records of four sessions fit into the limit, but not with results.
  it("free results at session_bytes, and keep the sessions", function ()
    passes({ limits = { session_bytes = 257 } }, function (cluster)
      local leader, clients = cluster:await_leader(), {}
      for i = 1, 4 do
        clients[i] = cluster:client(leader)
        clients[i]:propose { "set", "x", 0 }
      end
      local last = cluster:status(leader).last
      for _ = 1, 300 do
        for _, client in ipairs(clients) do
          client:propose { "set", "x", 1 }
        end
      end
      assert.equal(last + 1200, cluster:status(leader).last)
    end)
  end)

  it("send fewer heartbeats when idle, unless given a timing", function ()
    local function heartbeats(options)
      local count
      passes(options, function (cluster)
        cluster:sleep "10s"
        local before = #cluster:events "raft%.send kind=append "
        cluster:sleep "5s"
        count = #cluster:events "raft%.send kind=append " - before
      end)
      return count
    end
    assert.equal(2 * 5, heartbeats {})
    assert.equal(2 * 100, heartbeats { heartbeat = "50ms" })
    assert.equal(2 * 100, heartbeats { idle_after_us = 0 })
  end)

  it("check their quorum after two election timeouts", function ()
    passes({ election_timeout = "1s" }, function (cluster)
      local leader = cluster:await_leader()
      cluster:sleep "1s"
      cluster:partition({ leader }, cluster:others(leader))
      cluster:sleep "1900ms"
      assert.equal("leader", cluster:status(leader).role)
      cluster:await("raft%.role", leader, "200ms")
    end)
  end)

  it("cannot be turned into those of another release", function ()
    for _, name in ipairs { "settings", "format", "keeps_history",
                            "real_clients", "tls_start", "wide_faults" } do
      assert.error_matches(function ()
        sim.run { [name] = 1 }
      end, 'unknown option "' .. name, 1, true)
    end
  end)
end)
