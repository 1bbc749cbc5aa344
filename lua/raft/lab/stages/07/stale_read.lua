-- SPDX-License-Identifier: MIT
--
-- A leader has been replaced, and does not know it. It gets a read, then
-- acknowledgements that are older than the read, and then another read.

local lab = require "raft.lab"
local moves = require "raft.lab.moves"

return lab.scenario(7, {
  program = "../../my_raft.lua",
  members = 3,
  script = function(s, cluster)
    s:elect(1)
    moves.ask(s, 1, { "set", "x", "old" })
    local late = s:hold { to = 1 }
    cluster:sleep "110ms" -- two heartbeats
    s:freeze(1)
    s:drop { from = 1 }
    cluster:sleep "10ms"
    late:stop()
    s:drop { to = 1 }
    s:elect(2)
    moves.ask(s, 2, { "set", "x", "new" })
    local reads = { s:request(1, { "get", "x" }) }
    late:deliver()
    reads[2] = s:request(1, { "get", "x" })
    for _, read in ipairs(reads) do
      local ok, value = read:try()
      s:expect(not ok or value == "new", "read_latest", 1, "answers a read with"
        .. " an old value; no majority has confirmed it since the read arrived")
    end
  end,
})
