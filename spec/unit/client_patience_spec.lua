-- SPDX-License-Identifier: MIT
--
-- How long a client waits for a member that is slow, or gone.

local core = require "raft.core"
local World = require "spec.client_world"

local encode = World.encode
local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

-- Returns the times, in ms, at which the client resends an unanswered request.
local function attempts(world, ms)
  local times = {}
  for time = 1, ms do
    world.client:advance(1000)
    for _, row in ipairs(world:did()) do
      if row[1] == "connect" then
        world.client:connected(row[2])
      elseif row[1] == "send" then
        times[#times + 1] = time
      end
    end
  end
  return times
end

describe("client: timeouts", function()
  it("waits for the response while keep-alives arrive", function()
    for _, seconds in ipairs { 0.5, 2, 30 } do
      local world, endpoint = World.ready()
      world.client:propose(encode "x", 60e6)
      local _, request = world:did_one "send"
      world:keep_alive(endpoint, seconds * 1e6)
      assert.same({}, world:did())
      world:answer(endpoint, request.id, "done")
      assert.equal("done", world:completed_one().result)
    end
  end)

  it("waits while a large message is transferred", function()
    local world, endpoint = World.ready()
    world.client:query(encode "x", "linear", 60e6)
    world:did_one "send"
    for _ = 1, 100 do
      world.client:advance(1e5)
      world.client:progressed(endpoint)
    end
    assert.same({}, world:did())
  end)

  it("leaves a connection that becomes silent", function()
    local world, endpoint = World.ready()
    world.client:propose(encode "x", 60e6)
    world:did_one "send"
    world:keep_alive(endpoint, 2e6)
    world.client:advance(3.9e5)
    assert.same({}, world:did())
    world.client:advance(0.2e5)
    assert.same({ "disconnect", endpoint }, { unpack(world:did()[1], 1, 2) })
  end)

  it("skips a silent member while the others elect a leader", function()
    local world, silent = World.ready()
    world.client:propose(encode "x", 60e6)
    world:did_one "send"
    local again
    for ms = 1, 2500 do
      world.client:advance(1000)
      for _, row in ipairs(world:did()) do
        if row[1] == "connect" and row[2] == silent then
          again = again or ms
        elseif row[1] == "connect" then
          world.client:connected(row[2])
        elseif row[1] == "send" then
          world:refuse(row[2], row[3].id, "not_leader")
        end
      end
    end
    assert.near(2050, again, 60)
  end)

  describe("when a follower names the silent leader", function()
    local ADDRESSES = { [0] = "a:1", "b:1", "c:1" }
    local world, silent, to_silent

    -- Runs for up to 'ms' milliseconds, while followers redirect the client to
    -- 'leader'. Returns the method of the first request that 'leader' receives.
    -- Traffic to the silent member is only recorded in 'to_silent'.
    local function redirect(leader, ms)
      for _ = 1, ms do
        world.client:advance(1000)
        for _, row in ipairs(world:did()) do
          if row[2] == silent then
            to_silent[#to_silent + 1] = row[1] == "send" and row[3].method
              or row[1]
          elseif row[1] == "connect" then
            world.client:connected(row[2])
          elseif row[2] == leader then
            return row[3].method
          else
            world:refuse(row[2], row[3].id, "not_leader",
              { leader = leader + 1, address = ADDRESSES[leader] })
          end
        end
      end
    end

    before_each(function()
      world, silent = World.ready()
      world.client:propose(encode "x", 60e6)
      world:did_one "send"
      to_silent = {}
      redirect(silent, 700)
    end)

    it("finds the successor while the old leader is cut off", function()
      assert.equal("propose", redirect((silent + 1) % 3, 50))
      assert.same({ "disconnect", "connect" }, to_silent)
    end)

    it("finds the successor while the old leader is stopped", function()
      world.client:connected(silent)
      redirect(silent, 100)
      assert.equal("propose", redirect((silent + 1) % 3, 50))
      assert.same({ "disconnect", "connect", "status" }, to_silent)
    end)

    it("returns to the leader as soon as it responds", function()
      world.client:connected(silent)
      world:answer(silent, 0, "running")
      redirect(silent, 50)
      assert.equal("propose", to_silent[4])
      redirect(silent, 800) -- the slow connect does not extend the timeout
      assert.equal("disconnect", to_silent[5])
    end)
  end)

  it("gives a silent member two round trips more", function()
    local world = World.new { addresses = { "a:1" } }
    world.client:query(encode "x", "linear", 60e6)
    world:did_one "connect"
    world.client:advance(3e5) -- one round trip
    world.client:connected(0)
    world:did_one "send"
    world.client:advance(9.9e5)
    assert.same({}, world:did())
    world.client:advance(0.2e5)
    assert.equal("disconnect", world:did()[1][1])
  end)

  it("waits longer after each silence, for members without keep-alives",
    function()
      local world = World.ready { addresses = { "a:1" } }
      world.client:propose(encode "x", 60e6)
      world:did_one "send"
      local times = attempts(world, 10000)
      assert.equal(4, #times, table.concat(times, " "))
      assert.is_true(times[4] - times[3] > 3200)
    end)

  it("waits longer after each silence when it opens a session", function()
    local world = World.new { addresses = { "a:1" } }
    world.client:propose(encode "x", 60e6)
    local times = attempts(world, 10000)
    assert.equal(5, #times, table.concat(times, " "))
    assert.is_true(times[5] - times[4] > 3200)
  end)

  it("waits no longer for a session than its proposals do", function()
    local world = World.new { addresses = { "a:1" } }
    local late = 0
    for round = 1, 40 do
      world.client:propose(encode "x", 1e6)
      local count = #attempts(world, 500)
      late = late + (round > 20 and count or 0)
    end
    assert.is_true(late >= 5, tostring(late))
  end)

  it("says timeout for a slow answer, whoever refused before", function()
    for _, verb in ipairs { "query", "propose" } do
      local world = World.new { addresses = { "a:1", "b:1" } }
      if verb == "query" then
        world.client:query(encode "x", "linear", 2e6)
      else
        world.client:propose(encode "x", 2e6) -- a session is opened first
      end
      local other = world:did_one "connect"
      world.client:connected(other)
      local _, request = world:did_one "send"
      world:refuse(other, request.id, "not_leader",
        { leader = 2 - other, address = other == 0 and "b:1" or "a:1" })
      local leader = world:did_one "connect"
      world.client:connected(leader)
      world:did_one "send"
      world:keep_alive(leader, 2.1e6)
      assert.equal("timeout", world:completed_one().code)
    end
  end)

  it("says not_leader when nobody has led until the deadline", function()
    local world = World.new { addresses = { "a:1" } }
    world.client:query(encode "x", "linear", 1e6)
    world:did_one "connect"
    world.client:connected(0)
    for _ = 1, 1100 do
      for _, row in ipairs(world:did()) do
        world:refuse(0, row[3].id, "not_leader", core.map {})
      end
      world.client:advance(1000)
    end
    assert.equal("not_leader", world:completed_one().code)
  end)
end)
