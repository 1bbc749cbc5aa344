-- SPDX-License-Identifier: MIT
--
-- Tests who leads next if the leader exits while a follower replays its log.

local Cluster = require "spec.real.cluster"

describe("a member that replays its log #once", function ()
  for signal, tag in pairs { TERM = "", KILL = " #full" } do
    it("leaves leadership to another after SIG" .. signal .. tag, function ()
      -- The limit apply_stall is long, so that the slow replay does not count
      -- as a stall. A stall alone would keep the follower from leading, and the
      -- spec would not test the effect of the replay.
      local cluster = Cluster.new { member = { sandbox = false,
        machine = "spec/real/machines/held.lua",
        limits = { apply_stall = "1h" } } }
      local client = cluster:client { timeout = "30s" }
      local held = cluster.dir .. "/held"
      finally(function ()
        os.remove(held)
        client:close()
        cluster:close()
      end)
      for id = 1, 3 do
        cluster:start(id, nil, { machine_options = cluster.dir .. "/absent" })
      end
      local leader = cluster:ready()
      -- Slow down the follower with the lowest id, which would otherwise be
      -- preferred as the next leader.
      local slow = leader == 1 and 2 or 1
      assert(client:propose "hold")
      cluster:kill(slow)
      cluster:wait_end(slow)
      assert(io.open(held, "w")):close()
      cluster:start(slow, nil, { machine_options = held })
      -- The command "hold" blocks the slow member's machine. Send it again,
      -- because the restarted member skips the first "hold" if a snapshot
      -- covers it.
      assert(client:propose "hold")
      cluster:wait("the restarted member to have all entries", function ()
        local row, other = cluster:status(slow), cluster:status(leader)
        return row and other and row.commit == other.last
      end)
      -- A backlog of 0.5 s is a replay, and members report twice a second.
      cluster:wait("the leader to know of the replay", function ()
        return cluster:status(slow).apply_age_us > 2000000
      end)
      cluster:kill(leader, signal)
      cluster:wait_end(leader)
      assert.same({ true, 3 }, { client:propose "go" })
      assert.is_nil(cluster:log_of(leader):match("raft.transfer to=" .. slow))
    end)
  end
end)
