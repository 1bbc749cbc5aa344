-- SPDX-License-Identifier: MIT
--
-- Tests a call of client:step that starts at the very end of a millisecond.
-- libuv counts whole milliseconds and also runs timers before it polls. The
-- timer that limits the step can therefore fire before the poll. If it does,
-- the poll must not block forever.

local Cluster = require "spec.real.cluster"

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"

-- This runs in a separate process, so that a hang does not block the specs.
-- About one step in several hundred hits the critical moment.
local TURNS = [[
local raft = require "raft"
local client = raft.client { "127.0.0.1:1" }
local now = raft.core.now
for i = 1, 1500 do
  while now() % 1000 < 999 - i % 8 do end
  client:step "1ms"
end
print "ended"
]]

describe("a step of a client's loop #long", function ()
  it("ends even if its timer expired before the poll", function ()
    assert.same({ 0, "ended\n" }, { Cluster.sh(("timeout 60 %s -e '%s'")
      :format(LUA, TURNS)) })
  end)
end)
