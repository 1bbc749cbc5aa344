-- SPDX-License-Identifier: MIT
--
-- When a waiting query runs again, and when it ends. In the test machine the
-- query "waitN" waits for topic N, which the commands "wakeN" and "doneN" wake.
-- After "doneN" no query waits. Topic 1 stands for any topic.

local harness = require "spec.support.harness"

local MS, SECOND = 1e3, 1e6

describe("replica: a waiting query", function ()
  local cluster, leader, follower

  local function open(limits)
    cluster = harness.new { members = 3, limits = limits }
    leader = harness.leader(cluster, 3)
    follower = leader % 3 + 1
  end

  before_each(open)

  local function send(id, question, read, bounds, name)
    bounds = bounds or { wait_us = 30 * SECOND }
    harness.client(cluster, id, 7, name):send("query",
      { question, read, bounds })
    cluster:settle()
  end

  local function propose(command)
    harness.client(cluster, leader, 1):propose(command)
    cluster:settle()
  end

  -- Returns the results or error codes of the queries that have ended.
  local function ended()
    local list = {}
    for _, answer in ipairs(harness.answers(cluster)) do
      if answer.connection == 7 then
        list[#list + 1] = answer.code or answer.result
      end
    end
    return list
  end

  local function status(id)
    return harness.client(cluster, id, 9):ask("status", {}).result
  end

  local function runs()
    return cluster:status(leader).queries_run
  end

  it("runs again only for later wakes of its own topic", function ()
    propose "wake2"
    send(leader, "wait2", "linear")
    propose "wake3"
    assert.equal(1, runs())
    propose "wake2"
    assert.equal(2, runs())
  end)

  it("for any topic is woken by each", function ()
    send(leader, "wait1", "linear")
    propose "done3"
    assert.same({ 1 }, ended())
  end)

  it("keeps its place at the limit waits when it parks again", function ()
    open { waits = 1 }
    send(leader, "wait2", "linear")
    propose "wake2"
    assert.same({}, ended())
  end)

  it("ends on time, and its wait is no latency", function ()
    send(leader, "wait2", "linear", { wait_us = 1020 * MS })
    cluster:run(1019 * MS)
    assert.same({}, ended())
    cluster:run(2 * MS)
    assert.same({ 0 }, ended())
    assert.is_true(status(leader).query_total_us < 10 * MS)
  end)

  it("needs no further event if its wait ends in a long turn", function ()
    cluster = harness.new { members = 1 }
    send(1, "wait2", "linear", { wait_us = 20 * MS })
    cluster:flush_late(1, 20 * MS)
    cluster:step_machine(1)
    assert.same({ 0 }, ended())
  end)

  it("at a leader ends when that hears of its successor", function ()
    send(leader, "wait2", "linear")
    cluster:cut(follower, leader, true, true) -- so it misses the election
    harness.client(cluster, leader, 2):order("transfer", { follower })
    assert.equal("leader", cluster:status(leader).role)
    cluster:cut(follower, leader, false)
    harness.client(cluster, follower, 1):propose "command"
    cluster:run(200 * MS)
    assert.same({ "not_leader" }, ended())
  end)

  it("ends with a new read index", function ()
    send(follower, "wait2", "follower", { wait_us = 50 * MS })
    harness.cut_off(cluster, follower, true)
    propose "done2"
    cluster:run(2 * SECOND)
    assert.same({ "not_leader" }, ended())
  end)

  it("is dropped when its connection closes", function ()
    send(leader, "wait2", "linear")
    assert.equal(1, status(leader).waiting_reads)
    cluster:hang_up(leader, 7)
    cluster:run(200 * MS)
    assert.equal(0, status(leader).waiting_reads)
  end)

  it("at a follower does not wait for the next heartbeat", function ()
    send(follower, "wait2", "follower")
    propose "done2"
    cluster:run(2 * MS)
    assert.same({ 1 }, ended())
  end)

  it("shares a run only with equal queries of the same client", function ()
    cluster:set_query_us(leader, SECOND) -- so the machine gets one at a time
    send(leader, "first", "linear")
    for _, one in ipairs { { "wait2", "ann" }, { "wait1", "ann" },
                           { "wait2", "bob" }, { "wait2", "ann" } } do
      send(leader, one[1], "linear", nil, one[2])
    end
    local before = runs()
    propose "done2"
    assert.same({ 0, 1, 1, 1, 1 }, ended())
    assert.equal(3, runs() - before)
  end)

  -- The machine tells an admin more, for example in timers.failed.
  it("shares no run of an admin with another role of that name", function ()
    cluster:set_query_us(leader, SECOND)
    send(leader, "first", "linear")
    local admin = harness.client(cluster, leader, 7, "ann")
    for _ = 1, 2 do
      admin:administer("query", { "wait2", "linear", { wait_us = SECOND } })
      send(leader, "wait2", "linear", nil, "ann")
    end
    local before = runs()
    propose "done2"
    assert.same({ 0, 1, 1, 1, 1 }, ended())
    assert.equal(2, runs() - before)
  end)

  -- Such an entry does not reach the machine, but it advances the time, by
  -- which a key may have expired.
  it("shares no run that has missed an entry before it", function ()
    cluster:set_query_us(leader, SECOND)
    send(leader, "first", "linear")
    cluster:hold_machine(leader, true)
    send(leader, "q", "linear")
    harness.client(cluster, leader, 2):open_session()
    send(leader, "q", "linear")
    local before = runs()
    cluster:hold_machine(leader, false)
    cluster:settle()
    assert.equal(2, runs() - before)
  end)

  describe("for an index", function ()
    local function next_index(more)
      more.index, more.wait_us = cluster:status(leader).last + 1, SECOND
      return more
    end

    it("is answered as soon as that is applied", function ()
      send(leader, "q", "stale", next_index {})
      propose "command"
      assert.same({ 1 }, ended())
    end)

    it("fails at the end of its wait", function ()
      send(leader, "q", "stale", next_index {})
      cluster:run(SECOND + 20 * MS)
      assert.same({ "too_stale" }, ended())
    end)

    it("must then still meet its maximum age", function ()
      send(follower, "q", "stale", next_index { max_age_us = 1 })
      cluster:hold_machine(follower, true)
      propose "command"
      cluster:run(100 * MS)
      harness.cut_off(cluster, follower, true)
      cluster:hold_machine(follower, false)
      cluster:run(2 * SECOND)
      assert.same({ "too_stale" }, ended())
    end)
  end)
end)
