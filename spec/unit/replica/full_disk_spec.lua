-- SPDX-License-Identifier: MIT
--
-- One member has a full disk and another is down. These specs test which
-- operations still work, and the errors of those that do not.

local harness = require "spec.support.harness"

local LIMITS = { segment_bytes = 8192, batch_bytes = 2048,
  entry_bytes = 1500 }
local BIG = ("x"):rep(900)

-- Creates three members, one of which cannot write its pending entries.
-- @return the cluster, the leader, the follower with the full disk, and the
--   follower that has all entries
local function stuck()
  local made = harness.new { members = 3, traces = true, limits = LIMITS }
  local leader = harness.leader(made, 3)
  local full, third = leader % 3 + 1, (leader + 1) % 3 + 1
  local client = harness.client(made, leader)
  for _ = 1, 4 do
    client:apply(BIG)
  end
  made:run(1e5)
  made:hold_disk(full, true)
  made:set_capacity(full, 20000)
  for _ = 1, 24 do
    client:propose(BIG)
    made:settle()
  end
  made:hold_disk(full, false)
  made:settle()
  assert.is_true(made:status(full).last > made:status(full).stable)
  assert.equal(made:status(leader).last, made:status(third).stable)
  return made, leader, full, third
end

describe("replica: on a full disk", function ()
  it("a vote overtakes entries that do not fit", function ()
    local made, leader, full, third = stuck()
    local term, stable = made:status(full).term, made:status(full).stable
    made:crash(leader)
    made:run(3e6)
    assert.equal("leader", made:status(third).role)
    assert.is_true(made:status(third).term > term)
    assert.same({ made:status(third).term, third, stable },
      { made:status(full).term, made:status(full).vote,
        made:status(full).stable })
    made:crash(full) -- the vote must survive a crash
    made:start(full)
    made:run(1e4)
    assert.same({ made:status(third).term, third },
      { made:status(full).term, made:status(full).vote })
  end)

  it("a write is refused with the reason if another member is down",
    function ()
      local made, leader, full, third = stuck()
      made:crash(leader)
      made:run(3e6)
      local last = made:status(third).last
      local client = harness.client(made, third, 9)
      local answer = client:apply "small"
      assert.same({ "disk_full", ("no majority can write an entry: disk "
        .. "full on member %d; member %d does not respond"):format(full,
          leader) }, { answer.code, answer.message })
      assert.equal("disk_full",
        client:ask("open_session", {}).code)
      assert.equal(last, made:status(third).last)
      made:start(leader)
      made:run(3e6)
      assert.is_number(harness.client(made, harness.leader(made, 3), 10)
        :apply("small").result)
    end)

  it("a full leader does not blame the majority", function ()
    local made = harness.new { members = 3, limits = LIMITS }
    local leader = harness.leader(made, 3)
    local client = harness.client(made, leader)
    client:apply(BIG)
    made:set_capacity(leader, 1)
    for _ = 1, 24 do
      client:propose(BIG)
      made:settle()
    end
    local answer = harness.client(made, leader, 9):ask("open_session", {})
    assert.same({ "disk_full",
      "the leader cannot write an entry: disk full on member " .. leader },
      { answer.code, answer.message })
  end)

  it("normal operation resumes when there is space", function ()
    local made, leader, full, third = stuck()
    made:crash(leader)
    made:run(3e6)
    made:set_capacity(full, 0)
    made:run(3e6)
    assert.is_number(harness.client(made, third, 9):apply("small").result)
    made:run(1e6)
    assert.equal(made:status(third).commit, made:status(full).stable)
  end)
end)
