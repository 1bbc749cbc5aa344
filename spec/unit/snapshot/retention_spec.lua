-- SPDX-License-Identifier: MIT
--
-- Tests how much of its log a member retains behind a snapshot.

local harness = require "spec.support.harness"

local SECOND, SEGMENT = 1e6, 8192
local WORD = ("x"):rep(1000)

local function new_cluster(members, limits)
  limits.segment_bytes, limits.batch_bytes = SEGMENT, 2048
  limits.snapshot_bytes = limits.snapshot_bytes or 2 ^ 30
  local cluster = harness.new { members = members, limits = limits }
  return cluster, harness.leader(cluster, members)
end

local function log_bytes(cluster, id)
  return harness.status(cluster, id).log_bytes
end

-- The test machine stores each command, but not one that it refuses.
local function write_without_state(cluster, id, count)
  local client = harness.client(cluster, id)
  for _ = 1, count do
    client:send("propose", { WORD, 12345, 1, 1 }) -- no such session
    cluster:run(1000)
  end
  return harness.answers(cluster)
end

describe("replica: the log behind a snapshot", function ()
  it("is limited in bytes, also after a restart", function ()
    local cluster = new_cluster(1, { retained_bytes = 4 * SEGMENT })
    for _ = 1, 2 do
      write_without_state(cluster, 1, 100)
      cluster:crash(1)
      cluster:start(1)
      cluster:run(2 * SECOND)
      assert(harness.client(cluster, 1):order("snapshot", {}).result)
      assert.equal(6 * SEGMENT, log_bytes(cluster, 1)) -- two are not covered
    end
  end)

  it("may be as large as the snapshot", function ()
    local cluster = new_cluster(1, { retained_bytes = 0 })
    harness.fill(cluster, 1, 50, WORD)
    write_without_state(cluster, 1, 100)
    assert(harness.client(cluster, 1):order("snapshot", {}).result)
    local size = harness.status(cluster, 1).snapshot_bytes
    assert.equal(size - size % SEGMENT + 2 * SEGMENT, log_bytes(cluster, 1))
  end)

  it("goes when the disk is nearly full", function ()
    local cluster = new_cluster(1, {})
    write_without_state(cluster, 1, 100)
    cluster:snapshot(1)
    local before = log_bytes(cluster, 1)
    cluster:report_space(1, 3 * SEGMENT)
    cluster:settle()
    assert.equal(before, log_bytes(cluster, 1))
    cluster:report_space(1, SEGMENT)
    cluster:settle()
    assert.equal(2 * SEGMENT, log_bytes(cluster, 1))
  end)

  it("stays even then, until a rebuild has read it", function ()
    local cluster = new_cluster(1, { cached_bytes = 1 })
    cluster:snapshot(1)
    harness.fill(cluster, 1, 50, WORD)
    cluster:snapshot(1)
    cluster:remove(1, harness.snapshots(cluster, 1)[2])
    cluster:hold_machine(1, true)
    harness.client(cluster, 1):query("runaway", "stale")
    cluster:step_machine(1)
    cluster:settle()
    cluster:report_space(1, 0)
    cluster:settle()
    cluster:hold_machine(1, false)
    cluster:settle()
    assert.same({ "up", "ok", "" }, { cluster:state(1) })
    assert.equal(50, #cluster:applied(1))
    assert.is_true(cluster:status(1).base > 0)
  end)

  it("stays even then, if the snapshot is damaged", function ()
    local cluster = new_cluster(1, {})
    local client = harness.client(cluster, 1)
    harness.fill(cluster, 1, 50, WORD)
    local index = client:ask("backup", {}).result.index
    assert(cluster:flip(1, harness.snapshots(cluster, 1)[1], 600))
    cluster:set_capacity(1, 1) -- no new snapshot replaces it
    client:ask("backup_read", { index, 0 }) -- this finds the damage
    cluster:report_space(1, 0)
    cluster:run(SECOND)
    cluster:kill(1)
    cluster:set_capacity(1, 2 ^ 40)
    cluster:start(1)
    cluster:run(2 * SECOND)
    assert.same({ "up", "ok", "" }, { cluster:state(1) })
    assert.equal(50, #cluster:applied(1))
  end)

  it("makes room for a backup", function ()
    local cluster = new_cluster(1, {})
    write_without_state(cluster, 1, 100)
    cluster:snapshot(1)
    write_without_state(cluster, 1, 1)
    cluster:set_capacity(1, log_bytes(cluster, 1))
    local answer = harness.client(cluster, 1):ask("backup", {})
    assert.equal(cluster:status(1).applied, answer.result.index)
  end)

  it("is followed by the older snapshot, if the next has no room", function ()
    local cluster = new_cluster(1, { retained_entries = 1 })
    harness.fill(cluster, 1, 100, WORD)
    for _ = 1, 2 do
      write_without_state(cluster, 1, 30)
      assert(harness.client(cluster, 1):order("snapshot", {}).result)
    end
    local size = harness.status(cluster, 1).snapshot_bytes
    write_without_state(cluster, 1, 1)
    cluster:set_capacity(1, log_bytes(cluster, 1) + 2 * size + SEGMENT)
    assert(harness.client(cluster, 1):order("snapshot", {}).result)
    assert.equal(2, #harness.snapshots(cluster, 1))
  end)

  it("never fills a disk for good, however small", function ()
    local cluster = new_cluster(1, {})
    cluster:set_capacity(1, 10 * SEGMENT + 4096)
    for _ = 1, 10 do
      write_without_state(cluster, 1, 100)
      cluster:run(2 * SECOND)
      assert.is_false(harness.status(cluster, 1).disk_full)
    end
    assert.is_true(cluster:status(1).applied > 300)
  end)
end)

describe("replica: a member that receives a snapshot under load", function ()
  local cluster, leader, away

  -- The leader takes several snapshots while it sends one.
  local function load(seconds)
    for _ = 1, seconds * 10 do
      write_without_state(cluster, leader, 2)
      cluster:run(SECOND / 10)
      cluster:snapshot(leader)
    end
  end

  local function retained()
    local status = cluster:status(leader)
    return status.snapshot - status.base
  end

  before_each(function ()
    cluster, leader = new_cluster(3,
      { retained_entries = 2, snapshot_rate = 5e5 })
    away = leader % 3 + 1
    harness.cut_off(cluster, away, true)
    harness.fill(cluster, leader, 200, WORD)
    cluster:snapshot(leader)
    cluster:run(2 * SECOND)
    cluster:hold_machine(away, true) -- it cannot finish the installation
    harness.cut_off(cluster, away, false)
    load(3)
    assert.is_true(retained() > 20, retained())
  end)

  it("needs only that one, and the log then shrinks", function ()
    cluster:hold_machine(away, false)
    cluster:run(2 * SECOND)
    assert.equal(cluster:status(leader).applied, cluster:status(away).applied)
    assert.equal(1, harness.status(cluster, away).snapshots_installed)
    assert.equal(2, retained())
  end)

  it("holds no entries once it is dead", function ()
    cluster:crash(away)
    cluster:run(7 * SECOND)
    assert.equal(2, retained())
  end)

  it("holds no entries once it has stopped gaining", function ()
    cluster:set_capacity(away, 1)
    cluster:hold_machine(away, false)
    cluster:run(10 * SECOND)
    assert.is_true(retained() > 20, retained())
    cluster:run(25 * SECOND)
    assert.equal(2, retained())
  end)

  it("holds no entries on a disk that is nearly full", function ()
    cluster:run(SECOND)
    cluster:report_space(leader, 0)
    cluster:settle()
    assert.equal(2, retained())
  end)
end)
