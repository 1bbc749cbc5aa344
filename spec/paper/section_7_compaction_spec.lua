-- SPDX-License-Identifier: MIT
--
-- Paper §7: log compaction. Entries covered by a snapshot are removed from the
-- log. A follower that still needs them receives the snapshot.

local round_table = require("spec.paper.round_table")
local MS = round_table.MS

-- Creates three members that have all applied a no-op and 'count' commands.
local function led_by_1(count, limits)
  local t = round_table.new { members = 3,
    limits = limits or { retained_entries = 0 } }
  t:elect(1)
  t:propose(1, count)
  t:settle()
  t:run(60 * MS)
  return t
end

-- Creates a cluster in which member 3 is isolated and has missed the last six
-- entries. The other members have compacted those entries.
local function with_laggard(limits)
  local t = led_by_1(2, limits)
  t:isolate(3)
  t:propose(1, 6)
  t:settle()
  t:run(60 * MS)
  t:snapshot(1)
  t:snapshot(2)
  return t
end

local function image(message) return message.kind == "image" end

describe("§7 a log that is compacted", function()
  it("begins after what the snapshot covers", function()
    local t = led_by_1(4)
    t:snapshot(1)
    local status = t:status(1)
    assert.same({ 6, 6, 6 }, { status.base, status.snapshot, status.last })
    assert.equal(2, status.last_term)
    t:propose(1, 2)
    t:settle()
    t:run(60 * MS)
    assert.same({ 2, 2 }, t:terms(1))
    assert.equal(8, t:commit(1))
    assert.equal(8, t:commit(3))
  end)

  it("retains some entries for slightly lagging followers", function()
    local t = led_by_1(6, { retained_entries = 3 })
    t:snapshot(1)
    assert.equal(5, t:status(1).base)
    assert.equal(8, t:status(1).snapshot)
  end)

  it("is unchanged if there is nothing to remove", function()
    local t = led_by_1(6, { retained_entries = 8 })
    for _, effect in ipairs(t:snapshot(1)) do
      assert.not_equal("compact", effect.kind)
    end
    assert.same({ 8, 0 }, { t:status(1).snapshot, t:status(1).base })
  end)

  it("ignores a snapshot older than the newest", function()
    local t = led_by_1(6)
    t:snapshot(1, 7)
    t:step(1, { kind = "snapshot", index = 5 })
    assert.equal(7, t:status(1).snapshot)
    assert.equal(7, t:status(1).base)
  end)

  it("is found again after a restart, with what was applied", function()
    local t = led_by_1(4)
    t:snapshot(2)
    t:crash(2)
    t:start(2)
    local status = t:status(2)
    assert.same({ 6, 6, 6 }, { status.base, status.commit, status.applied })
    t:propose(1, 2)
    t:settle()
    t:run(100 * MS)
    assert.equal(8, t:commit(2))
  end)

  it("compares like an uncompacted log in an election", function()
    local t = led_by_1(4)
    for id = 1, 3 do t:snapshot(id) end
    t:elect(2)
    assert.equal(7, t:commit(2))
    assert.same({ 3 }, t:terms(2))
  end)

  it("acknowledges an AppendEntries for compacted entries",
    function()
      local t = led_by_1(4)
      t:snapshot(3)
      local entries = {}
      for i = 3, 7 do
        entries[#entries + 1] = { term = 2, kind = "command", size = 100,
          time = i, checksum = i }
      end
      t:step(3, { kind = "message", message = {
        kind = "append", from = 1, to = 3, term = 2, previous_index = 2,
        previous_term = 2, commit = 6, round = 99, entries = entries } })
      local answers = t:waiting("append_result")
      local answer = answers[#answers]
      assert.is_false(answer.rejected)
      assert.equal(7, answer.match_index)
      assert.equal(6, t:status(3).base)
      assert.equal(7, t:status(3).last)
    end)

  it("does not append its first entry again if that arrives late", function()
    local t = led_by_1(4)
    t:snapshot(3)
    local first = { term = 1, kind = "command", size = 100, time = 1,
      checksum = 1 }
    t:step(3, { kind = "message", message = {
      kind = "append", from = 1, to = 3, term = 2, previous_index = 0,
      previous_term = 0, commit = 0, round = 1, entries = { first } } })
    local answers = t:waiting("append_result")
    assert.is_false(answers[#answers].rejected)
    assert.same({ 6, 6 }, { t:status(3).base, t:status(3).last })
  end)
end)

describe("§7 InstallSnapshot", function()
  it("brings a lagging member up to date", function()
    local t = with_laggard()
    t:heal()
    t:run(100 * MS)
    local status = t:status(3)
    assert.equal(10, status.base)
    assert.same({ 10, 10 }, { status.commit, status.applied })
    t:propose(1, 2)
    t:settle()
    t:run(60 * MS)
    assert.same(t:terms(1), t:terms(3))
    assert.equal(12, t:commit(3))
  end)

  it("is sent once, however often the follower answers", function()
    local t = with_laggard()
    t:heal()
    for _ = 1, 5 do
      t:wait(60 * MS)
      t:tick(1)
      while t:deliver(function(m) return m.kind ~= "image" end) do end
    end
    assert.equal(1, #t:waiting("image"))
  end)

  it("is tried again when it fails", function()
    local t = with_laggard()
    t:heal()
    t:wait(60 * MS)
    t:tick(1)
    while t:deliver(function(m) return m.kind ~= "image" end) do end
    local lost = t:waiting("image")[1]
    t:drop(image)
    t:sent(lost, true)
    assert.equal(1, #t:waiting("image")) -- the snapshot is resent immediately
    t:run(100 * MS)
    assert.equal(10, t:commit(3))
  end)

  it("is not duplicated after a reconnect", function()
    local t = with_laggard()
    t:heal()
    t:wait(60 * MS)
    t:tick(1)
    while not t:waiting("image")[1] do t:deliver() end
    t:step(1, { kind = "link_up", member = 3 })
    assert.equal(1, #t:waiting("image"))
    assert.is_true(t:status(1).members[2].snapshotting)
  end)

  it("is followed by entries, not by a second snapshot", function()
    local t = with_laggard()
    t:heal()
    t:wait(60 * MS)
    t:tick(1)
    while not t:waiting("image")[1] do t:deliver() end
    t:propose(1, 2)
    t:deliver(image)
    assert.equal(0, #t:waiting("image"))
    t:settle()
    assert.same({ 2, 2 }, t:terms(3))
  end)

  it("nothing is acknowledged before it is durable", function()
    local t = with_laggard()
    t:heal()
    t:hold(3)
    t:run(100 * MS)
    assert.equal(0, t:status(3).base)
    for _, member in ipairs(t:status(1).members) do
      if member.id == 3 then
        assert.is_true(member.match < 10)
        assert.is_true(member.snapshotting)
      end
    end
    t:run(2000 * MS) -- meanwhile the member stays a follower
    assert.equal("follower", t:role(3))
    assert.equal(1, t:status(3).leader)
    t:drop()
    t:install(3)
    -- The member reports the finished installation without being asked.
    local answer = t:waiting("append_result")[1]
    assert.same({ 3, 10 }, { answer.from, answer.match_index })
    t:release(3)
    t:run(100 * MS)
    assert.equal(10, t:commit(3))
  end)

  local function installing()
    local t = with_laggard()
    t:heal()
    t:hold(3)
    t:run(100 * MS)
    assert.truthy(t.members[3].must_install)
    return t
  end

  it("keeps the leader in office, but commits nothing", function()
    local t = installing()
    t:isolate(2)
    t:propose(1)
    t:run(2000 * MS)
    assert.same({ "leader", 10 }, { t:role(1), t:commit(1) })
    t:install(3)
    t:release(3)
    t:run(100 * MS)
    assert.equal(11, t:commit(1))
  end)

  it("does not make a new leader repeat its entries", function()
    local t = installing()
    t:transfer(1, 2)
    t:settle()
    t:sync(3) -- the new term
    t:isolate(1)
    t:run(2000 * MS)
    assert.equal("leader", t:role(2))
    t:wait(60 * MS)
    t:tick(2)
    while t:deliver(function(m) return m.kind == "append" end) do end
    local answer = t:waiting("append_result")[1]
    assert.same({ 3, true }, { answer.from, answer.stalled })
    t:deliver()
    assert.same({}, t:waiting "append")
    t:install(3)
    t:release(3)
    t:run(200 * MS)
    assert.same(t:terms(2), t:terms(3))
  end)

  it("changes nothing if it fails", function()
    local t = with_laggard()
    t:heal()
    t:hold(3)
    t:run(100 * MS)
    local before = t:terms(3)
    t:install(3, true)
    assert.same(before, t:terms(3))
    t:release(3)
    t:run(200 * MS)
    if t.members[3].must_install then t:install(3) end
    t:run(200 * MS)
    assert.equal(10, t:commit(3))
  end)

  it("lets the member resume applying entries after a failure", function()
    local t = led_by_1(2, { retained_entries = 0, apply_entries = 1 })
    t:busy(3)
    t:propose(1, 3)
    t:settle()
    t:run(60 * MS)
    assert.same({ 7, 4 }, { t:commit(3), t:status(3).applied })
    t:isolate(3)
    t:propose(1, 3)
    t:settle()
    t:run(60 * MS)
    t:snapshot(1)
    t:snapshot(2)
    t:heal()
    t:hold(3)
    t:wait(60 * MS)
    t:tick(1)
    while not t:waiting("image")[1] do t:deliver() end
    while t:deliver() do end
    assert.truthy(t.members[3].must_install)
    t:free(3)
    -- Nothing more is applied during the installation.
    assert.equal(5, t:status(3).applied)
    t:drop()
    t:isolate(3)
    t:install(3, true)
    assert.equal(7, t:status(3).applied)
  end)

  it("is skipped if the member has already committed its entries", function()
    local t = with_laggard()
    t:heal()
    t:wait(60 * MS)
    t:tick(1)
    while t:deliver(function(m) return m.kind ~= "image" end) do end
    local late = t:waiting("image")[1]
    t:run(100 * MS)
    t:propose(1, 3)
    t:settle()
    t:run(60 * MS)
    assert.equal(13, t:commit(3))
    t:arrive(late) -- the old snapshot arrives again
    assert.is_nil(t.members[3].must_install)
    assert.equal(13, t:commit(3))
    assert.equal(13, t:status(3).last)
  end)

  it("keeps a log that contains the snapshot's last entry", function()
    local t = led_by_1(2)
    t:propose(1, 3)
    t:settle() -- member 3 has all entries, but not the commit index
    assert.equal(4, t:commit(3))
    t:snapshot(1)
    t:arrive { from = 1, to = 3, term = 2,
      image = t.members[1].disk.snapshot }
    assert.equal(0, t:status(3).base)
    assert.equal(7, t:commit(3))
  end)

  it("acknowledges a kept log up to the snapshot's last index", function()
    local t = led_by_1(2)
    t:propose(1, 3)
    t:settle()
    t:snapshot(1)
    t:crash(3)
    -- After the restart, member 3 has all entries but does not know that they
    -- match the leader's log.
    t:start(3)
    t:arrive { from = 1, to = 3, term = 2,
      image = t.members[1].disk.snapshot }
    local answer = t:waiting("append_result")[1]
    assert.same({ 3, 7 }, { answer.from, answer.match_index })
  end)

  it("removes a conflicting entry and all entries after it", function()
    local t = led_by_1(2)
    t:isolate(1)
    t:propose(1, 9) -- no other member receives these entries
    t:elect(2)
    t:propose(2, 2)
    t:settle()
    t:run(60 * MS)
    t:snapshot(2)
    t:snapshot(3)
    t:heal()
    t:run(300 * MS)
    assert.equal(7, t:status(1).base)
    assert.equal(7, t:status(1).last)
    t:propose(2)
    t:settle()
    assert.same(t:terms(2), t:terms(1))
  end)

  -- A snapshot has the term of its last entry. Taking that for the member's
  -- current term was the bug WRaft#118.4 (luaraft bugs).
  it("the current term stays what it was", function()
    local t = with_laggard()
    t:heal()
    t:isolate(1)
    t:elect(2) -- term 3; the snapshot ends in term 2
    t:run(200 * MS)
    assert.equal(3, t:term(3))
    assert.equal(3, t:status(3).term)
    assert.is_true(t:commit(3) >= 10)
  end)

  it("from a deposed leader is refused", function()
    local t = with_laggard()
    t:heal()
    t:wait(60 * MS)
    t:tick(1)
    while t:deliver(function(m) return m.kind ~= "image" end) do end
    local late = t:waiting("image")[1]
    t:drop(image)
    t:isolate(1)
    t:elect(2)
    local _, _, code = t:arrive(late)
    assert.equal("not_leader", code)
  end)

  it("it brings the configuration along", function()
    local t = led_by_1(2)
    t:isolate(3)
    t:add(4)
    t:configure(1, { voters = { 1, 2, 3, 4 } })
    t:settle()
    t:run(60 * MS)
    t:snapshot(1)
    t:snapshot(2)
    t:heal()
    t:run(200 * MS)
    assert.same({ 1, 2, 3, 4 }, t:voters(3))
    t:crash(3)
    t:start(3)
    assert.same({ 1, 2, 3, 4 }, t:voters(3))
  end)

  it("is sufficient to initialise a new member", function()
    local t = led_by_1(8)
    t:snapshot(1)
    t:add(4)
    t:configure(1, { voters = { 1, 2, 3 }, learners = { 4 } })
    t:settle()
    t:run(100 * MS)
    assert.equal(10, t:status(4).base)
    assert.equal(11, t:commit(4))
  end)
end)
