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
  local made = harness.new { limits = limits, members = members,
    abandoned = abandoned }
  local leader = harness.leader(made, members)
  made:hold_machine(leader, true)
  return made, harness.client(made, leader, 1), harness.client(made, leader, 2)
end

local function send(client, ...)
  for _, command in ipairs { ... } do
    client:propose(command)
  end
end

local function catch_up(made)
  made:hold_machine(1, false)
  made:run(1000)
  assert.equal(0, made:status(1).pending_proposals)
  return harness.applied(made, 1)
end

local function codes(made)
  local list = {}
  for i, answer in ipairs(harness.answers(made)) do
    list[i] = answer.code or "ok"
  end
  return list
end

describe("replica: commands that wait for the machine", function ()
  it("keep the order of each connection, and take turns", function ()
    local made, a, b = behind {}
    send(a, "a1", "a2", "a3", "a" .. LONG)
    send(b, "b" .. LONG, "b1", "b2")
    assert.equal(7, made:status(1).pending_proposals)
    assert.same({ "a1", "b" .. LONG, "a2", "b1", "a3", "a" .. LONG, "b2" },
      catch_up(made))
  end)

  it("are applied after their client has closed its session and left",
    function ()
      local made, a = behind {}
      local session = a:open_session()
      for i = 1, 3 do
        a:propose("a" .. i, session, i, 1)
      end
      a:send("close_session", { session })
      made:hang_up(1, 1)
      send(a, LONG) -- a new connection with the same number
      assert.same({ "a1", "a2", "a3", LONG }, catch_up(made))
    end)

  it("enter the log in their order once their callers have left", function ()
    local made, a, b = behind {}
    send(a, "a1", "a2", "a3")
    send(b, "b1", "b2")
    send(a, "a4")
    made:end_of_file(1, b.connection)
    made:hang_up(1, a.connection)
    assert.same({ "a1", "a2", "a3", "b1", "b2", "a4" }, catch_up(made))
  end)

  it("are dropped if they were passed before their caller left", function ()
    local made, a, b = behind {}
    send(a, "a1", "a2")
    send(b, LONG)
    made:end_of_file(1, a.connection)
    assert.same({ "a1", LONG }, catch_up(made))
    assert.same({ "ok", "ok", "overloaded" }, codes(made))
  end)

  it("are dropped although a new caller has their connection", function ()
    local made, a, b = behind {}
    send(a, "a1", "a2")
    send(b, LONG)
    made:hang_up(1, a.connection)
    send(a, "next") -- a new connection with the same number
    assert.same({ "a1", LONG, "next" }, catch_up(made))
  end)

  it("delay others for only a second once their caller has left", function ()
    local made, a, b = behind {}
    send(a, "a1", "a2", "a3", "a4", "a5", "a6", "a7", "a8")
    made:hang_up(1, a.connection)
    send(b, "b")
    made:run(1e6)
    local applied = catch_up(made)
    assert.equal("b", applied[#applied])
    assert.is_true(#applied <= 3, #applied)
  end)

  it("are dropped if they were cancelled and then passed", function ()
    local made, a, b = behind {}
    send(a, "a1")
    Forwarding.notify(a, "cancel", { (a:propose "a2") })
    send(b, LONG)
    assert.same({ "a1", LONG }, catch_up(made))
  end)

  it("pass no other with abandoned = keep", function ()
    local made, a, b = behind({}, 1, KEEP)
    send(a, "a1", "a2", "a3")
    made:run(2e6)
    send(b, LONG, "b1")
    send(a, "a4")
    made:hang_up(1, a.connection)
    assert.same({ "a1", "a2", "a3", LONG, "b1", "a4" }, catch_up(made))
  end)

  it("are not applied again when the key of a retry has expired", function ()
    local made, a, b = behind({ key_expire_us = 1e6 }, 1, KEEP)
    send(a, "a1", "a2")
    a:send("propose", { LONG, { key = "k" } })
    Forwarding.notify(b, "pass", { b.request + 1 })
    b:send("propose", { LONG, { key = "k" } })
    made:hang_up(1, 1)
    made:run(2e6)
    assert.same({ "a1", LONG, "a2" }, catch_up(made))
  end)

  it("are limited in bytes, which does not stop other commands", function ()
    local made, a, b = behind { unapplied_bytes = 500 }
    send(a, LONG, LONG, LONG, LONG, LONG)
    send(b, "b")
    assert.same({ "overloaded" }, codes(made))
    made:settle()
    assert.is_true(b:ask("status", {}).result.unapplied_bytes > 500)
    assert.same({ LONG, "b", LONG, LONG, LONG }, catch_up(made))
  end)

  it("bring their client keep-alives", function ()
    local made, a, b = behind {}
    b:greet { keep_alive_ms = 200 }
    send(a, "a1")
    send(b, "b1")
    made:run(250e3)
    assert.equal(made:status(1).applied + 1, made:status(1).last)
    assert.equal("alive", harness.answers(made)[1].method)
  end)

  it("are refused when the member closes", function ()
    local made, a = behind {}
    send(a, "a1", "a2", "a3")
    made:settle()
    made:close(1)
    assert.same({ "closed", "closed", "unknown" }, codes(made))
  end)

  it("are sent elsewhere when the leader steps down", function ()
    local made, a = behind({}, 3)
    send(a, "a1", "a2", "a3")
    harness.cut_off(made, a.id, true)
    made:run(2e6)
    assert.same({ "not_leader", "not_leader" }, codes(made))
  end)

  it("are all refused at once during a transfer of leadership", function ()
    local made, a = behind({}, 3)
    local successor = a.id % 3 + 1
    for _ = 1, 100 do
      send(a, "a")
    end
    made:run(1e5)
    harness.cut_off(made, successor, true)
    a:administer("transfer", { successor })
    made:hold_machine(a.id, false)
    made:run(1000)
    assert.equal("overloaded", codes(made)[100])
  end)

  it("are each answered once if an allocation fails", function ()
    for nth = 1, 3 do -- a command, its flow, the next command
      local made, a = behind {}
      send(a, "a1")
      made:settle()
      made:fail_memory(1, nth, 1)
      send(a, "a2", "a3")
      assert.equal(2, #catch_up(made))
      assert.same({ "no_memory", "ok", "ok" }, codes(made))
    end
  end)
end)
