-- SPDX-License-Identifier: MIT
--
-- Makes a log on a file system without fallocate (spec/fixture/no_fallocate.c).

local Cluster = require "spec.real.cluster"

describe("a member without fallocate #once", function ()
  it("reserves the space of its log with zeros", function ()
    local cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
    finally(function () cluster:close() end)
    cluster:preload("no_fallocate", "")
    local dir = cluster.dir .. "/new"
    local code, printed = Cluster.sh(("%s %s init --id 1 --dir %s --members"
      .. " 1=127.0.0.1:7101"):format(cluster.environment, Cluster.COMMAND, dir))
    assert.equal(0, code, printed)
    printed = select(2, Cluster.sh(("stat -c '%%s %%b %%B' %s/log-0000000001")
      :format(dir)))
    local size, blocks, block = printed:match "(%d+) (%d+) (%d+)"
    assert.is_true(blocks * block >= tonumber(size), printed)
    assert.equal(0, (cluster:luaraft("wal --dir %s verify", dir)))
  end)
end)
