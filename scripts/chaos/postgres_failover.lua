-- SPDX-License-Identifier: MIT
--
-- With an asynchronous standby, PostgreSQL loses acknowledged writes, so this
-- scenario must fail. The primary is cut off from its standby and still
-- commits. Then it is killed, and the standby is promoted. Needs PostgreSQL,
-- and runs only with luaraft chaos.

local raft = require "raft"

local failover = { must_finish = true }

function failover:run(cluster) -- luacheck: no self
  cluster:sleep "1s"
  cluster:partition(1, 2)
  cluster:sleep "1s"
  cluster:kill(1)
  cluster:transfer(2)
  cluster:sleep "2s"
  cluster:heal()
  cluster:restart(1)
end

return raft.scenario {
  name = "PostgreSQL with an asynchronous standby", members = 2,
  driver = { "postgres", settings = { synchronous_standby_names = "" } },
  duration = "5s", concurrency = 3,
  -- With many keys, some lost writes are not overwritten before they are read.
  workload = raft.workload.register { keys = 40, pause = "20ms" },
  nemesis = failover,
}
