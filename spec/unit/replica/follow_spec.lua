-- SPDX-License-Identifier: MIT
--
-- When a followed query runs again. The test machine answers each query with
-- the number of commands that it has applied.

local harness = require "spec.support.harness"

local MS, SECOND = 1e3, 1e6

describe("replica: a followed query", function ()
  local cluster, leader, follower

  local function open(limits)
    cluster = harness.new { members = 3, limits = limits }
    leader = harness.leader(cluster, 3)
    follower = leader % 3 + 1
    cluster:run(SECOND)
  end

  before_each(open)

  local function send(id, cursor, wait_us, question)
    harness.client(cluster, id, 7):send("query", { question or "count",
      "follower", { follow = cursor, wait_us = wait_us or 30 * SECOND } })
    cluster:settle()
  end

  local function propose()
    harness.client(cluster, leader, 1):propose "command"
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

  local function first_cursor()
    send(leader, "")
    return ended()[1].cursor
  end

  it("never runs again in an idle cluster, at any member", function ()
    local cursor = first_cursor()
    send(follower, cursor, SECOND)
    cluster:run(2 * SECOND)
    assert.same({ { changed = false, cursor = cursor } }, ended())
    assert.equal(0, cluster:status(follower).queries_run)
  end)

  it("runs if the cursor is that of another query", function ()
    send(leader, first_cursor(), nil, "fail")
    assert.same({ "apply_failed" }, ended())
  end)

  it("sends only a changed answer, and before the next heartbeat", function ()
    send(follower, first_cursor())
    harness.client(cluster, leader, 1):send("open_session", {})
    cluster:run(SECOND)
    assert.equal(1, cluster:status(follower).queries_run)
    assert.same({}, ended())
    propose()
    cluster:run(2 * MS)
    assert.equal(1, ended()[1].answer)
  end)

  it("pays for its work, and not for a pause of the process", function ()
    -- Returns whether a change arrives within 1 s after a rerun of 4 s.
    local function is_prompt(idle_us)
      open()
      send(leader, first_cursor())
      cluster:set_query_us(leader, 4 * SECOND, idle_us)
      propose()
      cluster:run(2 * MS)
      cluster:set_query_us(leader, 0)
      send(leader, ended()[1].cursor)
      propose()
      cluster:run(SECOND)
      return #ended() == 1
    end
    assert.is_false(is_prompt(0))
    assert.is_true(is_prompt(4 * SECOND))
  end)

  it("takes turns in a quarter of the time, if all answers change", function ()
    local cursor, count = first_cursor(), 0
    cluster:set_query_us(leader, MS)
    for _ = 1, 10 do
      send(leader, cursor)
    end
    for _ = 1, 500 do
      propose()
      for _, result in ipairs(ended()) do
        count = count + 1
        send(leader, result.cursor)
      end
      cluster:run(2 * MS)
    end
    assert.is_true(count > 150 and count <= 250, count)
  end)

  it("runs at its turn, or at the end of a shorter wait", function ()
    local cursor = first_cursor()
    cluster:set_query_us(leader, 10 * MS)
    propose()
    send(leader, cursor) -- the next turn is in 30 ms
    ended()
    send(leader, cursor)
    send(leader, cursor, 15 * MS)
    for _, count in ipairs { 0, 1, 1 } do
      cluster:run(11 * MS)
      assert.equal(count, #ended())
    end
  end)

  it("leaves a member that is cut off, and never goes back there", function ()
    send(follower, first_cursor())
    harness.cut_off(cluster, follower, true)
    propose()
    send(follower, first_cursor())
    cluster:run(5 * SECOND)
    assert.same({ "not_leader", "not_leader" }, ended())
  end)

  it("leaves a member whose disk hangs, also before its turn", function ()
    local outdated = first_cursor()
    propose()
    cluster:set_query_us(follower, 2 * SECOND)
    send(follower, outdated) -- the next turn is in 8 s
    local current = ended()[1].cursor
    send(follower, current)
    send(follower, outdated)
    cluster:hold_disk(follower, true)
    propose()
    cluster:run(3 * SECOND)
    assert.same({ "not_leader", "not_leader" }, ended())
  end)

  it("is refused at the limit waits, and with a wrong cursor", function ()
    open { waits = 1 }
    local cursor = first_cursor()
    for _, one in ipairs { cursor, cursor, 1, cursor .. "0", ("g"):rep(32) } do
      send(leader, one)
    end
    assert.same({ "overloaded", "malformed", "malformed", "malformed" },
      ended())
  end)
end)
