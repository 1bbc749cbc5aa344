-- SPDX-License-Identifier: MIT
--
-- The majority must keep serving while the leader is cut off, and the old
-- leader must rejoin as a follower without disturbing the new one. The spec
-- cuts the leader's links, writes to the majority, and restores the links.

local story = require("spec.story.story")

describe("story: the leader is cut off #recorded", function()
  it("steps down, while the majority elects and serves", function()
    local cluster, leader, client = story.begin { seed = 4, members = 3 }
    story.propose(client, { "set", "x", 1 })
    cluster:partition({ leader }, cluster:others(leader))
    story.propose(client, { "set", "x", 2 })
    cluster:run_for(1000 * 1000)
    assert.are_not.equal(leader, cluster:leader())
    cluster:heal()
    cluster:run_for(500 * 1000)
    assert.equal(2, story.query(client, { "get", "x" })[1])
    assert.equal("follower", cluster:status(leader).role)
    story.told(cluster, "^raft%.role", [[
      1314.915 ms 2 t1 role from=follower to=pre_candidate leader=none
      + reason="no message from a leader in time"
      1318.956 ms 2 t2 role from=pre_candidate to=candidate
      + leader=none reason="a majority granted pre-votes"
      1322.211 ms 3 t2 role from=follower to=follower leader=none
      + reason="received a higher term"
      1323.088 ms 1 t2 role from=follower to=follower leader=none
      + reason="received a higher term"
      1323.667 ms 2 t2 role from=candidate to=leader leader=2
      + reason="a majority voted"
      1325.868 ms 3 t2 role from=follower to=follower leader=2
      + reason="found the leader of this term"
      1326.491 ms 1 t2 role from=follower to=follower leader=2
      + reason="found the leader of this term"
      1622.955 ms 3 t2 role from=follower to=pre_candidate leader=none
      + reason="no message from a leader in time"
      1627.329 ms 3 t3 role from=pre_candidate to=candidate
      + leader=none reason="a majority granted pre-votes"
      1632.080 ms 1 t3 role from=follower to=follower leader=none
      + reason="received a higher term"
      1633.683 ms 3 t3 role from=candidate to=leader leader=3
      + reason="a majority voted"
      1636.223 ms 1 t3 role from=follower to=follower leader=3
      + reason="found the leader of this term"
      1853.894 ms 2 t2 role from=leader to=follower leader=none
      + reason="no majority answered in time"
      2281.273 ms 2 t2 role from=follower to=pre_candidate leader=none
      + reason="no message from a leader in time"
      2934.925 ms 2 t3 role from=pre_candidate to=follower leader=3
      + reason="received a higher term"
    ]])
  end)
end)
