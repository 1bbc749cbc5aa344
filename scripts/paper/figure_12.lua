-- SPDX-License-Identifier: MIT
--
-- Figure 12, §7: a server replaces the committed entries of its log by a
-- snapshot.
--
-- The paper: a log cannot grow forever. Each server writes the state of its
-- machine to disk (here x = 40 instead of forty writes). This snapshot includes
-- the index and term of the last entry that it covers, for the consistency
-- check of AppendEntries. When the snapshot is on disk, the server deletes the
-- entries.
-- Look for: only one member takes a snapshot (raft.snapshot). At its last
-- restart it finds few entries in its log (wal.recovered), yet x is still 40.
-- To break it: --bug compact_before_snapshot deletes the entries first, so the
-- power loss leaves neither log nor snapshot. Or set retained_entries = 100,
-- which keeps all forty entries for followers that lag.

return require "raft".scenario {
  name = "Figure 12: a snapshot instead of committed entries",
  members = 3, sim_options = {
    limits = { retained_entries = 1, segment_bytes = 8192, batch_bytes = 1024 },
  },
  run = function(cluster)
    local client, leader = cluster:client(), cluster:await_leader()
    local server = cluster:others(leader)[1]
    for i = 1, 40 do
      client:propose { "set", "x", i }
    end
    local last = cluster:status(leader).commit
    local function has(name, index)
      return cluster:wait_until(function()
        return (cluster:status(server)[name] or 0) >= index
      end, "2s")
    end
    assert(has("applied", last))
    cluster:note(("member %d has applied %d entries and begins to write a"
      .. " snapshot; its disk is slow"):format(server, last))
    cluster:disk(server, { slow = "60ms" })
    cluster:snapshot(server, { wait = false })
    cluster:sleep "100ms"
    cluster:note("it loses power before the snapshot is complete, and restarts")
    cluster:crash(server)
    cluster:disk(server, { slow = false })
    cluster:restart(server)
    cluster:note(("it takes the snapshot again, and removes its log up to index"
      .. " %d; the others keep all entries"):format(last - 1))
    assert(has("applied", last), "entries are lost")
    cluster:snapshot(server)
    assert(has("snapshot_index", last), "no snapshot was taken")
    assert(has("log_base", last - 1), "the entries are still there")
    assert(cluster:status(leader).log_base == 0)
    cluster:note("it loses power again, and restarts with x = 40")
    cluster:crash(server)
    cluster:restart(server)
    assert(has("applied", last))
    local own = cluster:client(server, { only = true })
    assert(own:query({ "get", "x" }, { read = "stale" }) == 40)
  end,
}
