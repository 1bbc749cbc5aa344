-- SPDX-License-Identifier: MIT
-- One link breaks: a follower cannot reach the leader, but both reach the third
-- member. The follower must not start elections that keep writes from going on.
-- Source: blog.cloudflare.com/a-byzantine-failure-in-the-real-world
local raft = require "raft"

return raft.scenario { run = function(cluster)
  local leader = cluster:await_leader()
  local client, lonely = cluster:client(leader), cluster:others(leader)[1]
  local term = cluster:status(leader).term
  cluster:partition({ leader }, { lonely })
  for n = 1, 10 do
    client:propose { "set", "x", n }
    cluster:sleep "500ms"
  end
  assert(cluster:status(lonely).leader ~= leader, "it still hears the leader")
  assert(cluster:status(leader).term == term, "there was an election")
end }
