-- SPDX-License-Identifier: MIT
--
-- Tests how much of its log a member retains behind a snapshot.

local harness = require "spec.support.harness"

local SECOND, SEGMENT = 1e6, 8192
local WORD = ("x"):rep(1000)

local function cluster(members, limits)
  limits.segment_bytes, limits.batch_bytes = SEGMENT, 2048
  limits.snapshot_bytes = limits.snapshot_bytes or 2 ^ 30
  local made = harness.new { members = members, limits = limits }
  return made, harness.leader(made, members)
end

local function log_bytes(made, id)
  return harness.status(made, id).log_bytes
end

-- The test machine stores each command, but not one that it refuses.
local function write_without_state(made, id, count)
  local client = harness.client(made, id)
  for _ = 1, count do
    client:send("propose", { WORD, 12345, 1, 1 }) -- no such session
    made:run(1000)
  end
  return harness.answers(made)
end

describe("replica: the log behind a snapshot", function ()
  it("is limited in bytes, also after a restart", function ()
    local made = cluster(1, { retained_bytes = 4 * SEGMENT })
    for _ = 1, 2 do
      write_without_state(made, 1, 100)
      made:crash(1)
      made:start(1)
      made:run(2 * SECOND)
      assert(harness.client(made, 1):order("snapshot", {}).result)
      assert.equal(6 * SEGMENT, log_bytes(made, 1)) -- two are not covered
    end
  end)

  it("may be as large as the snapshot", function ()
    local made = cluster(1, { retained_bytes = 0 })
    harness.fill(made, 1, 50, WORD)
    write_without_state(made, 1, 100)
    assert(harness.client(made, 1):order("snapshot", {}).result)
    local size = harness.status(made, 1).snapshot_bytes
    assert.equal(size - size % SEGMENT + 2 * SEGMENT, log_bytes(made, 1))
  end)

  it("goes when the disk is nearly full", function ()
    local made = cluster(1, {})
    write_without_state(made, 1, 100)
    made:snapshot(1)
    local before = log_bytes(made, 1)
    made:report_space(1, 3 * SEGMENT)
    made:settle()
    assert.equal(before, log_bytes(made, 1))
    made:report_space(1, SEGMENT)
    made:settle()
    assert.equal(2 * SEGMENT, log_bytes(made, 1))
  end)

  it("stays even then, until a rebuild has read it", function ()
    local made = cluster(1, { cached_bytes = 1 })
    made:snapshot(1)
    harness.fill(made, 1, 50, WORD)
    made:snapshot(1)
    made:remove(1, harness.snapshots(made, 1)[2])
    made:hold_machine(1, true)
    harness.client(made, 1):query("runaway", "stale")
    made:step_machine(1)
    made:settle()
    made:report_space(1, 0)
    made:settle()
    made:hold_machine(1, false)
    made:settle()
    assert.same({ "up", "ok", "" }, { made:state(1) })
    assert.equal(50, #made:applied(1))
    assert.is_true(made:status(1).base > 0)
  end)

  it("stays even then, if the snapshot is damaged", function ()
    local made = cluster(1, {})
    local client = harness.client(made, 1)
    harness.fill(made, 1, 50, WORD)
    local index = client:ask("backup", {}).result.index
    assert(made:flip(1, harness.snapshots(made, 1)[1], 600))
    made:set_capacity(1, 1) -- no new snapshot replaces it
    client:ask("backup_read", { index, 0 }) -- this finds the damage
    made:report_space(1, 0)
    made:run(SECOND)
    made:kill(1)
    made:set_capacity(1, 2 ^ 40)
    made:start(1)
    made:run(2 * SECOND)
    assert.same({ "up", "ok", "" }, { made:state(1) })
    assert.equal(50, #made:applied(1))
  end)

  it("makes room for a backup", function ()
    local made = cluster(1, {})
    write_without_state(made, 1, 100)
    made:snapshot(1)
    write_without_state(made, 1, 1)
    made:set_capacity(1, log_bytes(made, 1))
    local answer = harness.client(made, 1):ask("backup", {})
    assert.equal(made:status(1).applied, answer.result.index)
  end)

  it("is followed by the older snapshot, if the next has no room", function ()
    local made = cluster(1, { retained_entries = 1 })
    harness.fill(made, 1, 100, WORD)
    for _ = 1, 2 do
      write_without_state(made, 1, 30)
      assert(harness.client(made, 1):order("snapshot", {}).result)
    end
    local size = harness.status(made, 1).snapshot_bytes
    write_without_state(made, 1, 1)
    made:set_capacity(1, log_bytes(made, 1) + 2 * size + SEGMENT)
    assert(harness.client(made, 1):order("snapshot", {}).result)
    assert.equal(2, #harness.snapshots(made, 1))
  end)

  it("never fills a disk for good, however small", function ()
    local made = cluster(1, {})
    made:set_capacity(1, 10 * SEGMENT + 4096)
    for _ = 1, 10 do
      write_without_state(made, 1, 100)
      made:run(2 * SECOND)
      assert.is_false(harness.status(made, 1).disk_full)
    end
    assert.is_true(made:status(1).applied > 300)
  end)
end)

describe("replica: a member that receives a snapshot under load", function ()
  local made, leader, away

  -- The leader takes several snapshots while it sends one.
  local function load(seconds)
    for _ = 1, seconds * 10 do
      write_without_state(made, leader, 2)
      made:run(SECOND / 10)
      made:snapshot(leader)
    end
  end

  local function retained()
    local status = made:status(leader)
    return status.snapshot - status.base
  end

  before_each(function ()
    made, leader = cluster(3, { retained_entries = 2, snapshot_rate = 5e5 })
    away = leader % 3 + 1
    harness.cut_off(made, away, true)
    harness.fill(made, leader, 200, WORD)
    made:snapshot(leader)
    made:run(2 * SECOND)
    made:hold_machine(away, true) -- it cannot finish the installation
    harness.cut_off(made, away, false)
    load(3)
    assert.is_true(retained() > 20, retained())
  end)

  it("needs only that one, and the log then shrinks", function ()
    made:hold_machine(away, false)
    made:run(2 * SECOND)
    assert.equal(made:status(leader).applied, made:status(away).applied)
    assert.equal(1, harness.status(made, away).snapshots_installed)
    assert.equal(2, retained())
  end)

  it("holds no entries once it is dead", function ()
    made:crash(away)
    made:run(7 * SECOND)
    assert.equal(2, retained())
  end)

  it("holds no entries once it has stopped gaining", function ()
    made:set_capacity(away, 1)
    made:hold_machine(away, false)
    made:run(10 * SECOND)
    assert.is_true(retained() > 20, retained())
    made:run(25 * SECOND)
    assert.equal(2, retained())
  end)

  it("holds no entries on a disk that is nearly full", function ()
    made:run(SECOND)
    made:report_space(leader, 0)
    made:settle()
    assert.equal(2, retained())
  end)
end)
