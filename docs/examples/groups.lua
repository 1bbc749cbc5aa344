-- SPDX-License-Identifier: MIT
--
-- groups.lua - two clusters in one program, which says where it leads.
--
--   lua5.4 groups.lua EMPTY_DIR [HOST]

local raft = require "raft"

local dir, host = assert(arg[1], "usage: groups.lua DIR"), arg[2] or "127.0.0.1"
local nodes = {}

for i, name in ipairs { "users", "orders" } do
  local path = dir .. "/" .. name
  assert(raft.init { id = 1, dir = path, name = name, -- only the first time
    members = { ("%s:%d"):format(host, 7200 + i) } })
  nodes[i] = assert(raft.node { dir = path, machine = "raft.kv",
    on_leadership = function (is_leader)
      print(name .. (is_leader and ": leads" or ": does not lead"))
    end })
end

for i, node in ipairs(nodes) do
  local client = assert(node:client { timeout = "30s" })
  assert(client:propose { "set", "group", i })
  client:close()
  assert(node:step()) -- an event loop does this whenever node:fd() is readable
  node:close()
end
