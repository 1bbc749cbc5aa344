-- SPDX-License-Identifier: MIT
--
-- Tests the commands that wait outside the log while the machine is behind.
-- With a backlog of 1 us, the log takes one command of each class at a time.

local Forwarding = require "spec.support.forwarding"
local harness = require "spec.support.harness"

local LONG = ("x"):rep(100) -- of another class than a short command
local KEEP = 1 -- enum replica_abandoned

local function behind(limits, members, abandoned)
  limits.backlog_us = 1
  local cluster = harness.new { limits = limits, members = members,
    abandoned = abandoned }
  local leader = harness.leader(cluster, members)
  cluster:hold_machine(leader, true)
  return cluster, harness.client(cluster, leader, 1),
    harness.client(cluster, leader, 2)
end

local function send(client, ...)
  for _, command in ipairs { ... } do
    client:propose(command)
  end
end

local function catch_up(cluster)
  cluster:hold_machine(1, false)
  cluster:run(1000)
  assert.equal(0, cluster:status(1).pending_proposals)
  return harness.applied(cluster, 1)
end

local function codes(cluster)
  local list = {}
  for i, answer in ipairs(harness.answers(cluster)) do
    list[i] = answer.code or "ok"
  end
  return list
end

describe("replica: commands that wait for the machine", function ()
  it("keep the order of each connection, and take turns", function ()
    local cluster, a, b = behind {}
    send(a, "a1", "a2", "a3", "a" .. LONG)
    send(b, "b" .. LONG, "b1", "b2")
    assert.equal(7, cluster:status(1).pending_proposals)
    assert.same({ "a1", "b" .. LONG, "a2", "b1", "a3", "a" .. LONG, "b2" },
      catch_up(cluster))
  end)

  it("are applied after their client has closed its session and left",
    function ()
      local cluster, a = behind {}
      local session = a:open_session()
      for i = 1, 3 do
        a:propose("a" .. i, session, i, 1)
      end
      a:send("close_session", { session })
      cluster:hang_up(1, 1)
      send(a, LONG) -- a new connection with the same number
      assert.same({ "a1", "a2", "a3", LONG }, catch_up(cluster))
    end)

  it("enter the log in their order once their callers have left", function ()
    local cluster, a, b = behind {}
    send(a, "a1", "a2", "a3")
    send(b, "b1", "b2")
    send(a, "a4")
    cluster:end_of_file(1, b.connection)
    cluster:hang_up(1, a.connection)
    assert.same({ "a1", "a2", "a3", "b1", "b2", "a4" }, catch_up(cluster))
  end)

  it("are dropped if they were passed before their caller left", function ()
    local cluster, a, b = behind {}
    send(a, "a1", "a2")
    send(b, LONG)
    cluster:end_of_file(1, a.connection)
    assert.same({ "a1", LONG }, catch_up(cluster))
    assert.same({ "ok", "ok", "overloaded" }, codes(cluster))
  end)

  it("are dropped although a new caller has their connection", function ()
    local cluster, a, b = behind {}
    send(a, "a1", "a2")
    send(b, LONG)
    cluster:hang_up(1, a.connection)
    send(a, "next") -- a new connection with the same number
    assert.same({ "a1", LONG, "next" }, catch_up(cluster))
  end)

  it("delay others for only a second once their caller has left", function ()
    local cluster, a, b = behind {}
    send(a, "a1", "a2", "a3", "a4", "a5", "a6", "a7", "a8")
    cluster:hang_up(1, a.connection)
    send(b, "b")
    cluster:run(1e6)
    local applied = catch_up(cluster)
    assert.equal("b", applied[#applied])
    assert.is_true(#applied <= 3, #applied)
  end)

  it("are dropped if they were cancelled and then passed", function ()
    local cluster, a, b = behind {}
    send(a, "a1")
    Forwarding.notify(a, "cancel", { (a:propose "a2") })
    send(b, LONG)
    assert.same({ "a1", LONG }, catch_up(cluster))
  end)

  it("pass no other with abandoned = keep", function ()
    local cluster, a, b = behind({}, 1, KEEP)
    send(a, "a1", "a2", "a3")
    cluster:run(2e6)
    send(b, LONG, "b1")
    send(a, "a4")
    cluster:hang_up(1, a.connection)
    assert.same({ "a1", "a2", "a3", LONG, "b1", "a4" }, catch_up(cluster))
  end)

  it("are not applied again when the key of a retry has expired", function ()
    local cluster, a, b = behind({ key_expire_us = 1e6 }, 1, KEEP)
    send(a, "a1", "a2")
    a:send("propose", { LONG, { key = "k" } })
    Forwarding.notify(b, "pass", { b.request + 1 })
    b:send("propose", { LONG, { key = "k" } })
    cluster:hang_up(1, 1)
    cluster:run(2e6)
    assert.same({ "a1", LONG, "a2" }, catch_up(cluster))
  end)

  it("are limited in bytes, which does not stop other commands", function ()
    local cluster, a, b = behind { unapplied_bytes = 500 }
    send(a, LONG, LONG, LONG, LONG, LONG)
    send(b, "b")
    assert.same({ "overloaded" }, codes(cluster))
    cluster:settle()
    assert.is_true(b:ask("status", {}).result.unapplied_bytes > 500)
    assert.same({ LONG, "b", LONG, LONG, LONG }, catch_up(cluster))
  end)

  it("bring their client keep-alives", function ()
    local cluster, a, b = behind {}
    b:greet { keep_alive_ms = 200 }
    send(a, "a1")
    send(b, "b1")
    cluster:run(250e3)
    assert.equal(cluster:status(1).applied + 1, cluster:status(1).last)
    assert.equal("alive", harness.answers(cluster)[1].method)
  end)

  it("are refused when the member closes", function ()
    local cluster, a = behind {}
    send(a, "a1", "a2", "a3")
    cluster:settle()
    cluster:close(1)
    assert.same({ "closed", "closed", "unknown" }, codes(cluster))
  end)

  it("are sent elsewhere when the leader steps down", function ()
    local cluster, a = behind({}, 3)
    send(a, "a1", "a2", "a3")
    harness.cut_off(cluster, a.id, true)
    cluster:run(2e6)
    assert.same({ "not_leader", "not_leader" }, codes(cluster))
  end)

  it("are all refused at once during a transfer of leadership", function ()
    local cluster, a = behind({}, 3)
    local successor = a.id % 3 + 1
    for _ = 1, 100 do
      send(a, "a")
    end
    cluster:run(1e5)
    harness.cut_off(cluster, successor, true)
    a:administer("transfer", { successor })
    cluster:hold_machine(a.id, false)
    cluster:run(1000)
    assert.equal("overloaded", codes(cluster)[100])
  end)

  it("are each answered once if an allocation fails", function ()
    for nth = 1, 3 do -- a command, its flow, the next command
      local cluster, a = behind {}
      send(a, "a1")
      cluster:settle()
      cluster:fail_memory(1, nth, 1)
      send(a, "a2", "a3")
      assert.equal(2, #catch_up(cluster))
      assert.same({ "no_memory", "ok", "ok" }, codes(cluster))
    end
  end)
end)
