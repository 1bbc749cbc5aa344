-- SPDX-License-Identifier: MIT
--
-- The control of defrag.lua, which passes: the disk is full, but nobody
-- defragments.

local raft = require "raft"

return raft.scenario {
  driver = "driver.lua",
  members = 1, duration = "15s",
  workload = raft.workload.register {},
  nemesis = raft.nemesis.disk { kind = "full", every = "4s", lasts = "2s" },
}
