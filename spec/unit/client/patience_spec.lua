-- SPDX-License-Identifier: MIT
--
-- Tests how long a client waits for a member that is slow or gone. A member is
-- "silent" if it sends neither a response nor a keep-alive.

local core = require "raft.core"
local Runtime = require "spec.support.client_runtime"

local encode = Runtime.encode

-- Runs for 'ms' milliseconds, in which members accept connections but never
-- answer. Returns the times, in ms, at which the client sends a request.
local function attempts(runtime, ms)
  local times = {}
  for time = 1, ms do
    runtime.client:advance(1000)
    for _, row in ipairs(runtime:did()) do
      if row[1] == "connect" then
        runtime.client:connected(row[2])
      elseif row[1] == "send" and row[3].method ~= "cancel" then
        times[#times + 1] = time
      end
    end
  end
  return times
end

-- Proposes a command to a silent member, while the others know no leader.
-- Returns the time, in ms, at which the client connects to that member again.
local function returns_to_silent(timeout_us)
  local runtime, silent = Runtime.ready()
  runtime.client:propose(encode "x", timeout_us)
  runtime:did_one "send"
  for ms = 1, timeout_us / 1000 do
    runtime.client:advance(1000)
    for _, row in ipairs(runtime:did()) do
      if row[1] == "connect" and row[2] == silent then
        return ms
      elseif row[1] == "connect" then
        runtime.client:connected(row[2])
      elseif row[1] == "send" and row[2] ~= silent then
        runtime:refuse(row[2], row[3].id, "not_leader")
      end
    end
  end
  error("the call ended before the client tried the silent member again")
end

describe("client: timeouts", function()
  it("waits for the response while keep-alives arrive", function()
    for _, seconds in ipairs { 0.5, 2, 30 } do
      local runtime, endpoint = Runtime.ready()
      runtime.client:propose(encode "x", 60e6)
      local _, request = runtime:did_one "send"
      runtime:keep_alive(endpoint, seconds * 1e6)
      assert.same({}, runtime:did())
      runtime:answer(endpoint, request.id, "done")
      assert.equal("done", runtime:completed_one().result)
    end
  end)

  it("goes on with a patient command only if it is in doubt", function()
    local runtime, endpoint = Runtime.ready()
    runtime.client:propose(encode "x", 1e6, "paced", 2e6)
    runtime:did_one "send"
    runtime:keep_alive(endpoint, 2.9e6)
    assert.same({}, runtime:completed())
    runtime:keep_alive(endpoint, 0.1e6)
    assert.equal("timeout", runtime:completed_one().code)
    runtime = Runtime.new {}
    runtime.client:propose(encode "x", 1e6, "paced", 2e6)
    runtime.client:advance(1e6)
    assert.equal("unreachable", runtime:completed_one().code)
  end)

  it("waits while a large message is transferred", function()
    local runtime, endpoint = Runtime.ready()
    runtime.client:query(encode "x", "linear", 60e6)
    runtime:did_one "send"
    for _ = 1, 100 do
      runtime.client:advance(1e5)
      runtime.client:progressed(endpoint)
    end
    assert.same({}, runtime:did())
  end)

  it("leaves a connection that becomes silent", function()
    local runtime, endpoint = Runtime.ready()
    runtime.client:propose(encode "x", 60e6)
    runtime:did_one "send"
    runtime:keep_alive(endpoint, 2e6)
    runtime.client:advance(3.9e5)
    assert.same({}, runtime:did())
    runtime.client:advance(0.2e5)
    local did = runtime:did()
    assert.same({ "cancel", "disconnect", endpoint },
      { did[1][3].method, did[2][1], did[2][2] })
  end)

  it("skips a silent member while the others elect a leader", function()
    assert.near(2050, returns_to_silent(60e6), 60)
  end)

  it("skips a silent member for at most half of the time left", function()
    -- The client notices the silence after 400 ms, and then avoids the member
    -- for half of the remaining time, up to 1600 ms.
    assert.near(450 + 800, returns_to_silent(2e6), 60)
    assert.near(450 + 1300, returns_to_silent(3e6), 60)
    assert.near(450 + 1600, returns_to_silent(4.4e6), 60)
  end)

  describe("when a follower names the silent leader", function()
    local ADDRESSES = { [0] = "a:1", "b:1", "c:1" }
    local runtime, silent, to_silent

    -- Runs for up to 'ms' milliseconds, while followers redirect the client to
    -- 'leader'. Returns the method of the first request that 'leader' receives.
    -- The member 'silent' never responds. The client's actions towards that
    -- member, such as connecting or sending, are listed in 'to_silent'.
    local function redirect(leader, ms)
      for _ = 1, ms do
        runtime.client:advance(1000)
        for _, row in ipairs(runtime:did()) do
          if row[2] == silent then
            to_silent[#to_silent + 1] = row[1] == "send" and row[3].method
              or row[1]
          elseif row[1] == "connect" then
            runtime.client:connected(row[2])
          elseif row[2] == leader then
            return row[3].method
          else
            runtime:refuse(row[2], row[3].id, "not_leader",
              { leader = leader + 1, address = ADDRESSES[leader] })
          end
        end
      end
    end

    before_each(function()
      runtime, silent = Runtime.ready()
      runtime.client:propose(encode "x", 60e6)
      runtime:did_one "send"
      runtime.silent, to_silent = silent, {}
      redirect(silent, 700)
    end)

    it("finds the successor while the old leader is cut off", function()
      assert.equal("propose", redirect((silent + 1) % 3, 50))
      assert.same({ "cancel", "disconnect", "connect" }, to_silent)
    end)

    it("finds the successor while the old leader is stopped", function()
      runtime.client:connected(silent)
      redirect(silent, 100)
      assert.equal("propose", redirect((silent + 1) % 3, 50))
      assert.same({ "cancel", "disconnect", "connect", "status" }, to_silent)
    end)

    it("returns to the leader as soon as it responds", function()
      runtime.client:connected(silent)
      runtime:answer(silent, 0, "running")
      redirect(silent, 50)
      assert.equal("propose", to_silent[5])
      redirect(silent, 800) -- the slow connect does not extend the timeout
      assert.equal("disconnect", to_silent[7])
    end)
  end)

  it("gives a silent member two round trips more", function()
    local runtime = Runtime.new { addresses = { "a:1" } }
    runtime.client:query(encode "x", "linear", 60e6)
    runtime:did_one "connect"
    runtime.client:advance(3e5) -- one round trip
    runtime.client:connected(0)
    runtime:did_one "send"
    runtime.client:advance(9.9e5)
    assert.same({}, runtime:did())
    runtime.client:advance(0.2e5)
    assert.equal("disconnect", runtime:did()[1][1])
  end)

  describe("behind a tunnel, which connects at once,", function()
    local runtime, due, time

    -- Makes a call every 'gap' ms, which the member answers after 'trip' ms.
    -- Returns the numbers of answered calls and of closed connections.
    local function call_for(ms, gap, trip)
      local closed = 0
      for passed = 0, ms - 10, 10 do
        if passed % gap == 0 then
          runtime.client:query(encode "x", "linear", 10e6)
        end
        for _, row in ipairs(runtime:did()) do
          if row[1] == "connect" then
            runtime.client:connected(0)
          elseif row[1] == "disconnect" then
            due, closed = {}, closed + 1
          else
            due[#due + 1] = { id = row[3].id, at = time + trip }
          end
        end
        while due[1] and due[1].at <= time do
          runtime:answer(0, table.remove(due, 1).id, "done")
        end
        runtime.client:advance(10e3)
        time = time + 10
      end
      local answered = 0
      for _, call in ipairs(runtime:completed()) do
        answered = answered + (call.result and 1 or 0)
      end
      return answered, closed
    end

    before_each(function()
      runtime = Runtime.new { addresses = { "a:1" }, shows_status = true }
      due, time = {}, 0
    end)

    it("gets answers while new calls keep coming", function()
      assert.is_true(call_for(5000, 20, 800) > 200)
    end)

    it("learns the round trip for later calls", function()
      call_for(4000, 4000, 800)
      assert.same({ 5, 0 }, { call_for(10000, 2000, 800) })
    end)

    it("forgets it after a quick answer", function()
      call_for(4000, 4000, 800)
      call_for(100, 100, 10)
      assert.same({ 0, 1 }, { call_for(450, 1000, 60000) })
    end)
  end)

  it("waits longer after each silence, for a member that is stalled",
    function()
      local runtime = Runtime.ready { addresses = { "a:1" } }
      runtime.client:propose(encode "x", 60e6)
      runtime:did_one "send"
      local times = attempts(runtime, 10000)
      assert.equal(4, #times, table.concat(times, " "))
      assert.is_true(times[4] - times[3] > 3200)
    end)

  it("waits longer after each silence when it opens a session", function()
    local runtime = Runtime.new { addresses = { "a:1" } }
    runtime.client:propose(encode "x", 60e6)
    local times = attempts(runtime, 10000)
    assert.equal(5, #times, table.concat(times, " "))
    assert.is_true(times[5] - times[4] > 3200)
  end)

  it("waits no longer for a session than its proposals do", function()
    local runtime = Runtime.new { addresses = { "a:1" } }
    local late = 0
    for round = 1, 40 do
      runtime.client:propose(encode "x", 1e6)
      local count = #attempts(runtime, 500)
      late = late + (round > 20 and count or 0)
    end
    assert.is_true(late >= 5, tostring(late))
  end)

  it("says timeout for a slow answer, whoever refused before", function()
    for _, verb in ipairs { "query", "propose" } do
      local runtime = Runtime.new { addresses = { "a:1", "b:1" } }
      if verb == "query" then
        runtime.client:query(encode "x", "linear", 2e6)
      else
        runtime.client:propose(encode "x", 2e6) -- a session is opened first
      end
      local other = runtime:did_one "connect"
      runtime.client:connected(other)
      local _, request = runtime:did_one "send"
      runtime:refuse(other, request.id, "not_leader",
        { leader = 2 - other, address = other == 0 and "b:1" or "a:1" })
      local leader = runtime:did_one "connect"
      runtime.client:connected(leader)
      runtime:did_one "send"
      runtime:keep_alive(leader, 2.1e6)
      assert.equal("timeout", runtime:completed_one().code)
    end
  end)

  it("says not_leader when nobody has led until the deadline", function()
    local runtime = Runtime.new { addresses = { "a:1" } }
    runtime.client:query(encode "x", "linear", 1e6)
    for _ = 1, 1100 do
      for _, row in ipairs(runtime:did()) do
        if row[1] == "connect" then
          runtime.client:connected(0)
        elseif row[1] == "send" then
          runtime:refuse(0, row[3].id, "not_leader", core.map {})
        end
      end
      runtime.client:advance(1000)
    end
    assert.equal("not_leader", runtime:completed_one().code)
  end)
end)
