-- SPDX-License-Identifier: MIT
--
-- A follower has acknowledged entries beyond the snapshot that it gets. Much
-- later, that snapshot and the first appends arrive once more.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(8, {
  program = "../../my_raft.lua",
  members = 3,
  program_options = { snapshot_every = 1 },
  script = function(s, cluster)
    s:elect(1)
    moves.ask(s, 1, { "set", "x", "first" })
    cluster:sleep "60ms"
    local early = s:hold { to = 3 }
    early:await()
    early:stop()
    local unheard, acks = s:drop { from = 3 }, s:hold { from = 2 }
    local last = s:member(1).last
    s:offer(1)
    s:await(function()
      return acks[1] and (acks[#acks].message.match or 0) > last
    end, nil, "an acknowledgement of the new entries")
    local first = #acks
    s:offer(1, 2)
    s:await_log(3, 1)
    local late = s:hold { to = 3 }
    acks:deliver(first) -- the leader commits one entry of three
    cluster:sleep "60ms"
    late:stop()
    late:copy()
    unheard:stop()
    acks:stop()
    moves.ask(s, 1, { "set", "x", "last" })
    s:await(function() return s:member(3).commit == s:member(1).commit end,
      nil, "member 3 to learn the commit index")
    early:deliver()
    cluster:sleep "20ms" -- or the snapshot waits behind a sync, until the crash
    late:copy()
    moves.reboot(s, { 3 })
    late:deliver()
  end,
})
