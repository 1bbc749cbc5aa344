-- SPDX-License-Identifier: MIT
-- poll_luv.lua - lua poll_luv.lua HOST:PORT,…: three coroutines in a luv loop
-- take turns with a lock of raft.services, and a fourth watches them.
local raft, uv = require "raft", require "luv"

local function poll(fd, events, seconds)
  local co = coroutine.running()
  local timer, watcher = uv.new_timer(), fd and uv.new_poll(fd)
  local function wake()
    timer:close()
    if watcher then
      watcher:close()
    end
    assert(coroutine.resume(co))
  end
  if watcher then
    watcher:start(events, wake)
  end
  if seconds then
    uv.update_time()
    timer:start(math.floor(seconds * 1000) + 1, 0, wake)
  end
  coroutine.yield()
end

local client = assert(raft.client { arg[1], poll = poll })

coroutine.wrap(function()
  local _, list = assert(client:query { "list", "turn" })
  for name in ("ABC"):gmatch "." do
    coroutine.wrap(function()
      local lock = assert(client:lock "turn")
      assert(client:propose { "set", "turn", name })
      client:sleep "10ms"
      assert(lock:release())
    end)()
  end
  local left = 3
  local watch
  watch = client:watch("changes", { after = list.position }, function(event)
    print("turn of " .. event.value.value)
    left = left - 1
    return left == 0 and watch:cancel()
  end)
  watch:wait()
end)()

uv.run()
client:close()
