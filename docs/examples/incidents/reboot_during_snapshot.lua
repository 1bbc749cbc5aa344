-- SPDX-License-Identifier: MIT
-- A follower loses power when it has received half of a snapshot. The leader
-- must notice that, and not go on sending from the middle of the file.
-- Source: github.com/logcabin/logcabin/issues/174
local raft = require "raft"

return raft.scenario { run = function(cluster)
  local leader = cluster:await_leader()
  local client, late = cluster:client(leader), cluster:others(leader)[1]
  cluster:kill(late)
  for n = 1, 40 do client:propose { "set", "k" .. n, ("x"):rep(50000) } end
  cluster:snapshot(leader)
  cluster:slow_link(leader, late, "50ms")
  cluster:restart(late)
  cluster:await_moment("snapshot_half_sent", late)
  cluster:crash(late)
  cluster:restart(late)
  cluster:await_moment("snapshot_installed", late)
  assert(cluster:leader() == leader, "it took a new leader")
end }
