-- SPDX-License-Identifier: MIT
--
-- Checks every message of a first election. Three members start in the
-- simulator, and no message is lost.

local story = require("spec.story.story")

describe("story: a first election #recorded", function()
  it("has a pre-vote, then a vote, then the leader's no-op",
    function()
      local cluster = story.begin { seed = 1, members = 3 }
      story.told(cluster, "^raft%.", [[
        1367.372 ms 3 t1 role from=follower to=pre_candidate leader=none
        + reason="no message from a leader in time"
        1367.372 ms 3 t1 send kind=pre_vote to=1 term=2 a=1 b=1 c=0
        1367.372 ms 3 t1 send kind=pre_vote to=2 term=2 a=1 b=1 c=0
        1368.588 ms 1 t1 receive kind=pre_vote from=3 term=2 a=1 b=1 c=0
        1368.588 ms 1 t1 vote for=3 granted=yes reason=granted
        1368.588 ms 1 t1 send kind=pre_vote_result to=3 term=2 a=1 b=0
        + c=0
        1370.186 ms 2 t1 receive kind=pre_vote from=3 term=2 a=1 b=1 c=0
        1370.186 ms 2 t1 vote for=3 granted=yes reason=granted
        1370.186 ms 2 t1 send kind=pre_vote_result to=3 term=2 a=1 b=0
        + c=0
        1370.917 ms 3 t1 receive kind=pre_vote_result from=1 term=2 a=1
        + b=0 c=0
        1370.917 ms 3 t2 role from=pre_candidate to=candidate
        + leader=none reason="a majority granted pre-votes"
        1371.165 ms 3 t2 send kind=vote to=1 term=2 a=1 b=1 c=0
        1371.165 ms 3 t2 send kind=vote to=2 term=2 a=1 b=1 c=0
        1371.548 ms 1 t1 receive kind=vote from=3 term=2 a=1 b=1 c=0
        1371.548 ms 1 t2 role from=follower to=follower leader=none
        + reason="received a higher term"
        1371.548 ms 1 t2 vote for=3 granted=yes reason=granted
        1371.769 ms 2 t1 receive kind=vote from=3 term=2 a=1 b=1 c=0
        1371.769 ms 2 t2 role from=follower to=follower leader=none
        + reason="received a higher term"
        1371.769 ms 2 t2 vote for=3 granted=yes reason=granted
        1371.932 ms 3 t2 receive kind=pre_vote_result from=2 term=2 a=1
        + b=0 c=0
        1373.520 ms 2 t2 send kind=vote_result to=3 term=2 a=1 b=0 c=0
        1373.775 ms 1 t2 send kind=vote_result to=3 term=2 a=1 b=0 c=0
        1375.187 ms 3 t2 receive kind=vote_result from=2 term=2 a=1 b=0
        + c=0
        1375.187 ms 3 t2 role from=candidate to=leader leader=3
        + reason="a majority voted"
        1375.187 ms 3 t2 append first=2 count=1
        1375.187 ms 3 t2 send kind=append to=1 term=2 a=1 b=1 c=0
        1375.187 ms 3 t2 send kind=append to=2 term=2 a=1 b=1 c=0
        1375.187 ms 3 t2 append first=3 count=1
      ]])
    end)
end)
