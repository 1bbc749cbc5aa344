-- SPDX-License-Identifier: MIT
--
-- Many queries of one client delay neither other clients nor commands.

local harness = require "spec.support.harness"

describe("replica: a flood of queries", function ()
  local cluster

  before_each(function ()
    cluster = harness.new {}
    cluster:hold_machine(1, true)
  end)

  -- Sends 'count' queries on a connection. Their ids begin after 'base'.
  local function flood(connection, count, base)
    local client = harness.client(cluster, 1, connection)
    client.request = base or 0
    for _ = 1, count do
      client:send("query", { "q", "linear" })
    end
    cluster:settle()
  end

  -- Lets the machine perform 'count' requests, and returns the answers' ids.
  local function answered(count)
    local ids = {}
    for _ = 1, count do
      cluster:step_machine(1)
      cluster:settle()
    end
    for i, answer in ipairs(harness.answers(cluster)) do
      ids[i] = answer.id
    end
    return ids
  end

  -- Returns how many queries are answered before a command that comes now.
  local function delay_of_command()
    local writer = harness.client(cluster, 1, 2)
    writer.request = 9000
    writer:propose "command"
    cluster:settle()
    for count = 0, 100 do
      if answered(1)[1] == 9001 then
        return count
      end
    end
  end

  it("takes turns with other connections, each in its own order", function ()
    flood(1, 200)
    flood(2, 2, 1000)
    flood(3, 1, 2000)
    answered(32) -- the machine had these already
    assert.same({ 33, 1001, 2001, 34, 1002, 35, 36 }, answered(7))
  end)

  it("takes turns with a connection in the same lane", function ()
    flood(1, 200)
    for _ = 1, 255 do
      harness.client(cluster, 1, 2):ask("status", {})
      cluster:hang_up(1, 2)
    end
    flood(2, 2, 1000)
    answered(32)
    assert.same({ 33, 1001, 34, 1002, 35 }, answered(5))
  end)

  it("is dropped when its client leaves", function ()
    flood(1, 200)
    cluster:hang_up(1, 1)
    flood(2, 3, 1000)
    assert.same({ 1001, 1002, 1003 }, answered(35))
  end)

  it("delays a command by one query while they are slow", function ()
    cluster:set_query_us(1, 30000)
    flood(1, 500)
    answered(32)
    assert.equal(1, delay_of_command())
    cluster:set_query_us(1, 10)
    answered(100)
    assert.equal(32, delay_of_command())
  end)
end)
