-- SPDX-License-Identifier: MIT
--
-- Exactly once, dissertation §6.3: a command that is sent again is applied
-- once.
--
-- The dissertation: a leader may lose power after it has committed a command
-- and before it has answered. The client must send the command again and
-- cannot know whether it was applied. So each command carries a session id and
-- a sequence number. Members store the results, and answer a repeated command
-- with its stored result.
-- Look for: a call of client 1 (a bar in the picture) spans the crash. The
-- client sends the same "add" command to the next leader, which answers with
-- the stored result, so the counter grows only by one.
-- To break it: run with --bug no_deduplication, which applies the command
-- twice. Or use cluster:client { session = false }. Such a client does not
-- retry, so the outcome of its call is unknown.

return require "raft".scenario {
  name = "A command that is sent again is applied once",
  members = 3,
  run = function(cluster)
    local client = cluster:client()
    client:propose { "set", "visits", 0 } -- opens the client's session
    for visit = 1, 5 do
      local leader = cluster:await_leader()
      cluster:note(("visit %d is committed, and its answer is lost")
        :format(visit))
      cluster:cut(leader, "clients")
      local call = client:start("propose", { "add", "visits", 1 })
      cluster:await("raft.commit", leader)
      assert(not call:is_done())

      cluster:note("that leader loses power; the client asks the next one")
      cluster:crash(leader)
      cluster:heal()
      assert(call:wait() == visit, "counted twice")
      cluster:restart(leader)
      cluster:sleep "500ms"
    end
    cluster:settle()
    assert(client:query { "get", "visits" } == 5)
  end,
}
