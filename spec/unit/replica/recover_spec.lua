-- SPDX-License-Identifier: MIT
--
-- Tests recovery from a lost majority. One survivor's directory is converted
-- into the directory of a new single-member cluster.

local core = require "raft.core"
local harness = require "spec.support.harness"
local members_harness = require "spec.support.members_harness"
local probe = require "raft.probe"

local SMALL = { snapshot_bytes = 2 ^ 30, retained_entries = 2,
  segment_bytes = 4096, batch_bytes = 1024 }

-- Creates a cluster, by default of three members, and applies 'count' commands.
local function new(count, given)
  local cluster = harness.new { members = given and given.members or 3,
    voters = given and given.voters, limits = SMALL, hash_interval = 4,
    traces = true }
  local client = harness.client(cluster, harness.leader(cluster, 3), 77)
  for i = 1, count do
    client:propose("command" .. i)
    cluster:settle()
  end
  cluster:run(1e6)
  harness.answers(cluster)
  return cluster, client
end

local function crash(cluster, ...)
  for _, id in ipairs { ... } do
    cluster:crash(id)
  end
end

local function roles_of(value)
  local roles = {}
  for i, member in ipairs(value.members) do
    roles[i] = member[3]
  end
  return roles
end

local function configuration(found)
  return select(2, assert(core.decode(found.survivor.configuration)))
end

local function recover(cluster, id, given)
  local found = probe.recover(cluster, id, given or {})
  assert.equal("ok", found.status, found.text)
  assert.is_true(found.same)
  assert.equal(0, found.leaked)
  return found.survivor, configuration(found)
end

