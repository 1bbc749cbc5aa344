-- SPDX-License-Identifier: MIT
--
-- Tests the limit on handshakes with a model of nginx and a virtual clock.
-- spec/real/manual/openresty_spec.lua has a crowd in real nginx.

describe("raft.plain: the limiter of a pool", function()
  local limiter, time, calls, current, pooled, handshake_ms

  local function now()
    return time * 1000
  end

  local function sleep(ms)
    current.due = time + ms
    coroutine.yield()
  end

  local function new_semaphore()
    local call, count = current, 0
    return {
      count = function() return call.is_dropped and 0 or count end,
      post = function() count, call.due = count + 1, time end,
      wait = function(_, seconds)
        count = -1
        sleep(seconds * 1000)
        local is_posted = count == 0
        count = 0
        return is_posted
      end }
  end

  local function connect()
    if pooled > 0 then
      pooled = pooled - 1
      return {}, false
    end
    current.shakes_hands = true
    sleep(handshake_ms)
    return {}, true
  end

  local function keep()
    pooled = pooled + 1
    limiter:on_kept(64)
  end

  local function run(ms)
    for _ = 1, ms do
      for _, call in ipairs(calls) do
        if call.due <= time and not call.is_dropped then
          current, call.due = call, math.huge
          call.resume()
        end
      end
      time = time + 1
    end
  end

  -- Starts calls that have 5 s, and never return their connections.
  local function start(count)
    for _ = 1, count do
      local call = { due = time }
      call.resume = coroutine.wrap(function()
        if limiter:wait(now() + 5e6, function() return call.is_over end) then
          call.is_connected = limiter:pass(connect) ~= nil
        else
          call.has_failed = true
        end
      end)
      calls[#calls + 1] = call
    end
    run(1)
  end

  local function those(field)
    local list = {}
    for i, call in ipairs(calls) do
      if call[field] then
        list[#list + 1] = i
      end
    end
    return list
  end

  before_each(function()
    time, calls, pooled, handshake_ms = 1, {}, 0, 200
    limiter = require("raft.internal.client.pure.handshake_limiter")
      .new(now, new_semaphore)
    limiter.fastest_us = 0 -- a member nearby
  end)

  it("gives connections to the living waiters, in order", function()
    start(9)
    calls[6].is_dropped = true
    for _ = 1, 3 do
      keep()
      run(2)
    end
    assert.same({ 1, 2, 3, 4 }, those "shakes_hands")
    assert.same({ 5, 7, 8 }, those "is_connected")
  end)

  it("keeps the order if a later waiter finds the free slot", function()
    handshake_ms = math.huge
    start(4)
    run(40)
    start(4)
    run(20)
    start(4)
    run(240)
    assert.same({ 1, 2, 3, 4, 5, 6, 7, 8 }, those "shakes_hands")
  end)

  it("notices that nginx has closed the idle connections", function()
    for _ = 1, 64 do
      keep()
    end
    pooled = 0
    start(64)
    assert.equal(4, #those "shakes_hands")
  end)

  it("goes on if all calls in a handshake are dropped", function()
    start(6)
    for i = 1, 4 do
      calls[i].is_dropped = true
    end
    run(600)
    assert.same({ 5, 6 }, those "is_connected")
  end)

  it("lets many calls connect to a distant member at once", function()
    limiter.fastest_us = nil
    start(200)
    assert.equal(32, #those "shakes_hands")
    run(1100)
    assert.equal(200, #those "is_connected")
  end)

  it("rests between handshakes while the pool serves calls", function()
    handshake_ms = 3
    start(20)
    keep()
    run(10)
    assert.equal(4, #those "shakes_hands")
    run(100)
    assert.equal(20, #those "is_connected")
  end)

  it("ends a wait when the call is over, or its time is up", function()
    handshake_ms = math.huge
    start(100)
    calls[50].is_over = true
    run(4900)
    assert.same({ 50 }, those "has_failed")
    run(100)
    assert.is_true(calls[100].has_failed)
  end)
end)
