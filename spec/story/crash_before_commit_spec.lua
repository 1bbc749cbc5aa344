-- SPDX-License-Identifier: MIT
--
-- An entry that only the crashed leader had is lost, but acknowledged writes
-- survive. The spec isolates the leader, proposes to it and crashes it. When
-- the old leader restarts, the new leader overwrites its uncommitted entry.

local story = require("spec.story.story")

describe("story: the leader crashes before it can commit #recorded", function()
  it("its uncommitted tail is replaced by the new leader's log", function()
    local cluster, leader, client = story.begin { seed = 2, members = 3 }
    local kept = story.propose(client, { "set", "x", 1 })
    for _, other in ipairs(cluster:others(leader)) do
      cluster:cut(leader, other)
      cluster:cut(other, leader)
    end
    local call = assert(client:propose({ "set", "x", 2 }, { timeout = "90ms" }))
    cluster:run_for(100 * 1000)
    cluster:kill(leader)
    cluster:run_for(1500 * 1000)
    cluster:heal()
    local done = assert(client:wait(call))
    assert.equal("timeout", done.code) -- the client cannot know the outcome
    cluster:start(leader)
    cluster:run_for(1000 * 1000)
    local value = story.query(client, { "get", "x" })
    assert.equal(1, value[1])
    assert.equal(kept, value[2])
    assert.equal("follower", cluster:status(leader).role)
    for id = 1, 3 do
      assert.equal(cluster:status(1).result_hash,
        cluster:status(id).result_hash)
    end
    story.told(cluster, "^raft%.truncate", [[
      2980.152 ms 1 t3 truncate from=7 last=7
    ]])
  end)
end)
