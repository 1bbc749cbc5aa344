-- SPDX-License-Identifier: MIT

local core = require "raft.core"
local harness = require "spec.support.harness"
local members_harness = require "spec.support.members_harness"

describe("replica: reads", function ()
  it("§6.4 see everything that was committed before them", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    cluster:hold_machine(1, true)
    for _ = 1, 5 do
      client:propose "command"
      -- The machine runs the first request while the others wait.
      cluster:settle()
    end
    local read = client:send("query", { "question", "linear" })
    cluster:settle()
    assert.same({}, harness.answers(cluster))
    cluster:hold_machine(1, false)
    cluster:settle()
    local answers = harness.answers(cluster)
    assert.same({ read, 5 }, { answers[6].id, answers[6].result })
  end)

  it("are answered in any number", function ()
    local cluster = harness.new { members = 3 }
    local client = harness.client(cluster, harness.leader(cluster, 3))
    for i = 1, 200 do
      client:send("query", { "question", i % 2 == 0 and "linear" or "stale" })
    end
    cluster:settle()
    local seen = {}
    for _, answer in ipairs(harness.answers(cluster)) do
      assert.is_nil(seen[answer.id])
      seen[answer.id] = answer.result
    end
    assert.equal(200, #seen)
  end)

  it("that may be stale are answered by everyone, at once", function ()
    local cluster = harness.new { members = 3 }
    local leader = harness.leader(cluster, 3)
    assert.equal(1, harness.client(cluster, leader):apply("command").result)
    cluster:run(1e6)
    for id = 1, 3 do
      harness.cut_off(cluster, id, true)
    end
    for id = 1, 3 do
      assert.equal(1, harness.client(cluster, id, 5):query("q", "stale").result)
    end
  end)

  it("are not answered by a leader that was replaced", function ()
    local cluster = harness.new { members = 3 }
    local old = harness.leader(cluster, 3)
    local client = harness.client(cluster, old)
    harness.cut_off(cluster, old, true)
    local read = client:send("query", { "question", "linear" })
    cluster:settle()
    assert.same({}, harness.answers(cluster))
    cluster:run(3e6)
    local answers = harness.answers(cluster)
    assert.same({ read, "not_leader" }, { answers[1].id, answers[1].code })
  end)

  it("confirm leadership unless they request a lease", function ()
    local cluster, leader, operator = members_harness.new(3)
    assert.is_table(members_harness.set(cluster, operator,
      { lease_us = 400000 }).result)
    cluster:run(1e6)
    harness.cut_off(cluster, leader, true)
    local client = harness.client(cluster, leader, 9)
    client:greet()
    local read = client:send("query", { "question", "lease" })
    client:send("query", { "question", "linear" })
    cluster:settle()
    local answers = harness.answers(cluster)
    assert.same({ 1, read }, { #answers, answers[1] and answers[1].id })
  end)

  it("are bounded in number", function ()
    local cluster = harness.new { limits = { reads = 4 } }
    local client = harness.client(cluster, 1)
    client:greet()
    cluster:hold_machine(1, true)
    for _ = 1, 4 do
      client:send("query", { "question", "stale" })
    end
    local refused = client:query "question"
    assert.equal("overloaded", refused.code)
    assert.is_true(refused.detail.retry_ms > 0)
    cluster:hold_machine(1, false)
    cluster:settle()
    assert.equal(4, #harness.answers(cluster))
    assert.equal(0, client:query("question").result)
  end)

  it("leave no results behind", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    for _ = 1, 1000 do
      client:query "question"
    end
    local kept = select(4, cluster:memory(1))
    assert.is_true(kept <= 64, kept)
  end)

  it("that fail say what the machine said", function ()
    local cluster = harness.new {}
    local answer = harness.client(cluster, 1):query "fails to read"
    assert.same({ "apply_failed", "fails to read" },
      { answer.code, answer.message })
    assert.equal("up", (cluster:state(1)))
  end)
end)

describe("replica: status", function ()
  it("is a page that a person can read", function ()
    local cluster = harness.new { members = 3 }
    local leader = harness.leader(cluster, 3)
    local client = harness.client(cluster, leader)
    client:open_session()
    local page = client:ask("status", {}).result
    assert.equal(leader, page.id)
    assert.equal("test", page.name)
    assert.equal("leader", page.role)
    assert.equal("host:" .. leader, page.leader_address)
    assert.equal(page.last, page.applied)
    assert.equal(1, page.sessions)
    assert.equal(16, #page.cluster)
    assert.equal(16, #page.result_hash)
    assert.equal(16, #page.batch_records)
    assert.same({ 0, 0, true }, { page.log_base, page.snapshot_index,
      page.takes_snapshots })
    assert.is_true(page.syncs > 0)
    assert.equal(3, #page.members)
    for id, member in ipairs(page.members) do
      assert.equal(id, member.id)
      assert.equal("host:" .. id, member.address)
      if id ~= leader then
        assert.equal(page.last, member.match)
        assert.is_number(member.heard_ms_ago)
      end
    end
  end)

  it("is one canonical value", function ()
    local cluster = harness.new {}
    harness.client(cluster, 1):send("status", {})
    local raw = cluster:answers()[1].bytes
    local _, response = core.decode(raw)
    assert.equal(1, response[4].id)
    assert.equal(raw, (select(2, core.encode(response))))
  end)

  it("has the state hash on request, at an index, equal everywhere",
    function ()
      local cluster = harness.new { members = 3 }
      harness.client(cluster, harness.leader(cluster, 3)):apply "command"
      cluster:run(1e6)
      local hashes = {}
      for id = 1, 3 do
        local page = harness.client(cluster, id, 4):ask("status",
          { "state_hash" }).result
        assert.equal(page.applied, page.state_hash_index)
        hashes[page.state_hash] = true
      end
      assert.is_truthy(next(hashes))
      assert.is_nil(next(hashes, next(hashes)))
    end)

  it("names the index of the state hash while a batch is applied",
    function ()
      local cluster = harness.new {}
      local client = harness.client(cluster, 1)
      cluster:hold_machine(1, true)
      client:propose "command"
      cluster:settle()
      client:send("status", { "state_hash" })
      cluster:settle()
      cluster:hold_machine(1, false)
      cluster:settle()
      local page = harness.answers(cluster)[2].result
      assert.equal(cluster:status(1).applied, page.state_hash_index)
      local again = client:ask("status", { "state_hash" }).result
      assert.equal(again.state_hash, page.state_hash)
    end)
end)

describe("replica: stalls", function ()
  it("of the machine are seen, traced and shown", function ()
    local cluster = harness.new { traces = true,
      limits = { apply_stall_us = 1000000 } }
    local client = harness.client(cluster, 1)
    cluster:hold_machine(1, true)
    client:propose "command"
    cluster:run(9e5)
    assert.is_false(cluster:status(1).stalled)
    cluster:run(2e5)
    assert.is_true(cluster:status(1).stalled)
    assert.is_truthy(cluster:traces():find("replica.stall what=apply", 1, true))
    assert.is_true(client:ask("status", {}).result.apply_stalled)
    cluster:hold_machine(1, false)
    cluster:run(1e5)
    assert.is_false(cluster:status(1).stalled)
  end)

  it("are measured from the oldest unapplied commit", function ()
    local cluster = harness.new { limits = { apply_stall_us = 1000000,
      apply_entries = 32, backlog_us = 1e7 } }
    local client = harness.client(cluster, 1)
    cluster:hold_machine(1, true)
    for _ = 1, 150 do
      client:propose "command"
      cluster:run(5000)
    end
    while cluster:status(1).applied < 128 do
      assert.is_true(cluster:step_machine(1))
    end
    cluster:run(700000)
    -- The backlog began 1.45 s ago, but the entries that are still unapplied
    -- have waited only about 0.8 s, which is not yet a stall.
    assert.is_false(cluster:status(1).stalled)
    cluster:run(300000)
    for _ = 1, 100 do -- new commands do not reset the stall
      assert.is_true(cluster:status(1).stalled)
      cluster:run(20000)
      client:propose "command"
    end
  end)

  it("of the disk are seen, traced, shown, and told to the leader",
    function ()
      local cluster = harness.new { members = 3, traces = true,
        limits = { sync_stall_us = 300000 } }
      local leader = harness.leader(cluster, 3)
      local slow = leader % 3 + 1
      local client = harness.client(cluster, leader)
      cluster:hold_disk(slow, true)
      assert.equal(1, client:apply("command").result)
      cluster:run(2e5)
      assert.is_false(cluster:status(slow).stalled)
      cluster:run(3e5)
      assert.is_true(cluster:status(slow).stalled)
      assert.is_truthy(cluster:traces():find("replica.stall what=sync", 1,
        true))
      local page = client:ask("status", {}).result
      assert.is_true(page.members[slow].stalled)
      assert.is_false(page.members[slow % 3 + 1].stalled or false)
      cluster:hold_disk(slow, false)
      cluster:run(3e5)
      assert.is_false(cluster:status(slow).stalled)
    end)

  it("of the disk are detected while new writes keep arriving", function ()
    local cluster = harness.new { members = 3,
      limits = { sync_stall_us = 300000 } }
    local leader = harness.leader(cluster, 3)
    local slow = leader % 3 + 1
    local client = harness.client(cluster, leader)
    cluster:hold_disk(slow, true)
    for _ = 1, 5 do
      client:apply "command"
      cluster:run(1e5)
    end
    assert.is_true(cluster:status(slow).stalled)
  end)
end)
