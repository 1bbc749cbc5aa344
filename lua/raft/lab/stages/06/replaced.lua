-- SPDX-License-Identifier: MIT
--
-- A new leader replaces the last entries of the old one by as many, by more and
-- by fewer. The old leader loses power as soon as it has acknowledged them.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

local function replace(s, old, new, removed, added)
  s:offer(old)
  s:await_log(new, old)
  s:await_log(3, old)
  local last = s:member(old).last + added
  local lost = s:drop { from = old, type = "append" }
  s:offer(old, removed)
  local unheard = s:drop { to = old, type = "append" }
  s:elect(new)
  s:offer(new, last - s:member(new).last)
  s.cluster:sleep "20ms"
  local acks = s:watch { from = old, type = "append_result", success = true,
    when = function(message) return message.match >= last end }
  lost:stop()
  unheard:stop()
  acks:await()
  moves.reboot(s, { old })
end

return lab.scenario(6, {
  program = "../../my_raft.lua",
  members = 3,
  script = function(s)
    s:elect(1)
    replace(s, 1, 2, 1, 1)
    replace(s, 2, 1, 2, 2)
    replace(s, 1, 2, 2, 3)
    replace(s, 2, 1, 3, 2)
  end,
})
