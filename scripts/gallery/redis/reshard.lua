-- SPDX-License-Identifier: MIT
--
-- Redis Cluster moves a slot to a primary that is cut off from its replica, and
-- that primary dies. The old shard has deleted the keys, so writes are lost
-- although WAIT had confirmed them. This is known in Redis and its fork Valkey:
-- https://github.com/redis/redis/issues/10933
-- https://github.com/valkey-io/valkey/issues/2723

local raft = require "raft"

local function run(_, cluster)
  cluster:sleep "3s"
  cluster:partition({ 2 }, { 4, 5, 6 })
  cluster:action(2, "reshard")
  cluster:sleep "3s"
  cluster:kill(2)
end

return raft.scenario {
  driver = "cluster.lua",
  members = 6, duration = "20s",
  workload = raft.workload.append { promises = { "no-lost-writes" },
    mix = { append = 1 } },
  nemesis = { run = run },
}
