-- SPDX-License-Identifier: MIT
-- A follower starts again with an empty disk. It has forgotten its votes and
-- entries, so it must stop with a clear reason while the others go on.
-- Source: github.com/CurvineIO/curvine/issues/1718
-- It fails with the known bug wiped_accepted (see luaraft bugs).
local raft = require "raft"

return raft.scenario { run = function(cluster)
  local client = cluster:client { timeout = "30s" }
  client:propose { "set", "x", 1 }
  cluster:settle()
  local lost = cluster:others(cluster:await_leader())[1]
  cluster:wipe(lost)
  cluster:restart(lost)
  assert(cluster:wait_until(function() return cluster:status(lost).code end))
  assert(cluster:status(lost).code == "wiped")
  assert(client:propose { "add", "x", 1 } == 2)
end }
