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
  local made = harness.new { members = members or 3, limits = SMALL,
    traces = true }
  local leader = harness.leader(made, members or 3)
  local broken = leader % 3 + 1
  fill(made, leader, 40)
  made:run(1e6)
  made:snapshot(broken)
  fill(made, leader, 5)
  made:run(1e6)
  return made, leader, broken
end

-- Crashes a member, flips one bit in each of its snapshots, and restarts it.
-- The optional function 'fail' can inject another fault before the restart.
local function damage(made, id, offset, fail)
  made:crash(id)
  for _, name in ipairs(snapshots(made, id)) do
    assert(made:flip(id, name, offset or 520))
  end
  made:traces()
  if fail then
    fail()
  end
  made:start(id)
end

describe("replica: a member whose snapshots are damaged", function ()
  -- Offset 40 is in the snapshot's header, and 520 is in its first block.
  for _, place in ipairs { 40, 520 } do
    it("recovers from damage at offset " .. place, function ()
      local made, leader, broken = new()
      local before = harness.applied(made, leader)
      damage(made, broken, place)
      made:run(2e6)
      local status = made:status(broken)
      assert.is_false(status.awaits_snapshot)
      assert.equal(made:status(leader).applied, status.applied)
      assert.same(before, harness.applied(made, broken))
      assert.equal(1, #snapshots(made, broken), "the damaged one has gone")
      assert.matches("replica%.snapshot_awaited from=%d+ last=%d+",
        made:traces())
      made:crash(broken)
      made:start(broken)
      made:run(2e6)
      assert.same(before, harness.applied(made, broken))
    end)
  end

  it("counts towards a majority, and reports its missing state",
    function ()
      local made, leader, broken = new()
      local other = 6 - leader - broken
      made:cut(leader, broken, true)
      made:cut(other, broken, true)
      damage(made, broken)
      made:run(1300 * MS) -- outlasts the startup wait for unreachable peers
      made:crash(other)
      made:hold_machine(leader, true) -- so that no snapshot is taken
      made:cut(leader, broken, false)
      made:run(300 * MS)
      local last = made:status(leader).last
      harness.client(made, leader):propose "more"
      made:run(300 * MS)
      assert.equal(last + 1, made:status(leader).commit)
      local status = made:status(broken)
      assert.is_true(status.awaits_snapshot)
      assert.equal(last + 1, status.commit)
      assert.is_true(status.applied < last)
      harness.answers(made)
      local client = harness.client(made, broken, 5)
      for _, read in ipairs { "linear", "follower", "stale" } do
        local answer = client:query("count", read)
        assert.equal("not_leader", answer.code, read)
      end
      assert.equal("busy", client:order("snapshot", {}).code)
      made:hold_machine(leader, false)
      made:run(2e6)
      assert.same(harness.applied(made, leader), harness.applied(made, broken))
    end)

  it("replicates its entries to another member, which then leads", function ()
    local made, leader, broken = new()
    local other = 6 - leader - broken
    made:hold_machine(leader, true) -- so that no snapshot is taken
    damage(made, broken)
    made:run(300 * MS)
    cut(made, other, true)
    fill(made, leader, 3)
    made:run(300 * MS)
    assert.equal(made:status(leader).last, made:status(broken).commit)
    assert.is_true(made:status(other).last < made:status(broken).commit)
    made:crash(leader) -- the leader never restarts
    cut(made, other, false)
    for _ = 1, 200 do
      if made:status(broken).role == "leader" then break end
      made:run(10 * MS)
    end
    assert.is_true(made:status(broken).awaits_snapshot)
    harness.answers(made)
    assert.equal("overloaded",
      harness.client(made, broken, 6):query("count").code)
    made:run(10e6)
    assert.equal("leader", made:status(other).role)
    assert.equal(48, #harness.applied(made, other))
    assert.is_false(made:status(broken).awaits_snapshot)
    assert.same(harness.applied(made, other), harness.applied(made, broken))
    assert.is_nil(harness.client(made, other, 5):apply("more").code)
  end)

  it("leads a member whose log ends where its own begins", function ()
    -- Returns a cluster in which 'other' has the entries up to 'last', and the
    -- two others have more. Only 'broken' and 'other' are running.
    local function with_log_up_to(last)
      local made = harness.new { members = 3, limits = SMALL, traces = true }
      local leader = harness.leader(made, 3)
      local broken, other = leader % 3 + 1, (leader + 1) % 3 + 1
      for _ = 1, 40 do
        if made:status(other).last == last then
          cut(made, other, true)
        end
        fill(made, leader, 1)
        made:run(10 * MS)
      end
      made:snapshot(broken)
      made:run(1e6)
      made:crash(leader)
      cut(made, other, false)
      damage(made, broken)
      made:run(10 * MS)
      return made, broken, other
    end

    local function base_of(made)
      return tonumber(made:traces():match "snapshot_awaited from=(%d+)")
    end

    local base = base_of(with_log_up_to(nil))
    local made, broken, other = with_log_up_to(base)
    assert.same({ base, base },
      { base_of(made), made:status(other).last })
    made:run(10e6)
    local term = made:status(broken).term
    made:run(10e6)
    assert.not_matches("replica%.malformed", made:traces())
    assert.is_true(made:status(broken).awaits_snapshot)
    assert.same({ broken, term },
      { made:status(other).leader, made:status(other).term })
  end)

  it("keeps the entries that follow the leader's snapshot", function ()
    local made, leader, broken = new()
    local other = 6 - leader - broken
    made:snapshot(leader)
    made:crash(other)
    fill(made, leader, 6) -- only two members store these entries
    made:run(200 * MS)
    local last = made:status(leader).last
    damage(made, broken)
    made:run(2e6)
    assert.is_false(made:status(broken).awaits_snapshot)
    assert.is_true(made:status(broken).snapshot < last)
    made:crash(leader)
    made:start(other)
    made:run(4e6)
    assert.equal("leader", made:status(broken).role)
    assert.equal(51, #harness.applied(made, other))
  end)

  it("stops if a leader replaces the entries of the snapshot", function ()
    local made, leader, broken = new()
    local other = 6 - leader - broken
    made:snapshot(other)
    local last, term = made:status(other).snapshot, made:status(other).term
    made:cut(leader, broken, true)
    damage(made, broken)
    made:run(1300 * MS)
    made:cut(leader, other, true)
    made:hold_machine(broken, true) -- so that the installation does not end
    local sender = false_leader.new(made, other, broken)
    sender:send_snapshot(last, term)
    assert.equal(last, harness.status(made, broken).snapshot_index)
    sender:append(last - 1, term, { probe.entry_encode({ kind = "noop",
      term = sender.term, index = last,
      payload_checksum = probe.checksum("", 0) }, "") })
    made:hold_machine(broken, false)
    made:run(2000 * MS)
    local state, code, text = made:state(broken)
    assert.same({ "stopped", "lost_commits" }, { state, code }, text)
  end)

  -- The machine's own stored state is newer than, equal to, or older than the
  -- leader's snapshot.
  for place, more in pairs { beyond = { 0, 5 }, at = { 5, 0 },
                             before = { 5, 20 } } do
    it("has a machine that keeps its own state, " .. place .. " the snapshot",
      function ()
        local made = harness.new { members = 3, limits = SMALL,
          hash_interval = 4 }
        local leader = harness.leader(made, 3)
        local broken = leader % 3 + 1
        made:keep_machine(broken, true)
        fill(made, leader, 40)
        made:run(1e6)
        made:snapshot(broken)
        fill(made, leader, more[1])
        made:run(1e6)
        if place ~= "before" then
          made:snapshot(leader)
          fill(made, leader, more[2])
          made:run(1e6)
        end
        made:crash(broken)
        if place == "before" then
          fill(made, leader, more[2])
          made:snapshot(leader)
        end
        damage(made, broken)
        made:run(2e6)
        local status = made:status(broken)
        assert.is_false(status.awaits_snapshot)
        assert.equal(made:status(leader).snapshot, status.snapshot)
        fill(made, leader, 8) -- passes an index at which results are compared
        made:run(1e6)
        assert.equal("up", (made:state(broken)))
        assert.same(harness.applied(made, leader),
          harness.applied(made, broken))
      end)
  end

  it("makes the leader take a snapshot if the newest is too old", function ()
    local made, leader, broken = new()
    assert.equal(0, made:status(leader).snapshot)
    damage(made, broken)
    made:run(2e6)
    local status = made:status(leader)
    assert.is_true(status.snapshot >= made:status(broken).base)
    assert.equal(1, status.snapshots_taken)
  end)

  it("knows the configuration even if its log starts after a snapshot",
    function ()
      local made, leader, broken = new()
      cut(made, broken, true)
      fill(made, leader, 20)
      made:snapshot(leader)
      cut(made, broken, false)
      made:run(2e6)
      local before = made:status(broken)
      assert.equal(before.base, before.last, "nothing followed it")
      damage(made, broken)
      made:run(2e6)
      assert.equal("up", (made:state(broken)))
      assert.same(harness.applied(made, leader), harness.applied(made, broken))
      -- Repeat the test, but this time the member's log grows by several
      -- segments after the snapshot.
      cut(made, broken, true)
      fill(made, leader, 20)
      made:snapshot(leader)
      cut(made, broken, false)
      made:run(1e6)
      fill(made, leader, 60)
      damage(made, broken)
      made:run(2e6)
      assert.equal("up", (made:state(broken)))
      made:snapshot(broken)
      fill(made, leader, 2)
      made:run(1e6)
      damage(made, broken)
      made:run(2e6)
      assert.equal("up", (made:state(broken)))
      assert.same(harness.applied(made, leader), harness.applied(made, broken))
    end)

  local function change(made, leader, broken, learners)
    made:hold_machine(leader, true) -- so that no snapshot is taken
    damage(made, broken)
    made:run(300 * MS)
    harness.client(made, leader, 9):administer("set_members", { {
      voters = { leader, 6 - leader - broken }, learners = learners } })
    made:run(1e6)
  end

  it("can be demoted meanwhile", function ()
    local made, leader, broken = new()
    change(made, leader, broken, { broken })
    made:crash(broken)
    -- After the restart, the member does not know that its demotion is
    -- committed.
    made:start(broken)
    made:run(300 * MS)
    assert.is_true(made:status(broken).awaits_snapshot)
    made:hold_machine(leader, false)
    made:run(3e6)
    assert.is_false(made:status(broken).awaits_snapshot)
    assert.same(harness.applied(made, leader), harness.applied(made, broken))
  end)

  it("may be removed meanwhile", function ()
    local made, leader, broken = new()
    change(made, leader, broken, {})
    assert.equal("removed", select(2, made:state(broken)))
  end)

  -- A member needs the damaged snapshot files when it restarts: only they show
  -- that the entries before the start of its log were compacted, and not lost
  -- (core/replica/snapshot/choose.c).
  it("keeps the damaged files until it has a new snapshot", function ()
    local made, leader, broken = new()
    made:snapshot(broken)
    fill(made, leader, 1)
    made:run(1e6)
    made:snapshot(leader)
    made:crash(broken)
    assert(made:bring(broken, leader, snapshots(made, leader)[1]))
    assert.equal(3, #snapshots(made, broken), "one too many: it would go")
    cut(made, broken, true)
    damage(made, broken)
    for _ = 1, 2 do
      made:run(1e6)
      assert.equal("up", (made:state(broken)))
      assert.is_true(made:status(broken).awaits_snapshot)
      made:crash(broken)
      made:start(broken)
    end
    assert.equal(3, #snapshots(made, broken))
    cut(made, broken, false)
    made:run(2e6)
    assert.equal(1, #snapshots(made, broken))
  end)

  for kind, count in pairs { allocation = 600, write = 12, sync = 12 } do
    it("recovers although the Nth " .. kind .. " fails", function ()
      for nth = 1, count, kind == "allocation" and 7 or 1 do
        local made, leader, broken = new()
        damage(made, broken, nil, function ()
          if kind == "allocation" then
            made:fail_memory(broken, nth)
          else
            made:fail_disk(broken, kind, nth - 1)
          end
        end)
        made:run(3e6)
        made:fail_memory(broken, 0)
        local state, code = made:state(broken)
        if state ~= "up" then
          assert.truthy(code == "no_memory" or code == "io", code)
          made:crash(broken)
          made:start(broken)
        end
        made:run(3e6)
        assert.is_false(made:status(broken).awaits_snapshot)
        assert.same(harness.applied(made, leader),
          harness.applied(made, broken))
      end
    end)
  end

  it("does not start if no member could send a snapshot", function ()
    local made = harness.new { limits = SMALL }
    fill(made, 1, 40)
    made:snapshot(1)
    damage(made, 1)
    local state, code, text = made:state(1)
    assert.same({ "refused", "corrupt" }, { state, code })
    assert.matches("the state is lost: remove this member", text, 1, true)
  end)
end)

describe("replica: --replace-state", function ()
  -- Restarts a member with --replace-state, asserts that it refuses to start,
  -- and returns the reason.
  local function obstacle(made, id)
    made:crash(id)
    made:replace_state(id, true)
    made:start(id)
    local state, code, text = made:state(id)
    assert.same({ "refused", "invalid" }, { state, code })
    return text:match "^the state cannot be replaced: (.*)"
  end

  local function replace(made, id)
    made:crash(id)
    made:replace_state(id, true)
    made:start(id)
    made:run(6e6)
    assert.is_false(made:status(id).awaits_snapshot)
    local names = snapshots(made, id)
    return tonumber(names[#names]:match "%d+")
  end

  it("does not repeat the commands that led to the old state", function ()
    local made, leader, broken = new()
    made:snapshot(leader)
    fill(made, leader, 5)
    made:run(1e6)
    local applied = made:status(broken).applied
    assert.equal(applied, replace(made, broken))
  end)

  it("gets an older snapshot if the leader can take no new one", function ()
    local made, leader, broken = new()
    local older = made:status(leader).applied
    made:snapshot(leader)
    fill(made, leader, 5)
    made:run(1e6)
    made:set_capacity(leader, 1)
    assert.equal(older, replace(made, broken))
  end)

  it("does not wait for entries that were never committed", function ()
    local made, old = new()
    local client = harness.client(made, old, 78)
    client:apply "kept"
    cut(made, old, true)
    for _ = 1, 10 do
      client:propose "lost"
    end
    made:run(3e6)
    local last = made:status(old).last
    cut(made, old, false)
    assert.is_true(replace(made, old) < last)
  end)

  it("is refused without another voter", function ()
    assert.equal("this member knows no other voter that could send one",
      obstacle(harness.new { limits = SMALL }, 1))
  end)

  it("is refused if the log lacks the term of its last entry", function ()
    local made = harness.new { members = 3, limits = { retained_entries = 0,
      snapshot_bytes = 2 ^ 30, segment_bytes = 4096, batch_bytes = 1024 } }
    local leader = harness.leader(made, 3)
    local id = leader % 3 + 1
    fill(made, leader, 5)
    -- Each start writes to the log without adding an entry. Restart until these
    -- writes have begun a new segment, which holds no entry. The snapshot then
    -- removes all other segments.
    for _ = 1, 4 do
      made:run(1e6)
      made:crash(id)
      made:start(id)
    end
    made:run(1e6)
    made:snapshot(id)
    made:run(1e6)
    assert.equal("this member's log is empty and lacks the term of its last"
      .. " entry: remove this member, add a new one", obstacle(made, id))
  end)
end)
