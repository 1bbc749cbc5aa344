-- SPDX-License-Identifier: MIT
--
-- Every acknowledged write must survive a power loss of all members. After ten
-- writes, all members crash at once and restart. Each disk keeps a random
-- subset of its unsynced sectors.

local story = require("spec.story.story")

describe("story: all lose power at once #recorded", function()
  it("everything acknowledged is there afterwards", function()
    local cluster, _, client = story.begin { seed = 3, members = 3 }
    local last
    for i = 1, 10 do last = story.propose(client, { "set", "k" .. i, i }) end
    client:propose { "set", "k11", 11 } -- this write is never acknowledged
    for id = 1, 3 do cluster:crash(id) end
    for id = 1, 3 do
      assert.equal("down", cluster:status(id).state)
      cluster:start(id)
    end
    assert.is_truthy(cluster:await_leader())
    local again = cluster:client()
    for i = 1, 10 do
      assert.equal(i, story.query(again, { "get", "k" .. i })[1])
    end
    assert.equal(last, story.query(again, { "get", "k10" })[2])
    story.told(cluster, "^wal%.recovered", [[
      1003.233 ms 1 t1 wal.recovered last=1 term=1 cut=0 segments=1
      1003.970 ms 3 t1 wal.recovered last=1 term=1 cut=0 segments=1
      1004.365 ms 2 t1 wal.recovered last=1 term=1 cut=0 segments=1
      1355.830 ms 1 t2 wal.recovered last=15 term=2 cut=0 segments=2
      1357.855 ms 2 t2 wal.recovered last=15 term=2 cut=0 segments=2
      1358.692 ms 3 t2 wal.recovered last=15 term=2 cut=0 segments=2
    ]])
  end)
end)
