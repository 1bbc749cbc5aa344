-- SPDX-License-Identifier: MIT
--
-- Tests a command that is resent while its first attempt is still in the log.

local harness = require "spec.support.harness"

describe("replica: a retry", function ()
  it("waits for the first attempt, and adds no entry", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    local session = client:open_session()
    local last = cluster:status(1).last
    cluster:hold_disk(1, true)
    client:propose("once", session, 1, 1)
    cluster:run(1000)
    cluster:hang_up(1, 1)
    local again, more = harness.client(cluster, 1, 2),
      harness.client(cluster, 1, 3)
    again:propose("once", session, 1, 1)
    more:propose("once", session, 1, 1)
    cluster:run(1000)
    assert.equal(last + 1, cluster:status(1).last)
    cluster:hold_disk(1, false)
    cluster:settle()
    local results = {}
    for _, answer in ipairs(harness.answers(cluster)) do
      results[answer.connection] = answer.result
    end
    assert.same({ [2] = 1, [3] = 1 }, results)
    assert.same({ "once" }, harness.applied(cluster, 1))
  end)

  it("is answered at once when the command was applied, without an entry",
    function ()
      local cluster = harness.new {}
      local client = harness.client(cluster, 1)
      local session = client:open_session()
      assert.equal(1, client:apply("once", session, 1, 1).result)
      assert.equal("fails", client:apply("fails", session, 2, 1).message)
      local last = cluster:status(1).last
      assert.equal(1, client:apply("once", session, 1, 1).result)
      assert.equal("fails", client:apply("fails", session, 2, 1).message)
      assert.equal(last, cluster:status(1).last)
    end)

  it("waits for the entry that a new leader inherited", function ()
    local cluster = harness.new { members = 3 }
    local old = harness.leader(cluster, 3)
    local client = harness.client(cluster, old)
    local session = client:open_session()
    for id = 1, 3 do
      cluster:hold_machine(id, true)
    end
    client:propose("once", session, 1, 1)
    cluster:run(100000)
    cluster:crash(old)
    cluster:run(2e6)
    local new = harness.leader(cluster, 3)
    local last = cluster:status(new).last
    assert.is_true(cluster:status(new).applied < last)
    local again = harness.client(cluster, new, 2)
    again:propose("once", session, 1, 1)
    cluster:run(1000)
    cluster:hold_machine(new, false)
    cluster:settle()
    assert.equal(last, cluster:status(new).last)
    assert.equal(1, harness.answers(cluster)[1].result)
    assert.same({ "once" }, harness.applied(cluster, new))
  end)

  it("is told 'unknown' when the entry is replaced", function ()
    local cluster = harness.new { members = 3 }
    local old = harness.leader(cluster, 3)
    local client = harness.client(cluster, old)
    local session = client:open_session()
    harness.cut_off(cluster, old, true)
    client:propose("lost", session, 1, 1)
    cluster:run(1000)
    client:propose("lost", session, 1, 1)
    cluster:run(2e6)
    assert.same({}, harness.answers(cluster))
    harness.cut_off(cluster, old, false)
    cluster:run(2e6)
    local answers = harness.answers(cluster)
    assert.same({ "unknown", "unknown" }, { answers[1].code,
      answers[2].code })
    assert.equal(2, #answers)
  end)

  it("is answered with 'unknown' when the member closes", function ()
    local cluster = harness.new { members = 3 }
    local leader = harness.leader(cluster, 3)
    local client = harness.client(cluster, leader)
    local session = client:open_session()
    harness.cut_off(cluster, leader, true)
    for _ = 1, 2 do
      client:propose("waits", session, 1, 1)
      cluster:run(1000)
    end
    cluster:close(leader)
    cluster:run(10e6)
    local answers = harness.answers(cluster)
    assert.equal(2, #answers)
    assert.same({ "unknown", "unknown" }, { answers[1].code, answers[2].code })
  end)
end)
