-- SPDX-License-Identifier: MIT
-- A cluster of one member loses power just after each acknowledgement. With a
-- slow disk, an answer that does not wait for the sync would lose the write.
-- Source: github.com/etcd-io/etcd/issues/14370
-- It fails with the known bug commit_unsynced (see luaraft bugs).
local raft = require "raft"

return raft.scenario { members = 1, run = function(cluster)
  local client = cluster:client { timeout = "30s" }
  cluster:await_leader()
  cluster:disk(1, { slow = "20ms" })
  for n = 1, 5 do
    client:propose { "set", "x", n }
    cluster:crash(1)
    cluster:restart(1)
    assert(client:query { "get", "x" } == n, "the write is lost")
  end
end }
