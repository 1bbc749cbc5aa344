-- SPDX-License-Identifier: MIT
--
-- etcd dereferences nil after a defragmentation has failed on a full disk. Its
-- makers know this, and have fixed it.
-- https://github.com/etcd-io/etcd/issues/18810

local raft = require "raft"

return raft.scenario {
  driver = "driver.lua",
  members = 1, duration = "15s",
  workload = raft.workload.register {},
  nemesis = raft.nemesis.all {
    raft.nemesis.disk { kind = "full", every = "4s", lasts = "2s" },
    raft.nemesis.action { name = "defrag", every = "500ms" },
  },
}
