-- SPDX-License-Identifier: MIT
--
-- Tests the places that waiting queries take on a connection.

local core = require "raft.core"
local harness = require "spec.support.harness"

local WAITS = { "q", "stale", { index = 1000, wait_us = 30e6 } }

describe("replica: queries that wait", function()
  local cluster, client

  before_each(function()
    cluster = harness.new { limits = { connection_requests = 2, waits = 3 } }
    client = harness.client(cluster, 1)
  end)

  -- Returns the codes of the answers that follow the notification.
  local function cancel(ids)
    assert(cluster:send(1, 1, select(2, core.encode { 2, "cancel", ids })))
    cluster:settle()
    local codes = {}
    for i, answer in ipairs(harness.answers(cluster)) do
      codes[i] = answer.code
    end
    return codes
  end

  it("leave room for commands", function()
    for _ = 1, 3 do
      client:send("query", WAITS)
    end
    assert.same({}, cancel {})
    assert.equal("overloaded", client:ask("query", WAITS).code)
    assert.equal(1, client:apply("fits").result)
  end)

  it("free their places when they are cancelled", function()
    for _ = 1, 3 do
      local ids = { client:send("query", WAITS), (client:send("query", WAITS)) }
      assert.same({ "cancelled", "cancelled" }, cancel(ids))
      assert.same({}, cancel(ids))
    end
  end)

  it("are not cancelled by another connection, or by nonsense", function()
    local id = harness.client(cluster, 1, 2):send("query", WAITS)
    assert.same({}, cancel { id })
    id = client:send("query", WAITS)
    for _, ids in ipairs { { id + 1 }, { "1" }, { { id } }, { id + 2 ^ 32 } } do
      assert.same({}, cancel(ids))
    end
    assert.same({ "cancelled" }, cancel { id })
  end)
end)
