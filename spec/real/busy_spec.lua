-- SPDX-License-Identifier: MIT
--
-- A busy state machine never delays a heartbeat. The term must not change, and
-- the engine's event loop must never wait for the machine.

local Cluster = require "spec.real.cluster"
local helper = require "spec.helper"

describe("a busy machine", function ()
  -- Calls body(client), which returns how long one of its commands took. If the
  -- event loop had waited for that command, one iteration would be about as
  -- long.
  local function delays_nothing(body)
    local cluster = Cluster.new { member = { election_timeout = "1s",
      machine = "spec/real/machines/busy.lua", sandbox = false,
      memory = "3GiB", limits = { apply_stall = "1h" } } }
    local client = cluster:client { deadline = "300s" }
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

  it("that applies for two seconds changes no term", function ()
    delays_nothing(function (client)
      return timed(client, { "spin", 2 })
    end)
  end)

  it("whose whole memory is collected changes no term", function ()
    delays_nothing(function (client)
      local mebibytes = helper.full and 500 or 100
      local growing_us = timed(client, { "grow", mebibytes })
      assert.is_true(select(2, client:query { "memory" }) >= mebibytes)
      -- Lengthen the command until it takes over 1 s, so that scheduling delays
      -- cannot be mistaken for waiting on the command.
      local times, took_us = helper.full and 10 or 3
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
