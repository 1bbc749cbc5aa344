-- SPDX-License-Identifier: MIT
--
-- A leader takes a snapshot while a change is not committed, and then loses
-- that change. Member 5 learns of another change only from a snapshot.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(9, {
  program = "../../my_raft.lua",
  members = 5,
  program_options = { voters = { 1, 2, 3 }, snapshot_every = 1 },
  script = function(s, cluster)
    local unheard = s:drop { to = 5 }
    s:elect(1)
    moves.ask(s, 1, { "set", "x", 1 })
    local acks = s:hold { to = 1 }
    s:offer(1)
    s:await_log(2, 1)
    cluster:sleep "10ms"
    local lost = s:drop { from = 1 }
    s:request(1, { "add_voter", 5 })
    acks:deliver()
    acks:stop()
    s:elect(2)
    lost:stop()
    s:offer(2)
    s:await_log(1, 2)
    moves.change(s, 2, "add_voter", 4)
    unheard:stop()
    s:await_log(5, 2)
    moves.reboot(s, { 2, 5 })
  end,
})
