-- SPDX-License-Identifier: MIT
--
-- One client with many locks and waiting calls.

local Cluster = require "spec.real.cluster"

describe("a client of services", function()
  local cluster, client

  lazy_setup(function()
    cluster = Cluster.new { count = 1, member = { machine = "raft.services" } }
    cluster:start_all()
    cluster:ready()
  end)

  lazy_teardown(function() cluster:close() end)
  before_each(function() client = cluster:client() end)
  after_each(function() client:close() end)

  local function await_waiting(count)
    cluster:wait(count .. " waiting reads", function()
      return cluster:status(1).waiting_reads == count
    end, client)
  end

  it("writes beside 1,100 watches, and frees their places", function()
    local calls = {}
    for i = 1, 1100 do
      calls[i] = client:watch("quiet", { after = "0-0" }, error)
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

  it("ends a watch beyond its limit with an error #once", function()
    for _ = 1, 12288 do
      client:send_query({ "holder", "free", 0 }, { wait = "1min" })
    end
    assert.same({ nil, "expected at most 12288 waiting calls of a client under"
      .. " way, got one more", "overloaded", { client_is_full = true } },
      { client:watch("quiet", error):wait() })
  end)
end)
