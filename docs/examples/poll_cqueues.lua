-- SPDX-License-Identifier: MIT
-- poll_cqueues.lua - lua poll_cqueues.lua HOST:PORT,…: three coroutines of
-- cqueues take turns with a lock of raft.services, and a fourth watches them.
local cqueues, raft = require "cqueues", require "raft"

local function poll(fd, events, seconds)
  if not fd then
    return cqueues.sleep(seconds)
  end
  cqueues.poll({ pollfd = fd, events = events }, seconds)
  cqueues.cancel(fd) -- the client may close the descriptor next
end

local client = assert(raft.client { arg[1], poll = poll })
local loop = cqueues.new()

loop:wrap(function()
  local _, list = assert(client:query { "list", "turn" })
  for name in ("ABC"):gmatch "." do
    loop:wrap(function()
      local lock = assert(client:lock "turn")
      assert(client:propose { "set", "turn", name })
      client:sleep "10ms"
      assert(lock:release())
    end)
  end
  local left = 3
  local watch
  watch = client:watch("changes", { after = list.position }, function(event)
    print("turn of " .. event.value.value)
    left = left - 1
    return left == 0 and watch:cancel()
  end)
  watch:wait()
end)

assert(loop:loop())
client:close()
