-- SPDX-License-Identifier: MIT
--
-- A client's first attempt is so slow that it arrives after its next command.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(7, {
  program = "../../my_raft.lua",
  members = 3,
  script = function(s, cluster)
    s:elect(1)
    local client = cluster:client(1, { timeout = "3s" })
    client:propose { "set", "x", "a" } -- connects
    cluster:slow_link("clients", 1, "3s")
    local call = client:start("propose", { "append", "x", "b" })
    cluster:sleep "1ms"
    cluster:slow_link("clients", 1, false)
    call:wait()
    client:propose { "append", "x", "c" }
    local leader = s.monitor.members[1].kept
    local before = leader.requests
    s:await(function() return leader.requests > before end,
      "3s", "the late request to arrive")
    moves.expect_x(s, 1, "abc", "apply_once")
  end,
})
