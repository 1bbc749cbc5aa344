-- SPDX-License-Identifier: MIT
--
-- One client with many locks and waiting calls.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

describe("a client of services", function()
  local cluster, client

  lazy_setup(function()
    cluster = Cluster.new { count = 1, member = { machine = "raft.services",
      machine_options = { claim = "1h" } } }
    cluster:start_all()
    cluster:ready()
  end)

  lazy_teardown(function() cluster:close() end)
  after_each(function() client:close() end)

  local function await_waiting(count)
    cluster:wait(count .. " waiting reads", function()
      return (cluster:status(1).waiting_reads or 0) == count
    end, client)
  end

  before_each(function()
    client = cluster:client()
    await_waiting(0)
  end)

  it("writes beside 1,100 watches, and frees their places", function()
    local calls = {}
    for i = 1, 1100 do
      calls[i] = client:watch("quiet " .. i, { after = "0-0" }, error)
    end
    await_waiting(1100)
    assert(client:propose { "set", "k", 1 })
    for _, call in ipairs(calls) do
      call:cancel()
    end
    local began = Cluster.now()
    await_waiting(0)
    assert.is_true(Cluster.now() - began < 20) -- their waits last 30 s
  end)

  it("holds 1,100 locks with few waiting queries", function()
    local locks = {}
    for i = 1, 1100 do
      client:go(function()
        local lock = assert(client:lock("many/" .. i, { ttl = "1h" }))
        table.insert(locks, lock)
      end)
    end
    cluster:wait("the locks", function() return locks[1100] end, client)
    await_waiting(512)
    for _, lock in ipairs(locks) do
      client:go(function() assert.same({ true, true }, { lock:release() }) end)
    end
    client:run() -- no renewal goes on sleeping
  end)

  -- A ticket that stays behind would block the lock for an hour, its claim.
  for name, finish in pairs {
    closed = function(box) box.client:close() end,
    collected = function(box)
      box.client = nil
      collectgarbage()
      collectgarbage()
    end,
  } do
    it("leaves its lines when it is " .. name, function()
      local acquire = { "acquire", name, "", "1h" }
      local _, token = assert(client:propose(acquire))
      local box = {}
      coroutine.wrap(function() -- leaves no reference on this stack
        box.client = assert(raft.client(cluster.addresses[1]))
        for _ = 1, 3 do
          box.client:send_propose(acquire, { wait = "1h" })
        end
        cluster:wait("the waiters", function()
          return cluster:status(1).waiting_reads == 3
        end, box.client)
      end)()
      finish(box)
      assert(client:propose { "release", name, token })
      assert(client:propose(acquire, { wait = "10s" }))
    end)
  end

  it("gives up leaving a line if no member answers", function()
    local acquire = { "acquire", "down", "", "1h" }
    assert(client:propose(acquire))
    local call = client:send_propose(acquire, { wait = "1h", timeout = "1h" })
    await_waiting(1)
    cluster:kill(1, "STOP")
    finally(function() cluster:kill(1, "CONT") end)
    local began = Cluster.now()
    client:close()
    assert.is_true(Cluster.now() - began < 4)
    assert.equal("closed", (select(3, call:wait())))
  end)

  it("gets a lock whose attempt meets an outage", function()
    assert(client:propose { "set", "has a session", true })
    cluster:kill(1, "STOP")
    finally(function() cluster:kill(1, "CONT") end)
    local lock, _, code
    client:go(function()
      lock, _, code = client:lock("outage", { ttl = "1h", timeout = "100ms" })
    end)
    client:sleep "500ms"
    cluster:kill(1, "CONT")
    cluster:wait("the lock", function() return lock or code end, client)
    assert.is_nil(code)
    assert.same({ true, true }, { lock:release() })
  end)

  it("ends a watch beyond its limit with an error #once", function()
    for _ = 1, 12288 do
      client:send_query({ "holder", "free", 0 }, { wait = "1min" })
    end
    assert.same({ nil, "expected at most 12288 waiting calls of a client in"
      .. " flight, got one more", "overloaded", { client_is_full = true } },
      { client:watch("quiet", error):wait() })
  end)
end)
