-- SPDX-License-Identifier: MIT
--
-- A member whose snapshots are all damaged, but whose log is intact, keeps
-- participating and gets a new snapshot from the leader (Paper 7).

local false_leader = require "spec.support.false_leader"
local harness = require "spec.support.harness"
local probe = require "raft.probe"

local SMALL = { snapshot_bytes = 2 ^ 30, retained_entries = 2,
  segment_bytes = 4096, batch_bytes = 1024 }
local MS = 1000

local cut, fill, snapshots = harness.cut_off, harness.fill, harness.snapshots

-- Creates a cluster in which member 'broken' has a snapshot and a compacted
-- log.
local function new(members)
  local cluster = harness.new { members = members or 3, limits = SMALL,
    traces = true }
  local leader = harness.leader(cluster, members or 3)
  local broken = leader % 3 + 1
  fill(cluster, leader, 40)
  cluster:run(1e6)
  cluster:snapshot(broken)
  fill(cluster, leader, 5)
  cluster:run(1e6)
  return cluster, leader, broken
end

-- Crashes a member, flips one bit in each of its snapshots, and restarts it.
-- The optional function 'fail' can inject another fault before the restart.
local function damage(cluster, id, offset, fail)
  cluster:crash(id)
  for _, name in ipairs(snapshots(cluster, id)) do
    assert(cluster:flip(id, name, offset or 520))
  end
  cluster:traces()
  if fail then
    fail()
  end
  cluster:start(id)
end

