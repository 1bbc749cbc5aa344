-- SPDX-License-Identifier: MIT
--
-- Tests the list of troubles in a member's status: each appears when the member
-- cannot do a part of its job, and goes when it can again.

local harness = require "spec.support.harness"
local metrics = require "raft.internal.member.node.metrics"
local probe = require "raft.probe"

local SECOND = 1e6

-- Like harness.new, but the machine has sources, as that of a user does.
local function new(options)
  local cluster = probe.cluster(options)
  assert(cluster:init())
  for id = 1, options.members do
    cluster:set_source(id, "one")
    cluster:start(id)
  end
  cluster:run(2 * SECOND)
  return cluster
end

local function status_of(cluster, id)
  return harness.client(cluster, id, 9):ask("status", {}).result
end

-- Returns the names of a member's troubles, and the troubles by name.
local function troubles(cluster, id)
  local names, by_name = {}, {}
  for i, trouble in ipairs(status_of(cluster, id).troubles) do
    names[i], by_name[trouble.name] = trouble.name, trouble
  end
  return names, by_name
end

local function trouble(cluster, id, name)
  return select(2, troubles(cluster, id))[name]
end

-- Returns a cluster of three, its leader and its followers.
local function three(limits)
  local cluster = new { members = 3, limits = limits }
  local leader = harness.leader(cluster, 3)
  return cluster, leader, leader % 3 + 1, (leader + 1) % 3 + 1
end

