-- SPDX-License-Identifier: MIT
-- loop_luv.lua - lua loop_luv.lua DIR: a member and a client in a luv loop.
-- DIR was made by luaraft init. Needs lua-luv (the rock luv).
local raft, uv = require "raft", require "luv"

local node = assert(raft.node { dir = arg[1], machine = "raft.kv",
  on_log = function(record) print(record.kind) end })
local client = assert(node:attach(uv, function(why) error(why) end))

client:propose({ "add", "visits", 1 }, function(ok, visits)
  assert(node:stop())
  print("visits:", ok and visits)
end)
uv.run()
