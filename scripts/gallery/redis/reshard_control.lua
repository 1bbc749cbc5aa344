-- SPDX-License-Identifier: MIT
--
-- The control of reshard.lua, which passes: the slot moves before the faults.

local raft = require "raft"

local function run(_, cluster)
  cluster:sleep "3s"
  cluster:action(2, "reshard")
  cluster:sleep "3s"
  cluster:partition({ 2 }, { 4, 5, 6 })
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
