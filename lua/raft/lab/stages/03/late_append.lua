-- SPDX-License-Identifier: MIT
--
-- The appends for member 2 are held up, so the leader must repeat them. They
-- arrive when its log has grown further. Then a client asks a follower.

local lab = require "raft.lab"

local function script(s, cluster)
  s:elect(1)
  cluster:sleep "20ms"
  local late = s:hold { type = "append", to = 2 }
  s:offer(1, 2)
  late:await(2)
  late:stop()
  cluster:sleep "500ms"
  s:expect(s:member(2).last == s:member(1).last, "send_missing_entries", 2,
    "has missed appends, and does not get their entries within 500 ms")
  s:offer(1)
  s:await_log(2, 1)
  late:deliver()
  s:request(3, { "set", "x", 0 })
  cluster:sleep "100ms"
end

return lab.scenario(3, {
  program = "../../my_raft.lua",
  members = 3, script = script,
})
