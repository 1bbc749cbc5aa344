-- SPDX-License-Identifier: MIT
-- loop_cqueues.lua - lua loop_cqueues.lua DIR: a member and a client in a
-- cqueues loop. DIR was made by luaraft init. Needs lua-cqueues.
local cqueues, raft = require "cqueues", require "raft"

local loop, host = cqueues.new(), {}
function host.spawn(fn) loop:wrap(fn) end
function host.poll(fd, events, seconds)
  cqueues.poll(fd and { pollfd = fd, events = events }, seconds)
  if fd then
    cqueues.cancel(fd) -- the descriptor may be closed next
  end
end
local node = assert(raft.node { dir = arg[1], machine = "raft.kv",
  on_log = function(record) print(record.kind) end })
local client = assert(node:attach(host, function(why) error(why) end))

loop:wrap(function()
  local ok, visits = client:propose { "add", "visits", 1 }
  assert(node:stop())
  cqueues.sleep(0.01) -- the loop goes on without the member
  print("visits:", ok and visits)
end)

assert(loop:loop())
