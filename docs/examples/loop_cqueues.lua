-- SPDX-License-Identifier: MIT
-- loop_cqueues.lua - lua loop_cqueues.lua DIR: a member and a client in a
-- cqueues loop. DIR was made by luaraft init. Needs lua-cqueues.
local cqueues, raft = require "cqueues", require "raft"

local node = assert(raft.node { dir = arg[1], machine = "raft.kv",
  on_log = function(record) print(record.kind) end })
local client = assert(node:client { poll = function(fd, events, seconds)
  cqueues.poll(fd and { pollfd = fd, events = events }, seconds)
  if fd then
    cqueues.cancel(fd)
  end
end })
local loop, is_over = cqueues.new(), false

loop:wrap(function()
  while not is_over do
    assert(node:step())
    cqueues.poll(node:fd() and { pollfd = node:fd(), events = "r" },
      node:timeout() or 0.5)
  end
end)

local ok, visits
loop:wrap(function()
  ok, visits = client:propose { "add", "visits", 1 }
  is_over = true
end)

assert(loop:loop())
client:close()
assert(node:stop())
print("visits:", ok and visits)
