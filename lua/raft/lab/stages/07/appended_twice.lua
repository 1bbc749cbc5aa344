-- SPDX-License-Identifier: MIT
--
-- A client sends its command again while the first copy is not committed. The
-- leader has no result for it yet, so the log may get it twice.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(7, {
  program = "../../my_raft.lua",
  members = 3,
  script = function(s, cluster)
    s:elect(1)
    local client = cluster:client(1, { timeout = "1min" })
    client:propose { "set", "x", "a" }
    local acks = s:drop { to = 1, type = "append_result" }
    local leader = s.monitor.members[1].kept
    local before = leader.requests
    local call = client:start("propose", { "append", "x", "b" })
    s:await(function() return leader.requests >= before + 2 end,
      "15s", "the command to arrive a second time")
    acks:stop()
    -- A leader may step down when it has heard from no majority.
    local function has_stepped_down() return s:member(1).role ~= "leader" end
    s:await(function() return call:is_done() or has_stepped_down() end)
    if has_stepped_down() then
      s:elect(1)
    end
    s:await(function() return call:is_done() end, "15s", "the command's result")
    moves.expect_x(s, 1, "ab", "apply_once")
  end,
})
