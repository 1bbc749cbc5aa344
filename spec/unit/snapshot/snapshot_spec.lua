-- SPDX-License-Identifier: MIT
--
-- Snapshots of one member: when they are taken, what is in them, and what a
-- member does with them when it starts (Paper 7).

local harness = require "spec.support.harness"

-- With these limits, a few commands trigger a snapshot and fill a segment.
local SMALL = { snapshot_bytes = 1000, retained_entries = 2,
  segment_bytes = 4096, batch_bytes = 1024 }

local function new(limits)
  return harness.new { limits = limits or SMALL, hash_interval = 4,
    traces = true }
end

local fill, snapshots = harness.fill, harness.snapshots

local function restart(cluster)
  cluster:crash(1)
  cluster:start(1)
  cluster:run(2e6)
end

describe("replica: a snapshot", function ()
  it("is taken after snapshot_bytes, and the log is compacted",
    function ()
      local cluster = new()
      fill(cluster, 1, 8)
      assert.equal(0, cluster:status(1).snapshots_taken)
      fill(cluster, 1, 60)
      local status = cluster:status(1)
      assert.is_true(status.snapshots_taken >= 3, status.snapshots_taken)
      assert.is_true(status.base > 20, status.base)
      assert.equal(status.snapshot - 2, status.base)
    end)

  it("is taken when asked for, once for a state", function ()
    local cluster = new { snapshot_bytes = 2 ^ 30, retained_entries = 2 }
    fill(cluster, 1, 9)
    assert.is_true(cluster:snapshot(1))
    local status = cluster:status(1)
    assert.equal(status.applied, status.snapshot)
    assert.equal(1, status.snapshots_taken)
    assert.equal("exists", select(3, cluster:snapshot(1)))
    assert.is_true(cluster:snapshot(1, true))
    assert.equal(1, cluster:status(1).snapshots_taken)
  end)

  it("is compared again if the others lack the newest hash", function ()
    local cluster = harness.new { members = 3, limits = SMALL }
    local leader = harness.leader(cluster, 3)
    local odd = leader % 3 + 1
    local function set_hashes(own, others)
      for id = 1, 3 do
        cluster:set_image_hash(id, id == odd and own or others)
      end
    end
    local function differing_after(time)
      cluster:run(time)
      return harness.client(cluster, leader):ask("status", {}).result
        .state_differs_from
    end
    set_hashes(2, 1)
    fill(cluster, leader, 20)
    assert.same({ odd }, differing_after(2e6))
    set_hashes(1, 0) -- 0: the other members report no state hash
    cluster:crash(odd)
    cluster:start(odd)
    assert.same({ odd }, differing_after(3e6))
    set_hashes(1, 1)
    assert.is_nil(differing_after(10e6))
  end)

  it("is normalised at once for a new difference, later rarely", function ()
    -- Two members always report the state hash 10. The third, a follower,
    -- reports the hash 'earlier' during the first 'count' commands, and 20
    -- afterwards. For the test machine, the hashes 10 to 19 stand for
    -- equivalent states. Returns how many more snapshots the leader takes until
    -- that follower stops.
    local function snapshots_until_stop(earlier, count)
      local cluster = harness.new { members = 3, limits = SMALL }
      local leader = harness.leader(cluster, 3)
      local odd = leader % 3 + 1
      for id = 1, 3 do
        cluster:set_image_hash(id, id == odd and earlier or 10)
      end
      fill(cluster, leader, count)
      cluster:run(1e5)
      assert.equal("up", (cluster:state(odd)))
      cluster:set_image_hash(odd, 20)
      local before = cluster:status(leader).snapshots_taken
      for _ = 1, 1000 do
        fill(cluster, leader, 1)
        cluster:run(1e5)
        if cluster:state(odd) == "stopped" then
          return cluster:status(leader).snapshots_taken - before, cluster, odd
        end
      end
      error "the member has not stopped"
    end
    local count, cluster, odd = snapshots_until_stop(10, 20)
    assert.equal(2, count)
    for _ = 1, 4 do -- the member stops after each restart, even when idle
      cluster:crash(odd)
      cluster:start(odd)
      cluster:run(5e6)
      assert.equal("stopped", (cluster:state(odd)))
    end
    assert.is_true(
      snapshots_until_stop(11, 100) + snapshots_until_stop(11, 120) > 2)
  end)

  it("leaves two complete files and no partial file", function ()
    local cluster = new()
    fill(cluster, 1, 90)
    assert.is_true(cluster:status(1).snapshots_taken > 3)
    local found = snapshots(cluster, 1)
    assert.equal(2, #found)
    assert.equal(cluster:status(1).snapshot, tonumber(found[2]:match "%d+$"))
  end)

  it("waits while the machine applies a command", function ()
    local cluster = new { snapshot_bytes = 2 ^ 30 }
    fill(cluster, 1, 3)
    cluster:hold_machine(1, true)
    harness.client(cluster, 1):propose "held"
    cluster:settle()
    cluster:snapshot(1)
    local applied = cluster:status(1).applied
    assert.equal(0, cluster:status(1).snapshot)
    cluster:hold_machine(1, false)
    cluster:settle()
    assert.equal(applied + 1, cluster:status(1).snapshot)
  end)

  it("is refused and never scheduled if the machine lacks support",
    function ()
      local cluster = new()
      cluster:bare_machine(1, true)
      fill(cluster, 1, 40)
      assert.equal(0, cluster:status(1).snapshots_taken)
      assert.same({}, snapshots(cluster, 1))
      local _, _, code = cluster:snapshot(1)
      assert.equal("no_method", code)
      assert.equal("up", (cluster:state(1)))
      assert.equal(1, select(2, cluster:traces():gsub("snapshot_failed", "")))
    end)

  it("that the machine aborts leaves no file, and the next succeeds",
    function ()
      local cluster = new { snapshot_bytes = 2 ^ 30 }
      fill(cluster, 1, 20)
      cluster:fail_pull(1, 3)
      cluster:snapshot(1)
      assert.equal("up", (cluster:state(1)))
      assert.same({}, snapshots(cluster, 1))
      assert.equal(0, cluster:status(1).snapshot)
      cluster:snapshot(1)
      assert.equal(cluster:status(1).applied, cluster:status(1).snapshot)
    end)

  it("that the disk refuses is given up, and commands go on", function ()
    local cluster = new { snapshot_bytes = 2 ^ 30 }
    fill(cluster, 1, 20)
    cluster:fail_disk(1, "write", 1)
    cluster:snapshot(1)
    assert.same({}, snapshots(cluster, 1))
    local client = harness.client(cluster, 1)
    assert.equal(21, client:apply("more").result)
    cluster:snapshot(1)
    assert.equal(1, #snapshots(cluster, 1))
  end)
end)

describe("replica: a member that starts from a snapshot", function ()
  it("has the state, and applies what follows", function ()
    local cluster = new()
    fill(cluster, 1, 50)
    local before, hash = harness.applied(cluster, 1),
      cluster:status(1).result_hash
    restart(cluster)
    local status = cluster:status(1)
    assert.is_true(status.base > 0)
    assert.same(before, harness.applied(cluster, 1))
    assert.equal(hash, status.result_hash)
    assert.equal(51, harness.client(cluster, 1):apply("more").result)
  end)

  it("§6.3 restores its sessions", function ()
    local cluster = new { snapshot_bytes = 2 ^ 30 }
    local client = harness.client(cluster, 1)
    local session, other = client:open_session(), client:open_session()
    assert.equal(1, client:apply("once", session, 1, 1).result)
    client:apply("fails", session, 2, 1)
    assert.equal(4000, #client:apply("big!", session, 3, 1).result)
    client:apply("gone", other, 1, 1)
    client:apply("there", other, 2, 2)
    cluster:snapshot(1)
    local bytes = cluster:status(1).session_bytes
    restart(cluster)
    assert.equal(cluster:status(1).snapshot, cluster:status(1).base)
    assert.equal(bytes, cluster:status(1).session_bytes)
    assert.equal(1, client:apply("once", session, 1, 1).result)
    assert.equal("apply_failed", client:apply("fails", session, 2, 1).code)
    assert.equal(4000, #client:apply("big!", session, 3, 1).result)
    assert.equal("result_lost", client:apply("gone", other, 1, 1).code)
    assert.equal(5, #harness.applied(cluster, 1))
    assert.equal(6, client:apply("new", session, 4, 1).result)
  end)

  it("expires sessions in the same order as without a restart", function ()
    local cluster = new { snapshot_bytes = 2 ^ 30, sessions = 2 }
    local client = harness.client(cluster, 1)
    local first, second = client:open_session(), client:open_session()
    client:apply("x", first, 1, 1)
    cluster:snapshot(1)
    restart(cluster)
    client:open_session()
    assert.equal("session_expired", client:apply("y", second, 1, 1).code)
    assert.equal(2, client:apply("y", first, 2, 1).result)
  end)

  it("§6.3 expires sessions by the times that it knew before", function ()
    local cluster = new { snapshot_bytes = 2 ^ 30, session_expire_us = 60e6 }
    local client = harness.client(cluster, 1)
    local first, second = client:open_session(), client:open_session()
    cluster:run(40e6)
    client:apply("x", second, 1, 1)
    cluster:snapshot(1)
    restart(cluster)
    assert.equal(2, cluster:status(1).sessions)
    cluster:run(40e6)
    assert.equal(2, client:apply("y", second, 2, 1).result)
    assert.equal("session_expired", client:apply("y", first, 1, 1).code)
  end)

  it("does not restore it over a machine's newer stored state", function ()
    local cluster = new { snapshot_bytes = 2 ^ 30 }
    cluster:keep_machine(1, true)
    fill(cluster, 1, 5)
    cluster:snapshot(1)
    fill(cluster, 1, 5, "later")
    restart(cluster)
    assert.equal(10, #harness.applied(cluster, 1))
    assert.equal(11, harness.client(cluster, 1):apply("more").result)
  end)

  it("takes the older one when the newest is damaged, and says so",
    function ()
      local cluster = new { snapshot_bytes = 2 ^ 30, retained_entries = 100 }
      for _, offset in ipairs { 40, 520, 900 } do
        fill(cluster, 1, 20)
        cluster:snapshot(1)
        fill(cluster, 1, 20)
        cluster:snapshot(1)
        local before = harness.applied(cluster, 1)
        local found = snapshots(cluster, 1)
        assert(cluster:flip(1, found[2], offset))
        cluster:traces()
        restart(cluster)
        assert.equal(tonumber(found[1]:match "%d+$"),
          cluster:status(1).snapshot)
        assert.same(before, harness.applied(cluster, 1))
        assert.truthy(cluster:traces():find(found[2]:gsub("-", "%%-")
          .. ": the %l+ at offset %d+ is damaged"))
      end
    end)

  it("does not start if the log begins after the older snapshot", function ()
    local cluster = new()
    fill(cluster, 1, 60)
    local found, last = snapshots(cluster, 1), cluster:status(1).last
    assert(cluster:flip(1, found[2], 520))
    cluster:crash(1)
    cluster:start(1)
    local state, code, text = cluster:state(1)
    assert.same({ "refused", "corrupt" }, { state, code })
    local shape = "^%s: the block at offset 512 is damaged: the state is "
      .. "lost: remove this member, add a new one %%(what is whole: term, "
      .. "vote, entries (%%d+) to %d%%)$"
    local first = text:match(shape:format(found[2]:gsub("%-", "%%-"), last))
    assert.is_string(first, text)
    assert.is_true(tonumber(first) > tonumber(found[1]:match "%d+$"))
    assert(cluster:flip(1, found[2], 520))
    assert(cluster:flip(1, found[2], 50))
    cluster:start(1)
    state, code, text = cluster:state(1)
    assert.same({ "refused", "corrupt" }, { state, code })
    assert.matches(found[2] .. ": the head at offset 0 is damaged: the state "
      .. "is lost: remove this member", text, 1, true)
    -- The log is untouched, so the member has all data once the snapshot is
    -- repaired.
    assert(cluster:flip(1, found[2], 50))
    cluster:start(1)
    cluster:run(2e6)
    assert.equal(60, #harness.applied(cluster, 1))
  end)

  it("applies a whole log when its only snapshot is damaged", function ()
    local cluster = new { snapshot_bytes = 2 ^ 30 }
    fill(cluster, 1, 20)
    cluster:snapshot(1)
    assert(cluster:flip(1, snapshots(cluster, 1)[1], 900))
    local before = harness.applied(cluster, 1)
    restart(cluster)
    assert.equal(0, cluster:status(1).snapshot)
    assert.same(before, harness.applied(cluster, 1))
  end)

  it("refuses a snapshot from another directory", function ()
    local cluster = harness.new { members = 2, traces = true }
    fill(cluster, harness.leader(cluster, 2), 9)
    cluster:run(2e6)
    cluster:snapshot(2)
    assert(cluster:bring(1, 2, snapshots(cluster, 2)[1]))
    cluster:traces()
    restart(cluster)
    assert.equal("up", (cluster:state(1)))
    assert.equal(0, cluster:status(1).snapshot)
    assert.truthy(cluster:traces():find("one of member 2", 1, true))
  end)
end)