describe("replica: troubles", function ()
  it("are absent from a cluster that works or rests", function ()
    local cluster, leader = three()
    for _ = 1, 20 do
      harness.fill(cluster, leader, 2)
      cluster:run(SECOND)
    end
    cluster:run(20 * SECOND)
    for id = 1, 3 do
      assert.same({}, (troubles(cluster, id)))
    end
  end)

  it("tell a member without a leader from its silent peer", function ()
    local cluster, leader, away = three()
    harness.cut_off(cluster, away, true)
    cluster:run(6 * SECOND)
    assert.same({ name = "no_leader", severity = "critical",
      code = "not_leader", text = "this member knows no leader" },
      trouble(cluster, away, "no_leader"))
    local silent = trouble(cluster, leader, "peer_silent")
    assert.same({ away, "warning" }, { silent.peer, silent.severity })
    assert.is_nil(silent.code)
    assert.matches(('\nraft_trouble{[^}]*member="%d",trouble="peer_silent",'
      .. 'severity="warning",peer="%d"} 1\n'):format(leader, away),
      metrics.text { status_of(cluster, leader) })
    harness.cut_off(cluster, away, false)
    cluster:run(SECOND)
    assert.same({ {}, {} },
      { (troubles(cluster, leader)), (troubles(cluster, away)) })
  end)

  it("include a leader whose followers answer but store nothing", function ()
    local cluster, leader, one, other = three()
    cluster:hold_disk(one, true)
    cluster:hold_disk(other, true)
    harness.client(cluster, leader):propose "waits"
    cluster:run(4 * SECOND)
    assert.is_nil(trouble(cluster, leader, "commit_stuck"))
    cluster:run(2 * SECOND)
    assert.equal("critical", trouble(cluster, leader, "commit_stuck").severity)
    assert.equal("overloaded", trouble(cluster, one, "sync_stalled").code)
    cluster:hold_disk(one, false)
    cluster:run(SECOND)
    assert.same({}, (troubles(cluster, leader)))
  end)

  it("include a new leader that commits nothing", function ()
    local cluster, old, one, other = three()
    local function leads(id)
      return cluster:status(id).role == "leader"
    end
    cluster:crash(old)
    cluster:hold_disk(one, true)
    cluster:hold_disk(other, true)
    for step = 1, 10000 do -- the disks store the votes, and no more
      if leads(one) or leads(other) then
        break
      end
      cluster:run(1000)
      cluster:finish_disk(step % 2 == 0 and one or other)
    end
    local leader = harness.leader(cluster, 3)
    cluster:hold_disk(leader, false)
    cluster:run(6 * SECOND)
    assert.equal("not_leader",
      trouble(cluster, leader, "leader_unconfirmed").code)
  end)

  it("include a peer that is far behind", function ()
    local cluster, leader, away = three()
    harness.cut_off(cluster, away, true)
    harness.fill(cluster, leader, 10001)
    assert.equal(away, trouble(cluster, leader, "peer_behind").peer)
  end)

  it("include a follower that hears its leader but falls behind", function ()
    local cluster, leader, full = three { segment_bytes = 8192,
      batch_bytes = 2048, entry_bytes = 1500 }
    cluster:set_capacity(full, 20000)
    harness.fill(cluster, leader, 40, ("x"):rep(900))
    cluster:run(6 * SECOND)
    assert.same({ "disk_full", "not_following" }, (troubles(cluster, full)))
    assert.equal(full, trouble(cluster, leader, "peer_disk_full").peer)
  end)

  it("include a machine that hangs in a query", function ()
    local cluster = new { members = 1 }
    cluster:run(20 * SECOND)
    cluster:hold_machine(1, true)
    harness.client(cluster, 1):query "anything"
    cluster:hang_up(1, 1) -- as a client does after its timeout
    cluster:run(9 * SECOND)
    assert.same({}, (troubles(cluster, 1)))
    cluster:run(2 * SECOND)
    assert.equal("overloaded", trouble(cluster, 1, "query_stalled").code)
    cluster:hold_machine(1, false)
    cluster:settle()
    assert.same({}, (troubles(cluster, 1)))
  end)

  it("show the share of recent commands that failed", function ()
    local cluster = new { members = 1 }
    harness.fill(cluster, 1, 2, "fail")
    assert.same({}, (troubles(cluster, 1)))
    harness.fill(cluster, 1, 1, "fail")
    assert.equal("critical", trouble(cluster, 1, "all_commands_fail").severity)
    harness.fill(cluster, 1, 7)
    assert.same({ "commands_fail" }, (troubles(cluster, 1)))
    cluster:run(29 * SECOND)
    assert.equal("3 of 10 recent commands failed, the latest with apply_failed",
      trouble(cluster, 1, "commands_fail").text)
    cluster:run(32 * SECOND)
    assert.same({}, (troubles(cluster, 1)))
    harness.fill(cluster, 1, 60)
    harness.fill(cluster, 1, 3, "fail")
    assert.same({}, (troubles(cluster, 1)), "less than 5%")
  end)

  it("include queries that fail", function ()
    local cluster = new { members = 1 }
    local client = harness.client(cluster, 1)
    for _ = 1, 3 do
      assert.same({}, (troubles(cluster, 1)))
      client:query "fail"
    end
    assert.same({ "queries_fail" }, (troubles(cluster, 1)))
    client:query "works"
    assert.equal("3 of 4 recent queries failed, the latest with apply_failed",
      trouble(cluster, 1, "queries_fail").text)
    cluster:run(61 * SECOND)
    assert.same({}, (troubles(cluster, 1)))
  end)

  it("blame a wrong clock on its member alone", function ()
    local cluster, leader, one, other = three()
    local function set_clocks(by_id)
      for id = 1, 3 do
        cluster:set_wall_ahead(id, (by_id[id] or 0) * SECOND)
      end
      cluster:run(30 * SECOND)
    end
    for id = 1, 3 do
      cluster:round_trip(id, id % 3 + 1, 1000)
    end
    set_clocks { [one] = 3600 }
    assert.matches("^the clock is 3[56]%d%d s ahead of",
      trouble(cluster, one, "clock_wrong").text)
    assert.same({ {}, {} },
      { (troubles(cluster, leader)), (troubles(cluster, other)) })
    set_clocks {}
    assert.same({}, (troubles(cluster, one)))
    set_clocks { [leader] = 3600, [other] = 3600 }
    assert.matches("^the clock is 3[56]%d%d s behind",
      trouble(cluster, one, "clock_wrong").text)
    assert.same({}, (troubles(cluster, leader)))
    harness.fill(cluster, leader, 1)
    set_clocks {}
    assert.matches("^the time of the log is %d+ s ahead of",
      trouble(cluster, leader, "clock_wrong").text)
  end)

  -- An older copy of a directory stops when it hears of its position, so the
  -- spec has to reject entries in the name of a member.
  it("include a peer that has lost acknowledged entries", function ()
    local cluster, leader, old = three()
    local status = cluster:status(leader)
    local rejection = probe.message_encode({ kind = "message", now = 0,
      wall = 0, random = 0, message = { kind = "append_result", from = old,
        to = leader, term = status.term, rejected = true,
        rejected_index = status.last, hint_index = 1, hint_term = 1 } }, 0, {})
    local function reject_for(seconds)
      for _ = 1, seconds * 10 do
        cluster:post(old, leader, rejection)
        cluster:run(SECOND / 10)
      end
    end
    cluster:cut(leader, old, true, true)
    reject_for(4)
    assert.same({}, (troubles(cluster, leader)))
    reject_for(4)
    assert.equal(old, trouble(cluster, leader, "peer_rejects").peer)
  end)

  it("keep a failed snapshot until one succeeds", function ()
    local cluster = new { members = 1 }
    harness.fill(cluster, 1, 3)
    cluster:fail_pull(1, 1)
    local refusal = harness.client(cluster, 1):order("snapshot", {})
    assert.matches("remove the cause with a command", refusal.message)
    cluster:run(100 * SECOND)
    assert.equal("snapshot failed: " .. refusal.message,
      trouble(cluster, 1, "snapshot_failed").text)
    assert.is_true(cluster:snapshot(1))
    assert.same({}, (troubles(cluster, 1)))
    assert.equal(1, status_of(cluster, 1).snapshots_failed)
  end)

  it("include a stalled snapshot, which may still complete", function ()
    local cluster = new { members = 1 }
    harness.fill(cluster, 1, 3)
    cluster:hold_machine(1, true)
    assert(cluster:snapshot(1))
    cluster:run(9 * SECOND)
    assert.same({}, (troubles(cluster, 1)))
    cluster:run(3 * SECOND)
    assert.same({ name = "snapshot_stalled", severity = "warning",
      text = "the machine has produced no part of its snapshot for 12 s" },
      trouble(cluster, 1, "snapshot_stalled"))
    cluster:hold_machine(1, false)
    cluster:run(20 * SECOND)
    assert.same({}, (troubles(cluster, 1)))
    assert.equal(1, status_of(cluster, 1).snapshots_taken)
  end)

  it("exclude a snapshot that waits for its rate limit", function ()
    local cluster = new { members = 1,
      limits = { snapshot_rate = 1024, apply_stall_us = 100000 } }
    harness.fill(cluster, 1, 3, ("x"):rep(100000))
    assert(cluster:snapshot(1))
    cluster:run(20 * SECOND)
    assert.equal(0, status_of(cluster, 1).snapshots_taken)
    assert.same({}, (troubles(cluster, 1)))
  end)

  it("include a cluster that cannot be upgraded yet", function ()
    local cluster = harness.new { members = 1 }
    assert.equal(0, status_of(cluster, 1).machine_version)
    assert.same({}, (troubles(cluster, 1)))
    cluster:run(5 * SECOND)
    assert.matches("no sources", trouble(cluster, 1, "no_version").text)
  end)
end)
