-- SPDX-License-Identifier: MIT
--
-- Tests a program for Maelstrom: luaraft chaos broadcast.lua
-- Each member broadcasts while it is cut off. In the end, all must know all.

local raft = require "raft"

local LINE = { n1 = { "n2" }, n2 = { "n1", "n3" }, n3 = { "n2" } }

local function run(cluster)
  local clients = {}
  for id = 1, 3 do
    clients[id] = cluster:client(id, { only = true, timeout = "10s" })
    clients[id]:propose { type = "topology", topology = LINE }
  end
  for id, client in ipairs(clients) do
    cluster:partition({ id }, cluster:others(id))
    client:propose { type = "broadcast", message = id }
    cluster:sleep "100ms"
    cluster:join({ id }, cluster:others(id))
  end
  local deadline = cluster:now() + 3e6
  for id, client in ipairs(clients) do
    while #client:query { type = "read" }.messages < 3 do
      assert(cluster:now() < deadline, "member " .. id .. " lacks a message")
      cluster:sleep "100ms"
    end
  end
end

return raft.scenario {
  program = { "python3", "broadcast.py" }, members = 3, run = run,
}
