-- SPDX-License-Identifier: MIT
-- All members lose power just after a write is acknowledged, and the leader
-- stays down. The write must survive on the slow disks of the followers.
-- Source (a question, not an outage): github.com/etcd-io/etcd/issues/12589
-- It fails with the known bug ack_before_sync (see luaraft bugs).
local raft = require "raft"

return raft.scenario { run = function(cluster)
  local client = cluster:client { timeout = "30s" }
  local leader = cluster:await_leader()
  local followers = cluster:others(leader)
  for _, id in ipairs(followers) do cluster:disk(id, { slow = "50ms" }) end
  client:propose { "set", "x", 1 }
  cluster:crash(cluster:members())
  cluster:restart(followers)
  assert(client:query { "get", "x" } == 1, "the write is lost")
  assert(cluster:status(leader).state == "down")
end }
