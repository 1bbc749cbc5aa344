-- SPDX-License-Identifier: MIT
-- A leader is paused while it holds a lease, and its successor accepts a write.
-- When it wakes up, still cut off, it must not answer with the old value.
-- Source: github.com/tikv/tikv/issues/10011
-- It fails with the known bug read_without_round (see luaraft bugs).
local raft = require "raft"

return raft.scenario { sim_options = { lease = "200ms" },
  run = function(cluster)
    local old = cluster:await_leader()
    local client = cluster:client { timeout = "30s" }
    local reader = cluster:client(old, { only = true })
    client:propose { "set", "x", 1 }
    assert(reader:query({ "get", "x" }, { read = "lease" }) == 1)
    cluster:pause(old)
    cluster:partition({ old }, cluster:others(old))
    client:propose { "set", "x", 2 }
    local read = reader:start("query", { "get", "x" }, { read = "lease" })
    cluster:resume(old)
    assert(not read:try(), "the old leader has answered")
  end }
