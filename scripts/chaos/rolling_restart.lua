-- SPDX-License-Identifier: MIT
--
-- Each member in turn is killed and restarted, again and again. The history of
-- the clients must stay linearizable, so no acknowledged write may be lost.

local raft = require "raft"
local nemesis, workload = raft.nemesis, raft.workload

local function stop(id)
  return nemesis.kill { target = id, every = "700ms", lasts = "400ms" }
end

return raft.scenario {
  name = "rolling restarts",
  members = 3, machine = "raft.kv", duration = "15s",
  workload = workload.cas_register { pause = "20ms" },
  nemesis = nemesis.sequence { stop(1), stop(2), stop(3) },
}
