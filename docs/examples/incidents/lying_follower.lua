-- SPDX-License-Identifier: MIT
-- A follower's disk skips its syncs and loses power, so the member comes back
-- without entries that it has acknowledged. It must stop, and the others serve.
-- Source: github.com/tikv/tikv/issues/14368 (a disk mounted with nobarrier)
local raft = require "raft"

return raft.scenario { run = function(cluster)
  local client = cluster:client { timeout = "30s" }
  local liar = cluster:others(cluster:await_leader())[1]
  cluster:disk(liar, { lies = true })
  for n = 1, 20 do client:propose { "set", "x", n } end
  cluster:sleep "100ms"
  cluster:crash(liar)
  cluster:restart(liar)
  assert(cluster:wait_until(function() return cluster:status(liar).code end))
  local code = cluster:status(liar).code
  assert(code == "corrupt" or code == "rolled_back", code)
  assert(client:propose { "add", "x", 1 } == 21)
end }
