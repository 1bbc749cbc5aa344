-- SPDX-License-Identifier: MIT
--
-- A leader whose state machine hangs transfers leadership to a healthy member.

local Cluster = require "spec.real.cluster"
local web = require "spec.real.http.web"

describe("a leader whose machine is stalled", function ()
  local cluster

  -- Makes the state machines of these members block in the next "hold" command.
  local function hold(ids)
    for _, id in ipairs(ids) do
      assert(io.open(cluster.dir .. "/held" .. id, "w")):close()
    end
  end

  local function let_go()
    for id = 1, 3 do
      os.remove(cluster.dir .. "/held" .. id)
    end
  end

  -- Starts three members; 'election_timeout' is that of member 1, the leader. A
  -- stalled leader waits that long to learn whether the followers have stalled
  -- too. The followers get a long timeout, so that they do not vote for member
  -- 1 again after it has transferred leadership.
  local function new(election_timeout)
    cluster = Cluster.new { steady = true, member = { sandbox = false,
      machine = "spec/real/machines/held.lua",
      limits = { apply_stall = "1s" } } }
    finally(function ()
      let_go()
      cluster:close()
    end)
    for id = 1, 3 do
      cluster:start(id, nil, { machine_options = cluster.dir .. "/held" .. id,
        election_timeout = id > 1 and "30s" or election_timeout })
    end
    return cluster:ready()
  end

  it("transfers leadership, and each command applies once", function ()
    local leader, before = new "1500ms" -- a steady leader tries only once
    hold { leader }
    local client = cluster:client { timeout = "30s" }
    assert.same({ true, 1 }, { client:propose "hold" })
    assert.same({ true, 2 }, { client:propose "go" })
    client:close()
    local heir, after = cluster:leader()
    assert.not_equal(leader, heir)
    assert.is_true(after.term > before.term)
    cluster:await_log(leader,
      'raft.transfer to=%d reason="its disk or machine is stalled"')
    assert.is_true(cluster:status(leader).apply_stalled)
    local health = cluster.addresses[leader] .. "/health"
    cluster:wait("the health check to report the stall", function ()
      return web.outcome(web.get(health)) == "503 overloaded"
    end)
    assert.equal("200", web.outcome(web.get(health .. "?live")))
    let_go()
    local rows = cluster:settle()
    assert.is_false(rows[leader].apply_stalled)
    assert.equal(rows[heir].state_hash, rows[leader].state_hash)
  end)

  it("stays leader and reports it if all members are stalled", function ()
    local leader, before = new "1500ms"
    hold { 1, 2, 3 }
    local client = cluster:client { timeout = "30s" }
    local call = client:send_propose "hold"
    cluster:wait("the leader to say that it stays", function ()
      return cluster:log_of(leader):find(
        'raft.stays reason="its disk or machine is stalled"', 1, true)
    end, client)
    local now = cluster:status(leader)
    assert.same({ "leader", before.term }, { now.role, now.term })
    let_go()
    assert.same({ true, 1 }, { call:wait() })
    client:close()
  end)
end)
