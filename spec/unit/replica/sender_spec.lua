-- SPDX-License-Identifier: MIT
--
-- Tests how log entries carry client names and
-- idempotency keys.
--
-- The test machine answers the command "who" with the client's name
-- (entry.client). It answers a command that starts with "big" with 1000 bytes
-- for each byte of the command, and any other command with the number of
-- commands so far.

local harness = require "spec.support.harness"
local old_log = require "spec.support.old_log"

local function keyed(client, command, key)
  return client:ask("propose", { command, { key = key } })
end

local function status(made, id)
  return harness.client(made, id or 1, 99):ask("status", {}).result
end

-- Restarts member 1. With 'from_snapshot', the member takes a snapshot first,
-- so that it does not replay its log.
local function restart(made, from_snapshot)
  if from_snapshot then
    made:snapshot(1)
    made:run(1e6)
    assert.equal(made:status(1).applied, status(made).snapshot_index)
  end
  made:crash(1)
  made:start(1)
  made:run(2e6)
end

local function three_clients(made)
  return harness.client(made, 1, 1, "ann"), harness.client(made, 1, 2, "bob"),
    harness.client(made, 1, 3)
end

describe("replica: the name of a client", function ()
  it("reaches the machine, with and without a session", function ()
    local ann, bob, nameless = three_clients(harness.new {})
    local session, shared = ann:open_session(), nameless:open_session()
    assert.equal("ann", ann:ask("propose", { "who", session, 1, 1 }).result)
    assert.equal("bob", bob:ask("propose", { "who" }).result)
    assert.equal("", nameless:ask("propose", { "who" }).result)
    assert.equal("bob", bob:ask("propose", { "who", shared, 1, 1 }).result)
    assert.equal("", nameless:ask("propose", { "who", shared, 2, 2 }).result)
  end)

  it("owns its session, also after a replay and a snapshot", function ()
    local made = harness.new {}
    local ann, bob, nameless = three_clients(made)
    local session = ann:open_session()
    for round = 1, 3 do
      local command = { "who", session, round, 1 }
      assert.equal("ann", ann:ask("propose", command).result)
      for _, other in ipairs { bob, nameless } do
        assert.equal("denied", other:ask("propose", command).code)
        assert.equal("denied",
          other:ask("propose", { "who", session, 9, 9 }).code)
        assert.equal("denied", other:ask("close_session", { session }).code)
      end
      restart(made, round == 2)
    end
    assert.is_nil(ann:ask("close_session", { session }).code)
  end)

  -- A client can know the number of such a session only if that is an index.
  it("owns a session that the leader has not applied yet", function ()
    local made = old_log.begin(old_log.RANDOM_SESSIONS)
    local ann, bob = three_clients(made)
    local session = status(made).last + 1
    made:hold_disk(1, true)
    ann:send("open_session", {})
    ann:send("propose", { "who", session, 1, 1 })
    made:settle()
    bob:send("propose", { "who", session, 1, 1 })
    bob:send("close_session", { session })
    made:hold_disk(1, false)
    made:settle()
    local answers = {}
    for i, answer in ipairs(harness.answers(made)) do
      answers[i] = answer.code or answer.result
    end
    assert.same({ session, "ann", "denied", "denied" }, answers)
  end)

  it("is not dropped by a leader that still replays the agreement", function ()
    local made = old_log.begin(old_log.ALL, { apply_entries = 1 })
    harness.fill(made, 1, 3)
    old_log.update(made)
    made:crash(3) -- the next leader will not learn member 3's features
    for id = 1, 2 do
      made:crash(id)
      made:start(id)
    end
    made:settle()
    made:hold_machine(1, true)
    made:hold_machine(2, true)
    made:run(2e6)
    local ann = harness.client(made, harness.leader(made, 2), 1, "ann")
    assert.equal("overloaded", ann:ask("propose", { "who" }).code)
    made:hold_machine(ann.id, false)
    made:run(1e6)
    assert.equal("ann", ann:ask("propose", { "who" }).result)
  end)
end)

