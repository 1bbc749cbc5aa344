-- SPDX-License-Identifier: MIT
--
-- Tests which member a client asks after a call has timed out.

local Runtime = require "spec.support.client_runtime"

local encode = Runtime.encode

-- Accepts connections, and returns the endpoint and the request that is sent.
local function sent(runtime)
  for _ = 1, 2 do
    for _, row in ipairs(runtime:did()) do
      if row[1] == "connect" then
        runtime.client:connected(row[2])
      elseif row[1] == "send" and row[3].method ~= "cancel" then
        return row[2], row[3]
      end
    end
  end
  error "nothing was sent"
end

local function read(runtime, kind, timeout)
  runtime.client:query(encode "q", kind, timeout)
  return sent(runtime)
end

describe("client: after a timeout", function()
  it("leaves a follower that sends only keep-alives", function()
    local runtime = Runtime.new {}
    local stuck = read(runtime, "follower", 1e6)
    runtime:keep_alive(stuck, 1e6)
    assert.equal("timeout", runtime:completed_one().code)
    assert.not_equal(stuck, (read(runtime, "follower", 1e6)))
  end)

  it("returns to its own member only after a long while", function()
    local runtime = Runtime.new { starts_at_first = true }
    assert.equal(0, (read(runtime, "follower", 1e6)))
    runtime:keep_alive(0, 1e6)
    for _, expected in ipairs { 1, 1, 0 } do
      runtime.client:advance(4e6)
      local endpoint, request = read(runtime, "follower", 1e6)
      assert.equal(expected, endpoint)
      runtime:answer(endpoint, request.id, "answer")
    end
  end)

  it("stays with a leader that sends keep-alives", function()
    local runtime, leader = Runtime.ready()
    read(runtime, "linear", 1e6)
    runtime:keep_alive(leader, 1e6)
    assert.equal("timeout", runtime:completed_one().code)
    assert.equal(leader, (read(runtime, "linear", 1e6)))
  end)

  it("leaves a paused leader even if each call is short", function()
    local runtime, paused = Runtime.ready()
    local asked = {}
    for i = 1, 6 do
      runtime.client:advance(6e4)
      asked[i] = read(runtime, "linear", 6e4) == paused
    end
    assert.same({ true, true, true, true, true, false }, asked)
  end)

  it("leaves a paused leader with commands that it cannot repeat", function()
    local runtime = Runtime.new { no_session = true }
    runtime.client:propose(encode "x", 1e6)
    local paused = sent(runtime)
    runtime.client:advance(1e6)
    assert.equal("timeout", runtime:completed_one().code)
    runtime.client:propose(encode "y", 1e6)
    assert.not_equal(paused, (sent(runtime)))
  end)
end)
