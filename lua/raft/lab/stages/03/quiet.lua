-- SPDX-License-Identifier: MIT
--
-- One command, and then none. A leader that forgets the answers may repeat the
-- entry after each of them, and each heartbeat then adds an endless exchange.

local lab = require "raft.lab"

local function script(s, cluster)
  s:elect(1)
  s:offer(1)
  s:await_log(2, 1)
  cluster:sleep "400ms"
  local repeats = s:watch { type = "append", to = 2,
    when = function(message) return #message.entries > 0 end }
  cluster:sleep "100ms"
  s:expect(#repeats <= 50, "send_missing_entries", 1, ("sends member 2 an"
    .. " acknowledged entry %d times in 100 ms: an answer must raise match and"
    .. " next"):format(#repeats))
end

return lab.scenario(3, {
  program = "../../my_raft.lua",
  members = 3, script = script,
})