describe("replica: an idempotency key", function ()
  it("returns the first result, after a replay and a snapshot", function ()
    local made = harness.new {}
    local ann, bob, nameless = three_clients(made)
    for round = 1, 3 do
      assert.equal(1, keyed(ann, "a", "k").result)
      assert.equal(2, keyed(bob, "a", "k").result)
      assert.equal(3, keyed(nameless, "a", "annk").result)
      assert.equal(8000, #keyed(ann, "big12345", ("\255"):rep(255)).result)
      assert.equal("fail now", keyed(ann, "fail now", "f").message)
      local other = keyed(ann, "b", "k")
      assert.equal("conflict", other.code)
      assert.matches("used with another command", other.message)
      assert.equal(5, #made:applied(1))
      restart(made, round == 2)
    end
  end)

  it("counts once within a batch, and at the next leader", function ()
    local made = harness.new { members = 3 }
    local first = harness.leader(made, 3)
    local client = harness.client(made, first)
    client:send("propose", { "a", { key = "k" } })
    assert.equal(1, keyed(client, "a", "k").result)
    made:crash(first)
    made:run(3e6)
    local second = harness.leader(made, 3)
    assert.equal(1, keyed(harness.client(made, second), "a", "k").result)
    assert.same({ "a" }, harness.applied(made, second))
  end)

  it("is kept for its time, while new keys are refused", function ()
    local made = harness.new { limits = { key_bytes = 300,
      key_expire_us = 10e6 } }
    local ann = three_clients(made)
    assert.equal(1, keyed(ann, "a", "1").result)
    assert.equal(2, keyed(ann, "a", "2").result)
    restart(made, true) -- which takes none of their time
    made:run(7e6)
    local refused = keyed(ann, "a", "3")
    assert.equal("overloaded", refused.code)
    assert.matches("2 idempotency keys fill the limit", refused.message)
    assert.matches("again in [12] s.*lower key_expire$", refused.message)
    assert.equal(1, keyed(ann, "a", "1").result)
    made:run(2e6)
    assert.equal(3, keyed(ann, "b", "1").result)
    assert.equal(3, keyed(ann, "b", "1").result)
    assert.same({ 1, 165 }, { status(made).keys, status(made).key_bytes })
  end)

  it("loses only its result far beyond the limit, and says so", function ()
    local made = harness.new { limits = { key_bytes = 1000 } }
    local ann = three_clients(made)
    ann:send("propose", { "big", { key = "1" } })
    assert.equal(3000, #keyed(ann, "big", "2").result)
    restart(made, true)
    assert.equal(3000, #keyed(ann, "big", "1").result)
    assert.equal("result_lost", keyed(ann, "big", "2").code)
    assert.equal(2, #made:applied(1))
  end)

  -- Returns how many new keys the client gets.
  local function fill(client, command)
    for count = 0, 1000 do
      if keyed(client, command, command .. count).code == "overloaded" then
        return count
      end
    end
  end

  it("makes room after its time, although the log is ahead of the clock",
    function ()
      local made = harness.new { limits = { key_bytes = 300,
        key_expire_us = 60e6 } }
      local ann = three_clients(made)
      made:set_wall_ahead(1, 86400e6)
      assert.equal(1, ann:ask("propose", { "a" }).result)
      made:set_wall_ahead(1, 0)
      assert.equal(2, fill(ann, "a"))
      made:run(59e6)
      assert.matches("again in [45] s", keyed(ann, "a", "new").message)
      assert.equal(2, keyed(ann, "a", "a0").result)
      made:run(6e6) -- the time of entries advances at 15/16
      assert.equal(4, keyed(ann, "a", "new").result)
    end)

  it("is limited as usual if only the leader's clock is wrong",
    function ()
      for _, leader_is_ahead in ipairs { true, false } do
        local made = harness.new { members = 3, limits = { key_bytes = 300,
          key_expire_us = 60e6 } }
        local leader = harness.leader(made, 3)
        local ann = harness.client(made, leader)
        for id = 1, 3 do
          made:round_trip(id, id % 3 + 1, 1000)
          if (id == leader) == leader_is_ahead then
            made:set_wall_ahead(id, 86400e6)
          end
        end
        made:run(30e6)
        assert.equal(2, fill(ann, "a"))
        made:run(61e6)
        assert.equal(3, keyed(ann, "a", "new").result)
      end
    end)

  it("is granted at the limit to a client that uses little", function ()
    for _, from_snapshot in ipairs { false, true } do
      local made = harness.new { limits = { key_bytes = 16000,
        key_expire_us = 10e6 } }
      local ann, bob = three_clients(made)
      assert.equal(6, fill(bob, "big"))
      restart(made, from_snapshot)
      assert.same({ 0, 7 }, { fill(bob, "a"), fill(ann, "a") })
      assert.equal(7, keyed(ann, "a", "a0").result)
      made:run(11e6)
      assert.same({ 6, 7 }, { fill(ann, "big"), fill(bob, "a") })
    end
  end)

  it("is granted far beyond the limit, to a bounded number", function ()
    local made = harness.new { limits = { key_bytes = 16000 } }
    local ann, bob = three_clients(made)
    assert.equal(1, fill(bob, ("big"):rep(20)))
    assert.equal(1, fill(ann, "a"))
    for i = 1, 400 do
      fill(harness.client(made, 1, 4, "client " .. i), "a")
    end
    local keys = status(made).keys
    assert.is_true(keys > 100 and keys <= 256, keys)
  end)

  it("is refused unless it is a string of 1 to 255 bytes", function ()
    local ann = three_clients(harness.new {})
    for _, option in ipairs { { key = "" }, { key = ("k"):rep(256) }, 7,
      { key = 7 }, { id = "k" }, { key = "k", other = 1 } } do
      assert.equal("malformed", ann:ask("propose", { "a", option }).code)
    end
  end)

  it("counts once whichever allocation fails", function ()
    for nth = 1, 25 do
      local made = harness.new {}
      local ann = three_clients(made)
      made:fail_memory(1, nth)
      ann:send_quietly("propose", { "a", { key = "1" } })
      ann:send_quietly("propose", { "big", { key = "2" } })
      made:run(1e6)
      made:fail_memory(1, 0)
      if made:state(1) ~= "up" then
        restart(made)
      end
      keyed(ann, "a", "1")
      keyed(ann, "big", "2")
      assert.equal(2, #made:applied(1))
    end
  end)

  for _, row in ipairs { { 5000, "" }, { 70000, " #full" } } do
    it(("is one of %d in a snapshot%s"):format(row[1], row[2]), function ()
      local made = harness.new {}
      local ann = three_clients(made)
      for i = 1, row[1] do
        ann:send("propose", { "a", { key = "key " .. i } })
        if i % 500 == 0 then
          made:settle()
          made:answers()
        end
      end
      local bytes = status(made).key_bytes
      restart(made, true)
      assert.same({ row[1], bytes },
        { status(made).keys, status(made).key_bytes })
      assert.equal(row[1], keyed(ann, "a", "key " .. row[1]).result)
    end)
  end
end)
