-- SPDX-License-Identifier: MIT
-- loop_copas.lua - lua loop_copas.lua DIR: a member and a client in the loop of
-- Copas 4. DIR was made by luaraft init.
local copas, raft = require "copas", require "raft"

local host = { spawn = copas.addthread }
function host.poll(fd, _, seconds)
  if not fd or seconds == 0 then
    return copas.pause(seconds)
  end
  local socket = { getfd = function() return fd end }
  function socket.receive() -- Copas waits after "timeout", and then reads again
    socket.receive = function() return "" end
    return nil, "timeout"
  end
  copas.settimeout(socket, seconds or 60)
  copas.receive(socket, 1)
end
local node = assert(raft.node { dir = arg[1], machine = "raft.kv",
  on_log = function(record) print(record.kind) end })
local client = assert(node:attach(host, function(why) error(why) end))

copas.loop(function()
  local ok, visits = client:propose { "add", "visits", 1 }
  assert(node:stop())
  print("visits:", ok and visits)
end)
