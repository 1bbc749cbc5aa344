-- SPDX-License-Identifier: MIT
--
-- Injects all kinds of faults, up to three at a time, into five members, while
-- clients run all workloads at once.

local raft = require "raft"
local nemesis, workload = raft.nemesis, raft.workload

return raft.scenario {
  name = "everything at once",
  members = 5, machine = "raft.machines.rooms", duration = "30s",
  concurrency = 10,
  workload = workload.all {
    workload.register {}, workload.cas_register {}, workload.append {},
    workload.bank {}, workload.queue {}, workload.set {},
    workload.counter {},
  },
  nemesis = nemesis.everything {},
}
