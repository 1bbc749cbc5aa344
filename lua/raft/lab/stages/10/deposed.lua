-- SPDX-License-Identifier: MIT
--
-- A leader gets a request, and steps down before the timer of its batch fires.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(10, {
  program = "../../my_raft.lua",
  members = 3,
  script = function(s, cluster)
    s:elect(1)
    moves.ask(s, 1, { "set", "x", 1 })
    cluster:sleep "60ms"
    s:freeze(1)
    cluster:sleep "20ms" -- no follower is busy
    local news = s:hold { to = 1 }
    s:elect(2)
    s:request(1, { "set", "x", 2 }) -- sets the timer, which has to wait
    news:deliver()
    news:stop()
    s:free(1)
    cluster:sleep "20ms"
  end,
})
