-- SPDX-License-Identifier: MIT
--
-- Redis loses acknowledged writes, so this scenario must fail. The primary is
-- cut off from its replicas and still acknowledges writes. Then it is killed,
-- and a replica becomes the primary. Needs redis-server, and runs only with
-- luaraft chaos.

local raft = require "raft"

local failover = { must_finish = true }

function failover:run(cluster) -- luacheck: no self
  cluster:sleep "1s"
  local primary = cluster:leader()
  local rest = cluster:others(primary)
  cluster:partition({ primary }, rest)
  cluster:sleep "1s"
  cluster:kill(primary)
  cluster:transfer(rest[1])
  cluster:sleep "500ms"
  cluster:heal()
  cluster:restart(primary)
end

return raft.scenario {
  name = "a primary of Redis fails over", members = 3, driver = "redis",
  duration = "4s", concurrency = 3,
  -- With many keys, some lost writes are not overwritten before they are read.
  workload = raft.workload.register { keys = 40, pause = "20ms" },
  nemesis = failover,
}
