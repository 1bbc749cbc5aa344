-- SPDX-License-Identifier: MIT
--
-- Two servers and a witness. Server 2 is away while the others commit and
-- compact. Server 1 then dies, and server 2 must serve everything.

return require "raft".scenario {
  name = "a witness brings a server up to date",
  members = 3,
  sim_options = { witnesses = { 3 }, reorder = 30,
    limits = { snapshot_bytes = 4096, retained_entries = 4 } },
  run = function(cluster)
    local client = cluster:client { timeout = "60s" }
    client:propose { "set", "x", 0 }
    cluster:crash(2)
    for i = 1, 200 do
      client:propose { "set", "key" .. i, i }
    end
    assert(cluster:wait_until(function()
      return (cluster:status(3).log_base or 0) > 20
    end, "60s"), "the witness has not compacted")
    assert(cluster:status(3).witness)
    cluster:crash(1)
    cluster:crash(3)
    cluster:restart(2)
    cluster:restart(3)
    for i = 1, 200 do
      assert(client:query { "get", "key" .. i } == i)
    end
  end,
}
