-- SPDX-License-Identifier: MIT
--
-- Each member loses power just after a message with a promise has left it.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(6, {
  program = "../../my_raft.lua",
  members = 4,
  script = function(s, cluster)
    s:drop { to = 4, type = "vote" } -- it learns the term from an append
    local votes = s:watch { from = 2, type = "vote_result", granted = true }
    cluster:spawn(function()
      cluster:wait_until(function() return #votes > 0 end, "8s")
      moves.reboot(s, { 2 })
    end)
    s:elect(1)
    local acks = s:watch { from = 4, type = "append_result", success = true,
      when = function(message) return message.match >= s:member(1).last end }
    s:offer(1)
    acks:await(#acks + 1)
    moves.reboot(s, { 4 })
    moves.ask(s, 1, { "set", "x", "last" })
    moves.reboot(s, { 1, 2, 3, 4 })
  end,
})
