-- SPDX-License-Identifier: MIT
--
-- What a new leader sends to a member that was down during its election, such
-- as the previous leader.

local round_table = require "spec.paper.round_table"

local MS = 1000

-- Returns a cluster in which member 2 has replaced leader 1, which is down and
-- lacks only the new no-op. Member 2 has taken a snapshot at 'compacted'.
local function after_failover(compacted)
  local t = round_table.new { members = 3, limits = { retained_entries = 0 } }
  t:elect(1)
  t:propose(1, 20)
  t:run(100 * MS)
  t:crash(1)
  t:timeout(3)
  t:drop()
  t:elect(2)
  t:run(100 * MS)
  if compacted then
    t:snapshot(2, compacted)
  end
  t:drop()
  return t
end

-- Restarts member 1. Returns how many entries and snapshots it is sent until
-- it has caught up.
local function return_of_1(t)
  local before, entries = #t.talk, 0
  t:start(1)
  t:step(2, { kind = "link_up", member = 1 })
  local snapshots = #t:waiting("image")
  t:run(100 * MS)
  for i = before + 1, #t.talk do
    local message = t.talk[i]
    if message.to == 1 and message.kind == "append" then
      entries = entries + message.entry_count
    end
  end
  assert.equal(t:status(2).last, t:commit(1))
  return { entries = entries, snapshots = snapshots }
end

describe("a member that returns after an election", function()
  -- The no-op goes out with the probe, and again when replication begins.
  it("gets only the entries that it lacks", function()
    assert.same({ entries = 2, snapshots = 0 }, return_of_1(after_failover()))
  end)

  it("gets no snapshot if the leader still has those entries", function()
    assert.same({ entries = 2, snapshots = 0 }, return_of_1(after_failover(15)))
  end)

  it("gets a snapshot if the leader has compacted them", function()
    assert.same({ entries = 0, snapshots = 1 }, return_of_1(after_failover(23)))
  end)
end)
