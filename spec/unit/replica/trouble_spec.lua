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
  local made = probe.cluster(options)
  assert(made:init())
  for id = 1, options.members do
    made:set_source(id, "one")
    made:start(id)
  end
  made:run(2 * SECOND)
  return made
end

local function status_of(made, id)
  return harness.client(made, id, 9):ask("status", {}).result
end

-- Returns the names of a member's troubles, and the troubles by name.
local function troubles(made, id)
  local names, by_name = {}, {}
  for i, trouble in ipairs(status_of(made, id).troubles) do
    names[i], by_name[trouble.name] = trouble.name, trouble
  end
  return names, by_name
end

local function trouble(made, id, name)
  return select(2, troubles(made, id))[name]
end

-- Returns a cluster of three, its leader and its followers.
local function three(limits)
  local made = new { members = 3, limits = limits }
  local leader = harness.leader(made, 3)
  return made, leader, leader % 3 + 1, (leader + 1) % 3 + 1
end

describe("replica: troubles", function ()
  it("are absent from a cluster that works or rests", function ()
    local made, leader = three()
    for _ = 1, 20 do
      harness.fill(made, leader, 2)
      made:run(SECOND)
    end
    made:run(20 * SECOND)
    for id = 1, 3 do
      assert.same({}, (troubles(made, id)))
    end
  end)

  it("tell a member without a leader from its silent peer", function ()
    local made, leader, away = three()
    harness.cut_off(made, away, true)
    made:run(6 * SECOND)
    assert.same({ name = "no_leader", severity = "critical",
      code = "not_leader", text = "this member knows no leader" },
      trouble(made, away, "no_leader"))
    local silent = trouble(made, leader, "peer_silent")
    assert.same({ away, "warning" }, { silent.peer, silent.severity })
    assert.is_nil(silent.code)
    assert.matches(('\nraft_trouble{[^}]*member="%d",trouble="peer_silent",'
      .. 'severity="warning",peer="%d"} 1\n'):format(leader, away),
      metrics.text { status_of(made, leader) })
    harness.cut_off(made, away, false)
    made:run(SECOND)
    assert.same({ {}, {} },
      { (troubles(made, leader)), (troubles(made, away)) })
  end)

  it("include a leader whose followers answer but store nothing", function ()
    local made, leader, one, other = three()
    made:hold_disk(one, true)
    made:hold_disk(other, true)
    harness.client(made, leader):propose "waits"
    made:run(4 * SECOND)
    assert.is_nil(trouble(made, leader, "commit_stuck"))
    made:run(2 * SECOND)
    assert.equal("critical", trouble(made, leader, "commit_stuck").severity)
    assert.equal("overloaded", trouble(made, one, "sync_stalled").code)
    made:hold_disk(one, false)
    made:run(SECOND)
    assert.same({}, (troubles(made, leader)))
  end)

  it("include a new leader that commits nothing", function ()
    local made, old, one, other = three()
    local function leads(id)
      return made:status(id).role == "leader"
    end
    made:crash(old)
    made:hold_disk(one, true)
    made:hold_disk(other, true)
    for step = 1, 10000 do -- the disks store the votes, and no more
      if leads(one) or leads(other) then
        break
      end
      made:run(1000)
      made:finish_disk(step % 2 == 0 and one or other)
    end
    local leader = harness.leader(made, 3)
    made:hold_disk(leader, false)
    made:run(6 * SECOND)
    assert.equal("not_leader", trouble(made, leader, "leader_unconfirmed").code)
  end)

  it("include a peer that is far behind", function ()
    local made, leader, away = three()
    harness.cut_off(made, away, true)
    harness.fill(made, leader, 10001)
    assert.equal(away, trouble(made, leader, "peer_behind").peer)
  end)

  it("include a follower that hears its leader but falls behind", function ()
    local made, leader, full = three { segment_bytes = 8192,
      batch_bytes = 2048, entry_bytes = 1500 }
    made:set_capacity(full, 20000)
    harness.fill(made, leader, 40, ("x"):rep(900))
    made:run(6 * SECOND)
    assert.same({ "disk_full", "not_following" }, (troubles(made, full)))
    assert.equal(full, trouble(made, leader, "peer_disk_full").peer)
  end)

  it("include a machine that hangs in a query", function ()
    local made = new { members = 1 }
    made:run(20 * SECOND)
    made:hold_machine(1, true)
    harness.client(made, 1):query "anything"
    made:hang_up(1, 1) -- as a client does after its timeout
    made:run(9 * SECOND)
    assert.same({}, (troubles(made, 1)))
    made:run(2 * SECOND)
    assert.equal("overloaded", trouble(made, 1, "query_stalled").code)
    made:hold_machine(1, false)
    made:settle()
    assert.same({}, (troubles(made, 1)))
  end)

  it("show the share of recent commands that failed", function ()
    local made = new { members = 1 }
    harness.fill(made, 1, 2, "fail")
    assert.same({}, (troubles(made, 1)))
    harness.fill(made, 1, 1, "fail")
    assert.equal("critical", trouble(made, 1, "all_commands_fail").severity)
    harness.fill(made, 1, 7)
    assert.same({ "commands_fail" }, (troubles(made, 1)))
    made:run(29 * SECOND)
    assert.equal("3 of 10 recent commands failed, the latest with apply_failed",
      trouble(made, 1, "commands_fail").text)
    made:run(32 * SECOND)
    assert.same({}, (troubles(made, 1)))
    harness.fill(made, 1, 60)
    harness.fill(made, 1, 3, "fail")
    assert.same({}, (troubles(made, 1)), "less than 5%")
  end)

  it("include queries that fail", function ()
    local made = new { members = 1 }
    local client = harness.client(made, 1)
    for _ = 1, 3 do
      assert.same({}, (troubles(made, 1)))
      client:query "fail"
    end
    assert.same({ "queries_fail" }, (troubles(made, 1)))
    client:query "works"
    assert.equal("3 of 4 recent queries failed, the latest with apply_failed",
      trouble(made, 1, "queries_fail").text)
    made:run(61 * SECOND)
    assert.same({}, (troubles(made, 1)))
  end)

  it("blame a wrong clock on its member alone", function ()
    local made, leader, one, other = three()
    local function set_clocks(by_id)
      for id = 1, 3 do
        made:set_wall_ahead(id, (by_id[id] or 0) * SECOND)
      end
      made:run(30 * SECOND)
    end
    for id = 1, 3 do
      made:round_trip(id, id % 3 + 1, 1000)
    end
    set_clocks { [one] = 3600 }
    assert.matches("^the clock is 3[56]%d%d s ahead of",
      trouble(made, one, "clock_wrong").text)
    assert.same({ {}, {} },
      { (troubles(made, leader)), (troubles(made, other)) })
    set_clocks {}
    assert.same({}, (troubles(made, one)))
    set_clocks { [leader] = 3600, [other] = 3600 }
    assert.matches("^the clock is 3[56]%d%d s behind",
      trouble(made, one, "clock_wrong").text)
    assert.same({}, (troubles(made, leader)))
    harness.fill(made, leader, 1)
    set_clocks {}
    assert.matches("^the time of the log is %d+ s ahead of",
      trouble(made, leader, "clock_wrong").text)
  end)

  -- An older copy of a directory stops when it hears of its position, so the
  -- spec has to reject entries in the name of a member.
  it("include a peer that has lost acknowledged entries", function ()
    local made, leader, old = three()
    local status = made:status(leader)
    local rejection = probe.message_encode({ kind = "message", now = 0,
      wall = 0, random = 0, message = { kind = "append_result", from = old,
        to = leader, term = status.term, rejected = true,
        rejected_index = status.last, hint_index = 1, hint_term = 1 } }, 0, {})
    local function reject_for(seconds)
      for _ = 1, seconds * 10 do
        made:post(old, leader, rejection)
        made:run(SECOND / 10)
      end
    end
    made:cut(leader, old, true, true)
    reject_for(4)
    assert.same({}, (troubles(made, leader)))
    reject_for(4)
    assert.equal(old, trouble(made, leader, "peer_rejects").peer)
  end)

  it("keep a failed snapshot until one succeeds", function ()
    local made = new { members = 1 }
    harness.fill(made, 1, 3)
    made:fail_pull(1, 1)
    local refusal = harness.client(made, 1):order("snapshot", {})
    assert.matches("remove the cause with a command", refusal.message)
    made:run(100 * SECOND)
    assert.equal("snapshot failed: " .. refusal.message,
      trouble(made, 1, "snapshot_failed").text)
    assert.is_true(made:snapshot(1))
    assert.same({}, (troubles(made, 1)))
    assert.equal(1, status_of(made, 1).snapshots_failed)
  end)

  it("include a stalled snapshot, which may still complete", function ()
    local made = new { members = 1 }
    harness.fill(made, 1, 3)
    made:hold_machine(1, true)
    assert(made:snapshot(1))
    made:run(9 * SECOND)
    assert.same({}, (troubles(made, 1)))
    made:run(3 * SECOND)
    assert.same({ name = "snapshot_stalled", severity = "warning",
      text = "the machine has produced no part of its snapshot for 12 s" },
      trouble(made, 1, "snapshot_stalled"))
    made:hold_machine(1, false)
    made:run(20 * SECOND)
    assert.same({}, (troubles(made, 1)))
    assert.equal(1, status_of(made, 1).snapshots_taken)
  end)

  it("exclude a snapshot that waits for its rate limit", function ()
    local made = new { members = 1,
      limits = { snapshot_rate = 1024, apply_stall_us = 100000 } }
    harness.fill(made, 1, 3, ("x"):rep(100000))
    assert(made:snapshot(1))
    made:run(20 * SECOND)
    assert.equal(0, status_of(made, 1).snapshots_taken)
    assert.same({}, (troubles(made, 1)))
  end)

  it("include a cluster that cannot be upgraded yet", function ()
    local made = harness.new { members = 1 }
    assert.equal(0, status_of(made, 1).machine_version)
    assert.same({}, (troubles(made, 1)))
    made:run(5 * SECOND)
    assert.matches("no sources", trouble(made, 1, "no_version").text)
  end)
end)
