-- SPDX-License-Identifier: MIT
--
-- The test helper cluster.lua must leave no files behind. It starts each member
-- from a shell that writes the member's exit code to a file, and that shell may
-- be slow.

local Cluster = require "spec.real.cluster"

describe("a cluster of a spec #once", function ()
  -- The spec suspends the shell of member 2 for 0.3 s while the cluster closes.
  it("closes only after all exit codes are written", function ()
    local cluster = Cluster.new { count = 2, member = { machine = "raft.kv" } }
    local marker = os.tmpname()
    finally(function () os.remove(marker) end)
    cluster:start_all()
    cluster:leader()
    local _, status = Cluster.sh(("cat /proc/%s/status"):format(
      cluster.pids[2]))
    local shell = status:match "PPid:%s+(%d+)"
    Cluster.sh(("kill -STOP %s; { sleep 0.3; echo late > %s; kill -CONT %s; }"
      .. " > /dev/null 2>&1 < /dev/null &"):format(shell, marker, shell))
    cluster:close()
    assert.equal("late\n", (select(2, Cluster.sh("cat " .. marker))))
    assert.equal(1, (Cluster.sh("test -e " .. cluster.dir)))
  end)

  it("may have started a member twice, and ends both", function ()
    local cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
    cluster:start(1)
    cluster:leader()
    local first = cluster.pids[1]
    cluster:start(1) -- fails, because the first process uses the directory
    assert.equal(1, cluster:exit_code(1))
    cluster:close()
    assert.equal(1, (Cluster.sh("kill -0 " .. first)))
  end)
end)

describe("Cluster:transfer #once", function ()
  it("repeats a transfer that has had no effect", function ()
    local cluster = Cluster.new { steady = true,
      member = { machine = "raft.kv" } }
    finally(function () cluster:close() end)
    cluster:start_all()
    local is_lost = true
    cluster:transfer(2, function (leader)
      if not is_lost then
        cluster:luaraft("transfer --member 2 --dir %s", cluster:dir_of(leader))
      end
      is_lost = false
    end)
    assert.equal(2, (cluster:leader()))
  end)
end)
