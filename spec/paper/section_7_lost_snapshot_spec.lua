-- SPDX-License-Identifier: MIT
--
-- Paper §7, §5.4.1: a member has lost its snapshots but still has its log. It
-- votes and its entries count towards a majority, but it cannot apply entries
-- until a leader sends it a snapshot.

local round_table = require("spec.paper.round_table")
local MS = round_table.MS

-- Creates three members with eight entries. Member 3 has compacted the first
-- four entries and then finds its snapshot damaged.
local function without_state(limits)
  local t = round_table.new { members = 3,
    limits = limits or { retained_entries = 0 } }
  t:elect(1)
  t:propose(1, 2)
  t:settle()
  t:run(60 * MS)
  t:snapshot(3)
  t:propose(1, 4)
  t:settle()
  t:run(60 * MS)
  t:lose_snapshot(3)
  return t
end

describe("§7 a member whose snapshot is lost", function()
  it("acknowledges and stores entries, and applies none", function()
    local t = without_state()
    t:isolate(2)
    t:propose(1, 2)
    t:settle()
    t:run(60 * MS)
    assert.equal(10, t:commit(1), "its word is half of a majority")
    assert.equal(10, t:commit(3))
    assert.same({}, t.members[3].applied)
    assert.is_true(t:status(3).awaits_snapshot)
  end)

  -- Members 1 and 3 have two entries that member 2 lacks. Then member 1 fails
  -- permanently.
  local function with_only_copy()
    local t = without_state()
    t:isolate(2)
    t:propose(1, 2)
    t:settle()
    t:run(60 * MS)
    t:heal()
    t:crash(1)
    return t
  end

  it("grants its vote by its log, which may be the only other copy", function()
    local t = with_only_copy()
    t:run(1000 * MS)
    assert.not_equal("leader", t:role(2), "it lacks what 1 and 3 have")
    t:start(1)
    t:run(1000 * MS)
    assert.equal(1, t:leader())
    assert.equal(11, t:commit(2))
  end)

  it("leads if no other can, then transfers to a member that caught up",
    function()
      local t = with_only_copy()
      local served
      for _ = 1, 600 do
        t:run(10 * MS)
        if t:role(3) == "leader" then
          served = { select(3, t:propose(3)), select(3, t:read(3, 1)) }
        end
      end
      assert.same({ "busy", "busy" }, served)
      assert.equal(2, t:leader())
      local applied = t.members[2].applied
      assert.same({ 2, 2 }, { applied[9], applied[10] })
      assert.is_truthy(t:propose(2))
      t:settle()
      assert.equal(t:status(2).last, t:commit(2))
    end)

  it("does not campaign before others, nor when it is asked to", function()
    local t = without_state()
    t:run(60 * MS)
    t:transfer(1, 3)
    t:settle()
    assert.equal("follower", t.members[3].role)
    t:crash(1)
    t:step(3, { kind = "link_down", member = 1, gone = true })
    t:run(3000 * MS)
    assert.equal(2, t:leader())
    for _, leader in pairs(t.leaders) do
      assert.not_equal(3, leader)
    end
  end)

  it("serves no read, of any kind", function()
    local t = without_state()
    t:run(60 * MS)
    for name, kind in ipairs { "linear", "lease", "follower", "stale" } do
      local effects, _, code = t:read(3, name, kind, 1000 * MS)
      assert.same({ nil, "not_leader" }, { effects, code })
    end
  end)

  it("installs a snapshot that ends within its log without truncating",
    function()
      local t = without_state()
      t:run(60 * MS)
      t:snapshot(1, 6)
      t:send_snapshot(1, 3)
      t:settle()
      local status = t:status(3)
      assert.is_false(status.awaits_snapshot)
      assert.same({ 6, 8, 8, 8 },
        { status.base, status.last, status.commit, status.applied })
      assert.same({ [7] = 2, [8] = 2 }, t.members[3].applied)
      t:isolate(1)
      t:elect(3)
      assert.equal(9, t:commit(3))
    end)

  it("keeps its log if the snapshot ends just before the log starts", function()
    local t = without_state() -- member 3 does not know the term of entry 4
    t:run(60 * MS)
    t:snapshot(1, 4)
    t:send_snapshot(1, 3)
    t:settle()
    local status = t:status(3)
    assert.same({ 4, 8, 8 }, { status.base, status.last, status.applied })
  end)

  it("accepts a new leader's entries at the very start of its log",
    function()
      local t = round_table.new { members = 3,
        limits = { retained_entries = 0 } }
      t:elect(3)
      t:propose(3, 2)
      t:settle()
      t:run(60 * MS)
      t:snapshot(3)
      t:snapshot(1) -- member 1 compacts the same entries
      t:isolate(3)
      t:propose(3, 2) -- no other member receives these two entries
      t:elect(1)
      t:lose_snapshot(3)
      t:heal()
      t:run(60 * MS)
      assert.same({ 3 }, t:terms(3))
      assert.same({ 5, 4 }, { t:commit(3), t:status(3).base })
      assert.is_true(t:status(3).awaits_snapshot, "none was needed for that")
    end)

  it("keeps acknowledged entries that follow the snapshot",
    function()
      local t = without_state()
      t:isolate(2)
      t:propose(1, 2) -- only members 1 and 3 store these entries
      t:settle()
      t:run(60 * MS)
      t:snapshot(1, 6)
      t:send_snapshot(1, 3)
      t:settle()
      t:crash(1)
      t:heal()
      t:elect(3)
      local terms = t:terms(3)
      assert.same({ 2, 2, 2, 2 }, { terms[1], terms[2], terms[3], terms[4] })
      assert.equal(11, t:commit(3))
    end)

  it("resets its log for a snapshot that ends after the log", function()
    local t = without_state()
    t:isolate(3)
    t:propose(1, 4)
    t:settle()
    t:run(60 * MS)
    t:snapshot(1)
    t:heal()
    t:send_snapshot(1, 3)
    t:settle()
    local status = t:status(3)
    assert.same({ 12, 12, 12, false }, { status.base, status.last,
      status.applied, status.awaits_snapshot })
  end)

  it("keeps acknowledging entries while it installs an older snapshot",
    function()
      local t = without_state()
      t:isolate(2)
      t:run(60 * MS)
      t:snapshot(1, 6)
      t:hold(3)
      t:send_snapshot(1, 3)
      t:settle()
      t:release(3) -- disk writes continue while the machine is being restored
      assert.truthy(t.members[3].must_install)
      t:propose(1, 2)
      t:settle()
      t:run(60 * MS)
      assert.equal(10, t:commit(1))
      assert.equal(10, t:commit(3))
      assert.same({}, t.members[3].applied)
      t:install(3)
      assert.same({ 10, 6 }, { t:status(3).applied, t:status(3).base })
    end)

  it("is not chosen as a transfer target", function()
    local t = without_state()
    t:isolate(2)
    t:run(100 * MS)
    for _, member in ipairs(t:status(1).members) do
      assert.equal(member.id == 3, member.stalled)
    end
  end)

  it("refuses a snapshot that ends before its log begins", function()
    local t = without_state()
    t:run(60 * MS)
    t:snapshot(1, 3)
    local image = t.members[1].disk.snapshot
    local effects, _, code = t:arrive { from = 1, to = 3,
      term = t:status(1).term, image = image }
    assert.same({ nil, "not_found" }, { effects, code })
    assert.is_true(t:status(3).awaits_snapshot)
  end)

  it("keeps waiting after a failed installation", function()
    local t = without_state()
    t:run(60 * MS)
    t:snapshot(1)
    t:hold(3)
    t:send_snapshot(1, 3)
    t:settle()
    t:crash(1)
    t:crash(2)
    t:run(5000 * MS)
    assert.equal("follower", t.members[3].role, "not between two states")
    t:install(3, true)
    t:release(3)
    assert.is_true(t:status(3).awaits_snapshot)
    assert.same({}, t.members[3].applied)
  end)

  it("does not keep in memory what it cannot apply", function()
    local t = without_state { retained_entries = 0, cached_bytes = 250 }
    t:run(60 * MS)
    for _ = 1, 10 do
      t:propose(1, 1)
      t:settle()
      t:run(20 * MS)
    end
    t:run(60 * MS)
    assert.equal(18, t:commit(3))
    assert.equal(17, t:status(3).first_cached)
    t:snapshot(1, 12)
    t:send_snapshot(1, 3)
    t:settle()
    assert.equal(18, t:status(3).applied, "they are read back")
  end)
end)
