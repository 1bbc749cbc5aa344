-- SPDX-License-Identifier: MIT
--
-- PostgreSQL with a synchronous standby keeps every acknowledged write through
-- power losses, partitions and a failover. Needs PostgreSQL, and runs only with
-- luaraft chaos.

local raft = require "raft"

-- On a busy host, the failover may come after the duration.
local faults = { must_finish = true }

function faults:run(cluster) -- luacheck: no self
  for _, id in ipairs { 1, 2 } do
    cluster:sleep "2s"
    cluster:crash(id)
    cluster:restart(id)
  end
  cluster:sleep "4s"
  cluster:partition(1, 2)
  cluster:sleep "1s"
  cluster:crash(1)
  cluster:transfer(2)
  cluster:heal()
  cluster:restart(1)
end

return raft.scenario {
  name = "PostgreSQL with a synchronous standby", members = 2,
  driver = { "postgres", faults = { disk = true } },
  duration = "16s", concurrency = 3,
  workload = raft.workload.register { keys = 20, pause = "20ms" },
  nemesis = faults,
}
