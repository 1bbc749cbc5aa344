-- SPDX-License-Identifier: MIT
--
-- How client:lock counts its lease. The spec plays the clock and the cluster.

local core = require "raft.core"
local locks = require "raft.internal.client.common.lock"
local tasks = require "raft.internal.client.common.task"

local SECOND = 1000 * 1000

describe("client:lock", function()
  local real_now, real_start = core.now, tasks.start
  local now, request, waiting, lock, failure
  local sending -- the other arguments of the request

  -- Runs a task until its next request, which is stored in 'request'.
  local function resume(thread, ...)
    request = nil
    assert(coroutine.resume(thread, ...))
  end

  local function start(client, callback, body)
    local task = { client = client, now = core.now,
      copy = function(_, value) return value end,
      sleep = function(_, us) now = now + us end,
      is_over = function() return false end }
    function task.send(_, _, value, ...)
      local timeout, _, lane, patience = ...
      request, waiting = value, coroutine.running()
      sending = { timeout = timeout, lane = lane, patience = patience }
      return coroutine.yield()
    end
    resume(coroutine.create(function()
      local ok, _, code = body(task)
      failure = code
      return callback and callback(ok)
    end))
  end

  -- Answers the latest request, whose verb must be 'verb', after 'seconds'.
  local function answer(verb, seconds, ...)
    assert.equal(verb, request[1])
    now = now + seconds * SECOND
    resume(waiting, ...)
  end

  -- Lets the time pass until the lock asks for a renewal.
  local function rest()
    answer("holder", lock:left() - 66, true, { token = lock.token })
  end

  before_each(function()
    now, lock, failure = 0, nil, nil
    core.now, tasks.start = function() return now end, start
    locks.start({ watched_locks = 0, now = core.now }, "x",
      { ttl = "100s", wait = "1h" }, function(held) lock = held end)
  end)

  after_each(function() core.now, tasks.start = real_now, real_start end)

  it("trusts 99% of a lease, from the sending of its attempt", function()
    answer("line.try", 1, true, { ticket = "t" })
    answer("line.turn", 500, true, true)
    answer("line.try", 20, true, { result = 7 })
    assert.same({ 7, 79 }, { lock.token, lock:left() })
    now = now + 79 * SECOND - 1
    assert.is_true(lock:held())
    now = now + 1
    assert.is_false(lock:held())
    now = now + SECOND
    assert.equal(0, lock:left())
  end)

  it("renews ahead of other calls, and in time for a second try", function()
    answer("line.try", 0, true, { result = 7 })
    rest()
    assert.same({ timeout = 33333334, lane = "urgent" }, sending)
  end)

  it("sends its ttl with a unit", function()
    assert.equal("100s", request[2][4])
    answer("line.try", 0, true, { result = 7 })
    rest()
    assert.equal("100s", request[4])
  end)

  it("keeps watching its holder, however often it has renewed", function()
    answer("line.try", 0, true, { result = 7 })
    for _ = 1, 600 do
      rest()
      answer("renew", 0, true, true)
    end
    assert.equal("holder", request[1])
  end)

  it("trusts 99% of a renewal, from its sending", function()
    answer("line.try", 0, true, { result = 7 })
    rest()
    answer("renew", 10, true, true)
    assert.equal(89, lock:left())
  end)

  it("does not count a renewal that has failed", function()
    answer("line.try", 0, true, { result = 7 })
    rest()
    answer("renew", 10, nil, "no answer", "timeout")
    assert.is_true(lock:left() <= 56)
    assert.equal("renew", request[1])
  end)

  it("stays lost if a renewal is answered after the lease", function()
    answer("line.try", 0, true, { result = 7 })
    rest()
    answer("renew", 67, true, true)
    assert.is_false(lock:held())
    assert.is_nil(request)
  end)

  it("is lost if its renewal is refused", function()
    answer("line.try", 0, true, { result = 7 })
    rest()
    answer("renew", 0, true, false)
    assert.is_false(lock:held())
  end)

  it("is lost if it sees another holder", function()
    answer("line.try", 0, true, { result = 7 })
    answer("holder", 0, true, { token = 8 })
    assert.is_false(lock:held())
  end)

  it("keeps its ticket after attempts with unknown outcomes", function()
    answer("line.try", 0, true, { ticket = "t" })
    answer("line.turn", 0, true, true)
    for _, code in ipairs { "timeout", "unknown", "session_expired" } do
      answer("line.try", 5, nil, "in doubt", code)
      assert.equal("t", request[3])
    end
    answer("line.try", 1, true, { result = 7 })
    assert.equal(98, lock:left())
  end)

  it("renews a lease that arrives late before it returns", function()
    answer("line.try", 80, true, { result = 7 })
    answer("renew", 5, nil, "no answer", "timeout")
    assert.is_nil(lock)
    answer("renew", 2, true, true)
    assert.same({ 7, 97 }, { lock.token, lock:left() })
  end)

  it("stops renewing that lease when its wait has ended", function()
    answer("line.try", 80, true, { result = 7 })
    answer("renew", 3600, nil, "no answer", "timeout")
    assert.same({ nil, "timeout" }, { request, failure })
  end)

  it("waits again if that lease has expired", function()
    answer("line.try", 200, true, { result = 7 })
    answer("renew", 0, true, false)
    assert.is_nil(lock)
    assert.equal((3600 - 200) * SECOND, sending.patience) -- what is left
    answer("line.try", 0, true, { result = 8 })
    assert.equal(8, lock.token)
  end)

  it("gives up if every lease arrives late", function()
    answer("line.try", 80, true, { result = 7 })
    for _ = 1, 4 do
      answer("renew", 80, true, true)
    end
    assert.same({ nil, "timeout" }, { lock, failure })
  end)

  it("does not try again at a machine that is no service", function()
    answer("line.try", 0, true, "anything")
    assert.same({ nil, "unknown" }, { request, failure })
  end)
end)
