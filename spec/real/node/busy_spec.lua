-- SPDX-License-Identifier: MIT
--
-- A busy state machine never delays a heartbeat. The term must not change, and
-- the engine's event loop must never wait for the machine.

local Cluster = require "spec.real.cluster"

describe("a busy machine #long", function ()
  it("holds up neither commits nor heartbeats", function ()
    local cluster = Cluster.new { steady = true, member = { sandbox = false,
      machine = "spec/real/machines/busy.lua",
      limits = { apply_stall = "1h" } } }
    local client, held = cluster:client(), cluster.dir .. "/held"
    finally(function ()
      client:close()
      cluster:close()
    end)
    cluster:start_all()
    assert(client:propose { "grow", 10 })
    local _, before = cluster:ready()
    client:send_propose { "hold", held }
    cluster:wait("all three machines to be busy", function ()
      local file = io.open(held)
      local size = file and file:seek "end"
      return file and file:close() and size == 3
    end, client)
    local call = client:send_propose { "collect", 1 }
    for id = 1, 3 do
      cluster:wait("member " .. id .. " to commit another entry", function ()
        return cluster:status(id).commit >= before.last + 2
      end, client)
    end
    -- The leader has no entries left to send, so any further answer of a
    -- follower is the answer to a heartbeat.
    for _, id in ipairs { 2, 3, 2, 3, 2, 3 } do
      local since = Cluster.now()
      cluster:wait("member " .. id .. " to answer a heartbeat", function ()
        local passed_us = (Cluster.now() - since) * 1e6
        return cluster:status(1).members[id].heard_age_us < passed_us
      end)
    end
    assert.is_false(call:is_done())
    assert(os.remove(held))
    assert.same({ true, true }, { call:wait() })
    assert.equal(before.term, select(2, cluster:ready()).term)
  end)

  -- Calls body(client), which returns how long one of its commands took.
  -- Asserts that no event loop waited for that command: every iteration of each
  -- member's loop must have taken less than half that time.
  local function delays_nothing(body)
    local cluster = Cluster.new { member = { election_timeout = "1s",
      machine = "spec/real/machines/busy.lua", sandbox = false,
      memory = "3GiB", limits = { apply_stall = "1h" } } }
    local client = cluster:client { timeout = "300s" }
    finally(function ()
      client:close()
      cluster:close()
    end)
    cluster:start_all()
    local leader, before = cluster:ready()
    local took_us = body(client)
    for id, row in ipairs(cluster:settle()) do
      assert.same({ leader, before.term }, { row.leader, row.term })
      assert.is_true(row.turn_longest_us < took_us / 2,
        ("member %d: a turn of %d us"):format(id, row.turn_longest_us))
    end
  end

  local function timed(client, command)
    local began = Cluster.now()
    assert.same({ true, true }, { client:propose(command) })
    return (Cluster.now() - began) * 1e6
  end

  it("that applies for two seconds changes no term #full", function ()
    delays_nothing(function (client)
      return timed(client, { "spin", 2 })
    end)
  end)

  it("whose whole memory is collected changes no term #full", function ()
    delays_nothing(function (client)
      local mebibytes = 500
      local growing_us = timed(client, { "grow", mebibytes })
      assert.is_true(select(2, client:query { "memory" }) >= mebibytes)
      -- Lengthen the command until it takes over 1 s, so that scheduling delays
      -- cannot be mistaken for waiting on the command.
      local times, took_us = 10
      repeat
        took_us = math.max(growing_us, timed(client, { "collect", times }))
        times = times * 2
      until took_us > 1e6
      return took_us
    end)
  end)

  it("has lower priority than the event loop, if permitted #once", function ()
    local cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
    finally(function () cluster:close() end)
    cluster:start_all()
    cluster:ready()
    -- Field 19 of a thread's stat file is its nice value.
    local _, nices = Cluster.sh(("cut -d ' ' -f 19 /proc/%s/task/*/stat"
      .. " | sort -n | uniq -c"):format(cluster.pids[1]))
    local _, own = Cluster.sh "nice"
    local _, best = Cluster.sh "nice -n -7 nice 2> /dev/null"
    -- Two threads get the higher priority: the event loop's thread, and the
    -- standby thread that can take over the loop (core/uv/runner.h).
    assert.matches((best == own and "" or "^%s*2 ") .. best:gsub("%-", "%%-"),
      nices)
    assert.equal(best == own and 1 or 2, select(2, nices:gsub("\n", "")), nices)
  end)
end)