describe("replica: a survivor", function ()
  it("can be inspected without changing its disk", function ()
    local cluster = new(20)
    local before = cluster:status(2)
    crash(cluster, 1, 2, 3)
    local found, value = recover(cluster, 2, { look = true })
    assert.equal(2, found.member)
    assert.equal(before.term, found.term)
    assert.equal(before.last, found.last)
    assert.equal(before.term, found.last_term)
    assert.equal(0, found.snapshot)
    assert.equal(1, found.configuration_index)
    assert.equal(3, #value.members)
    assert.is_nil(value.recovered)
    cluster:start(2) -- the inspection has not affected the member
    assert.equal("up", (cluster:state(2)))
  end)

  it("without its state can be inspected, but not recovered",
    function ()
      local cluster = new(40)
      cluster:snapshot(2)
      cluster:run(1e6)
      local last = cluster:status(2).last
      crash(cluster, 1, 2, 3)
      local name = cluster:files(2):match "snapshot%-%d+"
      assert(cluster:flip(2, name, 520))
      local found, value = recover(cluster, 2, { look = true })
      assert.same({ last, 3 }, { found.last, #value.members })
      assert.equal(name .. ": the block at offset 512 is damaged",
        found.damage)
      local refused = probe.recover(cluster, 2, {})
      assert.same({ "corrupt", found.damage },
        { refused.status, refused.text })
    end)

  it("goes on as the only voter, with all that it had", function ()
    local cluster = new(40)
    local before = cluster:status(2)
    local commands = harness.applied(cluster, 2)
    crash(cluster, 1, 2, 3)
    local old = recover(cluster, 2, { look = true })
    local found, value = recover(cluster, 2)
    assert.equal(old.last + 1, found.last)
    assert.equal(old.term + 1, found.term)
    assert.equal(found.term, found.last_term)
    assert.equal(found.last, found.configuration_index)
    assert.equal(2, found.member)
    assert.not_equal(old.cluster, found.cluster)
    assert.not_equal(old.incarnation, found.incarnation)
    assert.is_true(value.recovered > 0)
    assert.equal(3, value.used)
    assert.same({ 2, 1 }, { value.members[1][1], value.members[1][3] })
    assert.equal(1, #value.members)
    cluster:start(2)
    cluster:run(3e6)
    assert.equal("leader", cluster:status(2).role)
    assert.same(commands, harness.applied(cluster, 2))
    assert.equal(before.result_hash, cluster:status(2).result_hash)
    assert.equal(41, harness.client(cluster, 2):apply("more").result)
  end)

  it("keeps only the part of a batch that follows the snapshot", function ()
    local cluster = harness.new { members = 3, limits = { retained_entries = 1,
      apply_entries = 2, apply_bytes = 2 ^ 20 } }
    local client = harness.client(cluster, harness.leader(cluster, 3))
    cluster:hold_machine(2, true)
    for i = 1, 9 do -- proposed together, so they form one batch
      client:propose("command" .. i)
    end
    cluster:run(1e6)
    assert(cluster:snapshot(2))
    cluster:hold_machine(2, false)
    cluster:run(1e6)
    local before = cluster:status(2)
    local commands = harness.applied(cluster, 2)
    assert.is_true(before.snapshot > 3 and before.snapshot < before.last,
      before.snapshot)
    crash(cluster, 1, 2, 3)
    local found = recover(cluster, 2)
    assert.equal(before.last + 1, found.last)
    cluster:start(2)
    cluster:run(3e6)
    assert.same(commands, harness.applied(cluster, 2))
  end)

  it("becomes a new cluster each time, with the newest last entry",
    function ()
      local cluster = new(5)
      crash(cluster, 1, 2, 3)
      local old = recover(cluster, 2, { look = true })
      local first, value = recover(cluster, 2)
      local second, again = recover(cluster, 2)
      assert.not_equal(first.cluster, second.cluster)
      assert.equal(tonumber(old.incarnation, 16), value.recovered)
      assert.equal(tonumber(first.incarnation, 16), again.recovered)
      assert.equal(old.last_time + 1, first.last_time)
      assert.equal(old.last_time + 2, second.last_time)
    end)

  it("commits its own unreplicated entries, but none of other members",
      function ()
    local cluster, client = new(10)
    local leader = harness.leader(cluster, 3)
    local other = leader % 3 + 1
    harness.cut_off(cluster, leader, true)
    client:propose "only here"
    cluster:settle()
    assert.equal(10, #harness.applied(cluster, leader))
    crash(cluster, 1, 2, 3)
    recover(cluster, leader)
    cluster:start(leader)
    cluster:run(3e6)
    assert.equal("only here", harness.applied(cluster, leader)[11])
    recover(cluster, other)
    cluster:start(other)
    cluster:run(3e6)
    assert.equal(10, #harness.applied(cluster, other))
  end)

  it("§6.3 keeps its sessions", function ()
    local cluster = new(3)
    local leader = harness.leader(cluster, 3)
    local client = harness.client(cluster, leader)
    local session = client:open_session()
    local first = client:apply("once", session, 1, 1).result
    cluster:run(1e6)
    crash(cluster, 1, 2, 3)
    recover(cluster, leader)
    cluster:start(leader)
    cluster:run(3e6)
    client = harness.client(cluster, leader, 2)
    assert.equal(first, client:apply("once", session, 1, 1).result)
    assert.equal(first + 1, client:apply("next", session, 2, 1).result)
  end)

  it("keeps its snapshot and the entries after it", function ()
    local cluster, client = new(30)
    local leader = harness.leader(cluster, 3)
    local session = harness.client(cluster, leader):open_session()
    assert.equal(31,
      harness.client(cluster, leader):apply("once", session, 1, 1).result)
    assert.is_true(cluster:snapshot(leader))
    assert.is_true(cluster:status(leader).base > 20)
    for i = 1, 5 do
      client:propose("later" .. i)
      cluster:settle()
    end
    local commands = harness.applied(cluster, leader)
    local snapshot = cluster:status(leader).snapshot
    crash(cluster, 1, 2, 3)
    local found = recover(cluster, leader)
    assert.equal(snapshot, found.snapshot)
    cluster:start(leader)
    cluster:run(3e6)
    assert.equal(snapshot, cluster:status(leader).snapshot)
    assert.equal(snapshot, cluster:status(leader).base)
    assert.same(commands, harness.applied(cluster, leader))
    assert.equal(31,
      harness.client(cluster, leader, 2):apply("once", session, 1, 1).result)
    assert.equal(37, harness.client(cluster, leader, 2):apply "new".result)
  end)

  -- Returns a crashed cluster in which the snapshot of member 1 has the term
  -- with these eight bytes, at offset 48 (wal/snapshot/format.h).
  local function with_snapshot_term(term)
    local cluster = new(5)
    assert.is_true(cluster:snapshot(1))
    crash(cluster, 1, 2, 3)
    local name = cluster:files(1):match "snapshot%-%d+"
    local bytes = cluster:read(1, name)
    cluster:write(1, name,
      probe.wal_seal_head(bytes:sub(1, 48) .. term .. bytes:sub(57), true))
    return cluster
  end

  it("continues after the term of a snapshot that is ahead of its log",
    function ()
      local cluster = with_snapshot_term "\9\0\0\0\0\0\0\0"
      assert.equal(10, recover(cluster, 1).term)
    end)

  it("is refused if no term can follow its own", function ()
    local found = probe.recover(with_snapshot_term(("\255"):rep(8)), 1, {})
    assert.equal("corrupt", found.status)
    assert.matches("expected a term from 1", found.text)
  end)
end)

-- ---- configurations ---------------------------------------------------------

describe("replica: a survivor whose configuration is", function ()
  it("joint replaces both voter sets", function ()
    local cluster, leader, operator = members_harness.new(6)
    local learners = members_harness.members { 4, 5, 6 }
    assert.is_table(members_harness.set(cluster, operator,
      { voters = { 1, 2, 3 }, learners = learners }).result)
    cluster:run(1e6)
    for id = 1, 3 do -- of the old voters, only the leader stores the change
      cluster:hold_disk(id, id ~= leader)
    end
    operator:administer("set_members", { { voters = { 4, 5, 6 } } })
    cluster:run(1e5)
    crash(cluster, 1, 2, 3, 4, 5, 6)
    local _, before = recover(cluster, leader, { look = true })
    assert.same({ 4, 4, 4, 1, 1, 1 }, roles_of(before))
    local found, value = recover(cluster, leader)
    assert.same({ leader, 1 }, { value.members[1][1], value.members[1][3] })
    assert.equal(1, #value.members)
    assert.equal(6, value.used)
    cluster:start(leader)
    cluster:run(3e6)
    assert.equal("leader", cluster:status(leader).role)
    assert.is_true(cluster:status(leader).commit > found.last)
    assert.same({ leader }, members_harness.voters(cluster, leader))
  end)

  it("uncommitted uses that configuration, whose ids stay reserved", function ()
    local cluster, leader, operator = members_harness.new(4)
    assert.is_table(members_harness.set(cluster, operator, {
      voters = { 1, 2, 3 },
      learners = { { 4, members_harness.address(4) } } }).result)
    cluster:run(1e6)
    for id = 1, 4 do
      cluster:cut(leader, id, true)
    end
    operator:administer("set_members", { { voters = { 1, 2, 3 } } })
    cluster:run(1e5)
    crash(cluster, 1, 2, 3, 4)
    local old, before = recover(cluster, leader, { look = true })
    assert.equal(old.last, old.configuration_index)
    assert.equal(3, #before.members)
    local _, value = recover(cluster, leader)
    assert.equal(1, #value.members)
    assert.equal(4, value.used)
  end)

  it("one in which it is a learner becomes a voter", function ()
    local cluster, _, operator = members_harness.new(4)
    assert.is_table(members_harness.set(cluster, operator, {
      voters = { 1, 2, 3 },
      learners = { { 4, members_harness.address(4) } } }).result)
    cluster:run(1e6)
    crash(cluster, 1, 2, 3, 4)
    local _, value = recover(cluster, 4)
    assert.same({ 4, "host:4", 1 }, value.members[1])
    cluster:start(4)
    cluster:run(3e6)
    assert.equal("leader", cluster:status(4).role)
  end)

  it("one that it is not in: it is refused", function ()
    local cluster = harness.new { members = 4, voters = 3 }
    crash(cluster, 1, 2, 3, 4)
    local found = probe.recover(cluster, 4, {})
    assert.same({ "not_found", true }, { found.status, found.same })
    assert.equal("expected a member of its own configuration, that of entry "
      .. "1; member 4 is none", found.text)
  end)
end)

describe("replica: members of the old cluster", function ()
  it("are refused by the survivor, and refuse it", function ()
    local cluster = new(10)
    local leader = harness.leader(cluster, 3)
    local other = leader % 3 + 1
    crash(cluster, 1, 2, 3)
    local found = recover(cluster, leader)
    cluster:start(leader)
    cluster:run(3e6)
    cluster:traces()
    cluster:start(other)
    cluster:run(3e6)
    local said = cluster:traces()
    assert.matches("replica.refused peer=" .. other .. " code=wrong_cluster",
      said, 1, true)
    assert.equal("leader", cluster:status(leader).role)
    assert.equal(0, cluster:status(other).leader)
    assert.is_true(cluster:status(leader).last > found.last)
    -- The survivor still applies commands after the refusal.
    assert.equal(11, harness.client(cluster, leader):apply("more").result)
    -- The member of the old cluster has no leader, so it applies nothing.
    assert.same({}, harness.applied(cluster, other))
  end)
end)
