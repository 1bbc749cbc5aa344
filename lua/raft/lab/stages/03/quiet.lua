-- SPDX-License-Identifier: MIT
--
-- The followers miss more commands than most leaders send at once. A leader
-- that forgets their answers repeats the first entries with each heartbeat, or
-- even after each answer.

local lab = require "raft.lab"

local function script(s, cluster)
  s:elect(1)
  cluster:sleep "20ms"
  local lost = s:drop { type = "append" }
  lab.offer(cluster, 1, 60)
  lost:stop()
  s:await(function() return s:member(2).last > 1 end,
    nil, "member 2 to get a second entry")
  local known = s:member(2).last
  cluster:sleep "300ms"
  local repeats = s:watch { type = "append", to = 2, when = function(message)
    return message.prev_index < known
  end }
  cluster:sleep "100ms"
  s:expect(#repeats <= 50, "send_missing_entries", 1, ("sends member 2"
    .. " acknowledged entries %d times in 100 ms: an answer must raise match"
    .. " and next"):format(#repeats))
  for _, sent in ipairs(repeats) do
    local append = sent.message
    s:expect(append.prev_index > 1 or #append.entries == 0,
      "send_missing_entries", 1, ("still sends entry %d, which member 2 has had"
      .. " for 300 ms: an answer must raise next"):format(
      append.prev_index + 1))
  end
end

return lab.scenario(3, {
  program = "../../my_raft.lua",
  members = 3, script = script,
})
