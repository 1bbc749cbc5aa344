-- SPDX-License-Identifier: MIT
--
-- Tests that a member warns when more than 80% of one of its limits is in use.

local harness = require "spec.support.harness"

describe("replica: a limit that is near", function ()
  local cluster, leader, client

  local function start(limits)
    cluster = harness.new { members = 3, limits = limits }
    leader = harness.leader(cluster, 3)
    client = harness.client(cluster, leader)
  end

  -- Returns the text of a member's trouble, or nil.
  local function trouble(name, id)
    local status = harness.client(cluster, id or leader, 9):ask("status", {})
    for _, one in ipairs(status.result.troubles) do
      if one.name == name then
        return one.text
      end
    end
  end

  -- Calls 'grow' until the trouble appears, and returns how often.
  local function count_until(name, grow)
    for count = 1, 20 do
      grow(count)
      cluster:settle()
      if trouble(name) then
        return count
      end
    end
  end

  it("is a trouble for the number of sessions", function ()
    start { sessions = 10 }
    assert.equal(9, count_until("sessions_almost_full", function ()
      client:open_session()
    end))
  end)

  it("is a trouble for the results of sessions", function ()
    start { session_bytes = 700 }
    local session = client:open_session()
    assert.equal(9, count_until("sessions_almost_full", function (sequence)
      client:propose("x", session, sequence, 1)
    end))
    assert.matches("session_bytes, .* loses its results",
      trouble "sessions_almost_full")
  end)

  it("is a trouble for pending commands, at the leader only", function ()
    start { unapplied_bytes = 10000 }
    for id = 1, 3 do
      cluster:hold_machine(id, true)
    end
    assert.equal(8, count_until("unapplied_almost_full", function ()
      client:propose(("x"):rep(1000))
    end))
    assert.is_nil(trouble("unapplied_almost_full", leader % 3 + 1))
  end)

  it("is a trouble for pending queries", function ()
    start { reads = 10 }
    harness.cut_off(cluster, leader, true)
    assert.equal(9, count_until("reads_almost_full", function ()
      client:send("query", { "x", "linear" })
    end))
  end)

  it("is a trouble for waiting queries", function ()
    start { waits = 10 }
    assert.equal(9, count_until("waits_almost_full", function ()
      client:send("query", { "x", "stale", { index = 99, wait_us = 30e6 } })
    end))
  end)
end)