describe("replica: a member whose snapshots are damaged", function ()
  -- Offset 40 is in the snapshot's header, and 520 is in its first block.
  for _, place in ipairs { 40, 520 } do
    it("recovers from damage at offset " .. place, function ()
      local cluster, leader, broken = new()
      local before = harness.applied(cluster, leader)
      damage(cluster, broken, place)
      cluster:run(2e6)
      local status = cluster:status(broken)
      assert.is_false(status.awaits_snapshot)
      assert.equal(cluster:status(leader).applied, status.applied)
      assert.same(before, harness.applied(cluster, broken))
      assert.equal(1, #snapshots(cluster, broken), "the damaged one has gone")
      assert.matches("replica%.snapshot_awaited from=%d+ last=%d+",
        cluster:traces())
      cluster:crash(broken)
      cluster:start(broken)
      cluster:run(2e6)
      assert.same(before, harness.applied(cluster, broken))
    end)
  end

  it("counts towards a majority, and reports its missing state",
    function ()
      local cluster, leader, broken = new()
      local other = 6 - leader - broken
      cluster:cut(leader, broken, true)
      cluster:cut(other, broken, true)
      damage(cluster, broken)
      cluster:run(1300 * MS) -- outlasts the startup wait for unreachable peers
      cluster:crash(other)
      cluster:hold_machine(leader, true) -- so that no snapshot is taken
      cluster:cut(leader, broken, false)
      cluster:run(300 * MS)
      local last = cluster:status(leader).last
      harness.client(cluster, leader):propose "more"
      cluster:run(300 * MS)
      assert.equal(last + 1, cluster:status(leader).commit)
      local status = cluster:status(broken)
      assert.is_true(status.awaits_snapshot)
      assert.equal(last + 1, status.commit)
      assert.is_true(status.applied < last)
      harness.answers(cluster)
      local client = harness.client(cluster, broken, 5)
      for _, read in ipairs { "linear", "follower", "stale" } do
        local answer = client:query("count", read)
        assert.equal("not_leader", answer.code, read)
      end
      assert.equal("busy", client:order("snapshot", {}).code)
      cluster:hold_machine(leader, false)
      cluster:run(2e6)
      assert.same(harness.applied(cluster, leader),
        harness.applied(cluster, broken))
    end)

  it("replicates its entries to another member, which then leads", function ()
    local cluster, leader, broken = new()
    local other = 6 - leader - broken
    cluster:hold_machine(leader, true) -- so that no snapshot is taken
    damage(cluster, broken)
    cluster:run(300 * MS)
    cut(cluster, other, true)
    fill(cluster, leader, 3)
    cluster:run(300 * MS)
    assert.equal(cluster:status(leader).last, cluster:status(broken).commit)
    assert.is_true(cluster:status(other).last < cluster:status(broken).commit)
    cluster:crash(leader) -- the leader never restarts
    cut(cluster, other, false)
    for _ = 1, 200 do
      if cluster:status(broken).role == "leader" then break end
      cluster:run(10 * MS)
    end
    assert.is_true(cluster:status(broken).awaits_snapshot)
    harness.answers(cluster)
    assert.equal("overloaded",
      harness.client(cluster, broken, 6):query("count").code)
    cluster:run(10e6)
    assert.equal("leader", cluster:status(other).role)
    assert.equal(48, #harness.applied(cluster, other))
    assert.is_false(cluster:status(broken).awaits_snapshot)
    assert.same(harness.applied(cluster, other),
      harness.applied(cluster, broken))
    assert.is_nil(harness.client(cluster, other, 5):apply("more").code)
  end)

  it("leads a member whose log ends where its own begins", function ()
    -- Returns a cluster in which 'other' has the entries up to 'last', and the
    -- two others have more. Only 'broken' and 'other' are running.
    local function with_log_up_to(last)
      local cluster = harness.new { members = 3, limits = SMALL, traces = true }
      local leader = harness.leader(cluster, 3)
      local broken, other = leader % 3 + 1, (leader + 1) % 3 + 1
      for _ = 1, 40 do
        if cluster:status(other).last == last then
          cut(cluster, other, true)
        end
        fill(cluster, leader, 1)
        cluster:run(10 * MS)
      end
      cluster:snapshot(broken)
      cluster:run(1e6)
      cluster:crash(leader)
      cut(cluster, other, false)
      damage(cluster, broken)
      cluster:run(10 * MS)
      return cluster, broken, other
    end

    local function base_of(cluster)
      return tonumber(cluster:traces():match "snapshot_awaited from=(%d+)")
    end

    local base = base_of(with_log_up_to(nil))
    local cluster, broken, other = with_log_up_to(base)
    assert.same({ base, base },
      { base_of(cluster), cluster:status(other).last })
    cluster:run(10e6)
    local term = cluster:status(broken).term
    cluster:run(10e6)
    assert.not_matches("replica%.malformed", cluster:traces())
    assert.is_true(cluster:status(broken).awaits_snapshot)
    assert.same({ broken, term },
      { cluster:status(other).leader, cluster:status(other).term })
  end)

  it("keeps the entries that follow the leader's snapshot", function ()
    local cluster, leader, broken = new()
    local other = 6 - leader - broken
    cluster:snapshot(leader)
    cluster:crash(other)
    fill(cluster, leader, 6) -- only two members store these entries
    cluster:run(200 * MS)
    local last = cluster:status(leader).last
    damage(cluster, broken)
    cluster:run(2e6)
    assert.is_false(cluster:status(broken).awaits_snapshot)
    assert.is_true(cluster:status(broken).snapshot < last)
    cluster:crash(leader)
    cluster:start(other)
    cluster:run(4e6)
    assert.equal("leader", cluster:status(broken).role)
    assert.equal(51, #harness.applied(cluster, other))
  end)

  it("stops if a leader replaces the entries of the snapshot", function ()
    local cluster, leader, broken = new()
    local other = 6 - leader - broken
    cluster:snapshot(other)
    local last, term = cluster:status(other).snapshot,
      cluster:status(other).term
    cluster:cut(leader, broken, true)
    damage(cluster, broken)
    cluster:run(1300 * MS)
    cluster:cut(leader, other, true)
    cluster:hold_machine(broken, true) -- so that the installation does not end
    local sender = false_leader.new(cluster, other, broken)
    sender:send_snapshot(last, term)
    assert.equal(last, harness.status(cluster, broken).snapshot_index)
    sender:append(last - 1, term, { probe.entry_encode({ kind = "noop",
      term = sender.term, index = last,
      payload_checksum = probe.checksum("", 0) }, "") })
    cluster:hold_machine(broken, false)
    cluster:run(2000 * MS)
    local state, code, text = cluster:state(broken)
    assert.same({ "stopped", "lost_commits" }, { state, code }, text)
  end)

  -- The machine's own stored state is newer than, equal to, or older than the
  -- leader's snapshot.
  for place, more in pairs { beyond = { 0, 5 }, at = { 5, 0 },
                             before = { 5, 20 } } do
    it("has a machine that keeps its own state, " .. place .. " the snapshot",
      function ()
        local cluster = harness.new { members = 3, limits = SMALL,
          hash_interval = 4 }
        local leader = harness.leader(cluster, 3)
        local broken = leader % 3 + 1
        cluster:keep_machine(broken, true)
        fill(cluster, leader, 40)
        cluster:run(1e6)
        cluster:snapshot(broken)
        fill(cluster, leader, more[1])
        cluster:run(1e6)
        if place ~= "before" then
          cluster:snapshot(leader)
          fill(cluster, leader, more[2])
          cluster:run(1e6)
        end
        cluster:crash(broken)
        if place == "before" then
          fill(cluster, leader, more[2])
          cluster:snapshot(leader)
        end
        damage(cluster, broken)
        cluster:run(2e6)
        local status = cluster:status(broken)
        assert.is_false(status.awaits_snapshot)
        assert.equal(cluster:status(leader).snapshot, status.snapshot)
        -- This passes an index at which results are compared.
        fill(cluster, leader, 8)
        cluster:run(1e6)
        assert.equal("up", (cluster:state(broken)))
        assert.same(harness.applied(cluster, leader),
          harness.applied(cluster, broken))
      end)
  end

  it("makes the leader take a snapshot if the newest is too old", function ()
    local cluster, leader, broken = new()
    assert.equal(0, cluster:status(leader).snapshot)
    damage(cluster, broken)
    cluster:run(2e6)
    local status = cluster:status(leader)
    assert.is_true(status.snapshot >= cluster:status(broken).base)
    assert.equal(1, status.snapshots_taken)
  end)

  it("knows the configuration even if its log starts after a snapshot",
    function ()
      local cluster, leader, broken = new()
      cut(cluster, broken, true)
      fill(cluster, leader, 20)
      cluster:snapshot(leader)
      cut(cluster, broken, false)
      cluster:run(2e6)
      local before = cluster:status(broken)
      assert.equal(before.base, before.last, "nothing followed it")
      damage(cluster, broken)
      cluster:run(2e6)
      assert.equal("up", (cluster:state(broken)))
      assert.same(harness.applied(cluster, leader),
        harness.applied(cluster, broken))
      -- Repeat the test, but this time the member's log grows by several
      -- segments after the snapshot.
      cut(cluster, broken, true)
      fill(cluster, leader, 20)
      cluster:snapshot(leader)
      cut(cluster, broken, false)
      cluster:run(1e6)
      fill(cluster, leader, 60)
      damage(cluster, broken)
      cluster:run(2e6)
      assert.equal("up", (cluster:state(broken)))
      cluster:snapshot(broken)
      fill(cluster, leader, 2)
      cluster:run(1e6)
      damage(cluster, broken)
      cluster:run(2e6)
      assert.equal("up", (cluster:state(broken)))
      assert.same(harness.applied(cluster, leader),
        harness.applied(cluster, broken))
    end)

  local function change(cluster, leader, broken, learners)
    cluster:hold_machine(leader, true) -- so that no snapshot is taken
    damage(cluster, broken)
    cluster:run(300 * MS)
    harness.client(cluster, leader, 9):administer("set_members", { {
      voters = { leader, 6 - leader - broken }, learners = learners } })
    cluster:run(1e6)
  end

  it("can be demoted meanwhile", function ()
    local cluster, leader, broken = new()
    change(cluster, leader, broken, { broken })
    cluster:crash(broken)
    -- After the restart, the member does not know that its demotion is
    -- committed.
    cluster:start(broken)
    cluster:run(300 * MS)
    assert.is_true(cluster:status(broken).awaits_snapshot)
    cluster:hold_machine(leader, false)
    cluster:run(3e6)
    assert.is_false(cluster:status(broken).awaits_snapshot)
    assert.same(harness.applied(cluster, leader),
      harness.applied(cluster, broken))
  end)

  it("may be removed meanwhile", function ()
    local cluster, leader, broken = new()
    change(cluster, leader, broken, {})
    assert.equal("removed", select(2, cluster:state(broken)))
  end)

  -- A member needs the damaged snapshot files when it restarts: only they show
  -- that the entries before the start of its log were compacted, and not lost
  -- (core/replica/snapshot/choose.c).
  it("keeps the damaged files until it has a new snapshot", function ()
    local cluster, leader, broken = new()
    cluster:snapshot(broken)
    fill(cluster, leader, 1)
    cluster:run(1e6)
    cluster:snapshot(leader)
    cluster:crash(broken)
    assert(cluster:bring(broken, leader, snapshots(cluster, leader)[1]))
    assert.equal(3, #snapshots(cluster, broken), "one too many: it would go")
    cut(cluster, broken, true)
    damage(cluster, broken)
    for _ = 1, 2 do
      cluster:run(1e6)
      assert.equal("up", (cluster:state(broken)))
      assert.is_true(cluster:status(broken).awaits_snapshot)
      cluster:crash(broken)
      cluster:start(broken)
    end
    assert.equal(3, #snapshots(cluster, broken))
    cut(cluster, broken, false)
    cluster:run(2e6)
    assert.equal(1, #snapshots(cluster, broken))
  end)

  for kind, count in pairs { allocation = 600, write = 12, sync = 12 } do
    it("recovers although the Nth " .. kind .. " fails", function ()
      for nth = 1, count, kind == "allocation" and 7 or 1 do
        local cluster, leader, broken = new()
        damage(cluster, broken, nil, function ()
          if kind == "allocation" then
            cluster:fail_memory(broken, nth)
          else
            cluster:fail_disk(broken, kind, nth - 1)
          end
        end)
        cluster:run(3e6)
        cluster:fail_memory(broken, 0)
        local state, code = cluster:state(broken)
        if state ~= "up" then
          assert.truthy(code == "no_memory" or code == "io", code)
          cluster:crash(broken)
          cluster:start(broken)
        end
        cluster:run(3e6)
        assert.is_false(cluster:status(broken).awaits_snapshot)
        assert.same(harness.applied(cluster, leader),
          harness.applied(cluster, broken))
      end
    end)
  end

  it("does not start if no member could send a snapshot", function ()
    local cluster = harness.new { limits = SMALL }
    fill(cluster, 1, 40)
    cluster:snapshot(1)
    damage(cluster, 1)
    local state, code, text = cluster:state(1)
    assert.same({ "refused", "corrupt" }, { state, code })
    assert.matches("the state is lost: remove this member", text, 1, true)
  end)
end)

describe("replica: --replace-state", function ()
  -- Restarts a member with --replace-state, asserts that it refuses to start,
  -- and returns the reason.
  local function obstacle(cluster, id)
    cluster:crash(id)
    cluster:replace_state(id, true)
    cluster:start(id)
    local state, code, text = cluster:state(id)
    assert.same({ "refused", "invalid" }, { state, code })
    return text:match "^the state cannot be replaced: (.*)"
  end

  local function replace(cluster, id)
    cluster:crash(id)
    cluster:replace_state(id, true)
    cluster:start(id)
    cluster:run(6e6)
    assert.is_false(cluster:status(id).awaits_snapshot)
    local names = snapshots(cluster, id)
    return tonumber(names[#names]:match "%d+")
  end

  it("does not repeat the commands that led to the old state", function ()
    local cluster, leader, broken = new()
    cluster:snapshot(leader)
    fill(cluster, leader, 5)
    cluster:run(1e6)
    local applied = cluster:status(broken).applied
    assert.equal(applied, replace(cluster, broken))
  end)

  it("gets an older snapshot if the leader can take no new one", function ()
    local cluster, leader, broken = new()
    local older = cluster:status(leader).applied
    cluster:snapshot(leader)
    fill(cluster, leader, 5)
    cluster:run(1e6)
    cluster:set_capacity(leader, 1)
    assert.equal(older, replace(cluster, broken))
  end)

  it("does not wait for entries that were never committed", function ()
    local cluster, old = new()
    local client = harness.client(cluster, old, 78)
    client:apply "kept"
    cut(cluster, old, true)
    for _ = 1, 10 do
      client:propose "lost"
    end
    cluster:run(3e6)
    local last = cluster:status(old).last
    cut(cluster, old, false)
    assert.is_true(replace(cluster, old) < last)
  end)

  it("is refused without another voter", function ()
    assert.equal("this member knows no other voter that could send one",
      obstacle(harness.new { limits = SMALL }, 1))
  end)

  it("is refused if the log lacks the term of its last entry", function ()
    local cluster = harness.new { members = 3, limits = { retained_entries = 0,
      snapshot_bytes = 2 ^ 30, segment_bytes = 4096, batch_bytes = 1024 } }
    local leader = harness.leader(cluster, 3)
    local id = leader % 3 + 1
    fill(cluster, leader, 5)
    -- Each start writes to the log without adding an entry. Restart until these
    -- writes have begun a new segment, which holds no entry. The snapshot then
    -- removes all other segments.
    for _ = 1, 4 do
      cluster:run(1e6)
      cluster:crash(id)
      cluster:start(id)
    end
    cluster:run(1e6)
    cluster:snapshot(id)
    cluster:run(1e6)
    assert.equal("this member's log is empty and lacks the term of its last"
      .. " entry: remove this member, add a new one", obstacle(cluster, id))
  end)
end)
