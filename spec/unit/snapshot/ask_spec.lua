-- SPDX-License-Identifier: MIT
--
-- Tests two requests: an operator's request for a snapshot, and a joining
-- member's request for entry 1, which must work even after compaction.

local harness = require "spec.support.harness"

local LIMITS = { snapshot_bytes = 2 ^ 30, retained_entries = 2,
  segment_bytes = 4096, batch_bytes = 1024 }

local function new(members)
  return harness.new { members = members, limits = LIMITS, hash_interval = 4 }
end

local fill = harness.fill

describe("replica: an operator who asks for a snapshot", function ()
  local function ask(cluster)
    local answer = harness.client(cluster, 1, 9):order("snapshot", {})
    return answer and (answer.code or answer.result.index), answer
  end

  it("is told its index when it is on the disk", function ()
    local cluster = new()
    fill(cluster, 1, 5)
    cluster:hold_disk(1, true)
    local client = harness.client(cluster, 1, 9)
    client:administer("snapshot", {})
    cluster:run(1e5)
    assert.same({}, harness.answers(cluster))
    cluster:hold_disk(1, false)
    cluster:settle()
    assert.equal(cluster:status(1).applied,
      harness.answers(cluster)[1].result.index)
    assert.equal(cluster:status(1).applied, cluster:status(1).snapshot)
  end)

  it("is told that there is nothing new, and that one is under way",
    function ()
      local cluster = new()
      fill(cluster, 1, 5)
      local index = ask(cluster)
      local code, answer = ask(cluster)
      assert.equal("exists", code)
      assert.equal("nothing was applied since the snapshot of entry "
        .. index, answer.message)
      fill(cluster, 1, 1)
      cluster:hold_disk(1, true)
      local other = harness.client(cluster, 1, 10)
      other:administer("snapshot", {})
      code, answer = ask(cluster)
      assert.equal("busy", code)
      assert.equal("a snapshot is being taken already", answer.message)
      cluster:hold_disk(1, false)
      cluster:settle()
      assert.equal(index + 1, harness.answers(cluster)[1].result.index)
    end)

  it("always gets an error for a machine without snapshots",
    function ()
      local cluster = new()
      cluster:bare_machine(1, true)
      fill(cluster, 1, 5)
      assert.equal("no_method", (ask(cluster)))
      local code, answer = ask(cluster)
      assert.equal("no_method", code)
      assert.equal("the machine takes no snapshots: expected the methods "
        .. "'snapshot' and 'restore'", answer.message)
    end)

  it("is told why it failed", function ()
    local cluster = new()
    fill(cluster, 1, 5)
    cluster:fail_disk(1, "write", 1)
    local code, answer = ask(cluster)
    assert.equal("io", code)
    assert.matches("^snapshot%-new: write at offset %d+ failed: ",
      answer.message)
    assert.equal(cluster:status(1).applied, (ask(cluster)))
  end)

  it("must use the admin interface, without extra parameters", function ()
    local cluster = new()
    fill(cluster, 1, 5)
    local client = harness.client(cluster, 1, 9)
    assert.equal("malformed", client:order("snapshot", { 1 }).code)
    assert.equal("denied", client:ask("snapshot", {}).code)
    assert.equal(0, cluster:status(1).snapshot)
  end)
end)

describe("replica: large sessions", function ()
  it("are encoded in steps, during which nothing is applied",
    function ()
      local cluster = harness.new { limits = { snapshot_bytes = 2 ^ 30 } }
      local client = harness.client(cluster, 1)
      local session = client:open_session()
      for i = 1, 300 do -- each result is 1000 times as long as its command
        assert.is_nil(client:apply("big!", session, i, 1).code)
      end
      assert.is_true(cluster:status(1).session_bytes > 1200000)
      local before = cluster:status(1).applied
      assert.is_true(cluster:snapshot(1))
      client:propose "later"
      cluster:settle()
      assert.equal(0, cluster:status(1).snapshot)
      assert.equal(before, cluster:status(1).applied)
      cluster:run(1e6)
      assert.equal(before, cluster:status(1).snapshot)
      assert.equal(before + 1, cluster:status(1).applied)
      cluster:crash(1)
      cluster:start(1)
      cluster:run(2e6)
      assert.is_true(cluster:status(1).session_bytes > 1200000)
    end)
end)

describe("replica: a joining member", function ()
  local function first(cluster, id)
    return harness.client(cluster, id, 8):ask("first_entry", {})
  end

  it("gets entry 1 from a compacted log, also after a restart", function ()
    local cluster = new()
    local before = first(cluster, 1).result
    assert.is_string(before)
    fill(cluster, 1, 20)
    cluster:snapshot(1)
    assert.is_true(cluster:status(1).base > 10)
    assert.equal(before, first(cluster, 1).result)
    for _ = 1, 2 do
      cluster:crash(1)
      cluster:start(1)
      cluster:run(2e6)
      assert.is_true(cluster:status(1).base > 10)
      assert.equal(before, first(cluster, 1).result)
      fill(cluster, 1, 20)
      cluster:snapshot(1)
    end
  end)

  it("gets entry 1 from a member that started from a snapshot", function ()
    local cluster = new(3)
    local leader = harness.leader(cluster, 3)
    local away = leader % 3 + 1
    local before = first(cluster, leader).result
    harness.cut_off(cluster, away, true)
    fill(cluster, leader, 20)
    cluster:snapshot(leader)
    harness.cut_off(cluster, away, false)
    cluster:run(3e6)
    assert.is_true(cluster:status(away).base > 10)
    assert.equal(before, first(cluster, away).result)
    cluster:crash(away)
    cluster:start(away)
    cluster:run(2e6)
    assert.equal(before, first(cluster, away).result)
  end)

  it("must retry if nothing is applied yet", function ()
    local cluster = harness.new { members = 3, limits = LIMITS }
    for id = 1, 3 do
      cluster:crash(id)
    end
    cluster:start(1)
    cluster:run(1e6)
    local answer = first(cluster, 1)
    assert.same({ "busy", "nothing is committed here yet, try again later" },
      { answer.code, answer.message })
  end)
end)
