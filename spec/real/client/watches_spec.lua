-- SPDX-License-Identifier: MIT
--
-- Equal watches of one client share their requests.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

describe("watches of one client", function()
  local cluster, client, position

  lazy_setup(function()
    cluster = Cluster.new { count = 1, member = { machine = "raft.services" } }
    cluster:start(1)
    cluster:ready()
  end)

  lazy_teardown(function() cluster:close() end)

  local function await_requests(count)
    cluster:wait(count .. " requests", function()
      return (cluster:status(1).waiting_reads or 0) == count
    end, client)
  end

  before_each(function()
    client = assert(raft.client { cluster.addresses[1], timeout = "60s" })
    position = select(2, assert(client:query { "events", "changes" })).position
    await_requests(0)
  end)

  after_each(function() client:close() end)

  -- Returns the call, and the list of what it has got.
  local function watch(prefix)
    local got = {}
    return client:watch("changes", { after = position, prefix = prefix },
      function(event)
        got[#got + 1] = event.value.value[1]
        event.value.value[1] = "changed"
      end), got
  end

  local function await(got, expected)
    cluster:wait("the events", function() return got[#expected] end, client)
    assert.same(expected, got)
  end

  it("share a request if they are equal, but no event", function()
    local lists = {}
    for i = 1, 30 do
      lists[i] = select(2, watch(i % 2 == 0 and "a" or "b"))
    end
    for round = 1, 2 do
      await_requests(2)
      assert(client:propose { "set", "a", { "a" .. round } })
      assert(client:propose { "set", "b", { "b" .. round } })
      for i, got in ipairs(lists) do
        local key = i % 2 == 0 and "a" or "b"
        await(got, { key .. 1, round == 2 and key .. 2 or nil })
      end
    end
  end)

  it("end one by one, and the last one ends the request", function()
    local first, unused = watch()
    local second, got = watch()
    await_requests(1)
    first:cancel()
    assert.equal("cancelled", (select(3, first:wait())))
    assert(client:propose { "set", "a", { 1 } })
    await(got, { 1 })
    assert.same({}, unused)
    await_requests(1)
    second:cancel()
    assert.equal("cancelled", (select(3, second:wait())))
    await_requests(0)
  end)

  it("do not join a request that was cancelled", function()
    watch():cancel()
    local _, got = watch()
    assert(client:propose { "set", "a", { 1 } })
    await(got, { 1 })
  end)

  it("all learn of a refusal, and of the client's end", function()
    local open = { (watch()), (watch()) }
    position = "99999-1"
    local codes = {}
    for i = 1, 2 do
      client:go(function() codes[i] = select(3, watch():wait()) end)
    end
    await(codes, { "position_lost", "position_lost" })
    client:close()
    assert.same({ true, true }, { open[1]:is_done(), open[2]:is_done() })
  end)
end)
