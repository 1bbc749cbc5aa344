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

local function status(cluster, id)
  return harness.client(cluster, id or 1, 99):ask("status", {}).result
end

-- Restarts member 1. With 'from_snapshot', the member takes a snapshot first,
-- so that it does not replay its log.
local function restart(cluster, from_snapshot)
  if from_snapshot then
    cluster:snapshot(1)
    cluster:run(1e6)
    assert.equal(cluster:status(1).applied, status(cluster).snapshot_index)
  end
  cluster:crash(1)
  cluster:start(1)
  cluster:run(2e6)
end

local function three_clients(cluster)
  return harness.client(cluster, 1, 1, "ann"),
    harness.client(cluster, 1, 2, "bob"), harness.client(cluster, 1, 3)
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
    local cluster = harness.new {}
    local ann, bob, nameless = three_clients(cluster)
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
      restart(cluster, round == 2)
    end
    assert.is_nil(ann:ask("close_session", { session }).code)
  end)

  -- A client can know the number of such a session only if that is an index.
  it("owns a session that the leader has not applied yet", function ()
    local cluster = old_log.begin(old_log.RANDOM_SESSIONS)
    local ann, bob = three_clients(cluster)
    local session = status(cluster).last + 1
    cluster:hold_disk(1, true)
    ann:send("open_session", {})
    ann:send("propose", { "who", session, 1, 1 })
    cluster:settle()
    bob:send("propose", { "who", session, 1, 1 })
    bob:send("close_session", { session })
    cluster:hold_disk(1, false)
    cluster:settle()
    local answers = {}
    for i, answer in ipairs(harness.answers(cluster)) do
      answers[i] = answer.code or answer.result
    end
    assert.same({ session, "ann", "denied", "denied" }, answers)
  end)

  it("is not dropped by a leader that still replays the agreement", function ()
    local cluster = old_log.begin(old_log.ALL, { apply_entries = 1 })
    harness.fill(cluster, 1, 3)
    old_log.update(cluster)
    cluster:crash(3) -- the next leader will not learn member 3's features
    for id = 1, 2 do
      cluster:crash(id)
      cluster:start(id)
    end
    cluster:settle()
    cluster:hold_machine(1, true)
    cluster:hold_machine(2, true)
    cluster:run(2e6)
    local ann = harness.client(cluster, harness.leader(cluster, 2), 1, "ann")
    assert.equal("overloaded", ann:ask("propose", { "who" }).code)
    cluster:hold_machine(ann.id, false)
    cluster:run(1e6)
    assert.equal("ann", ann:ask("propose", { "who" }).result)
  end)
end)

describe("replica: an idempotency key", function ()
  it("returns the first result, after a replay and a snapshot", function ()
    local cluster = harness.new {}
    local ann, bob, nameless = three_clients(cluster)
    for round = 1, 3 do
      assert.equal(1, keyed(ann, "a", "k").result)
      assert.equal(2, keyed(bob, "a", "k").result)
      assert.equal(3, keyed(nameless, "a", "annk").result)
      assert.equal(8000, #keyed(ann, "big12345", ("\255"):rep(255)).result)
      assert.equal("fail now", keyed(ann, "fail now", "f").message)
      local other = keyed(ann, "b", "k")
      assert.equal("conflict", other.code)
      assert.matches("used with another command", other.message)
      assert.equal(5, #cluster:applied(1))
      restart(cluster, round == 2)
    end
  end)

  it("counts once within a batch, and at the next leader", function ()
    local cluster = harness.new { members = 3 }
    local first = harness.leader(cluster, 3)
    local client = harness.client(cluster, first)
    client:send("propose", { "a", { key = "k" } })
    assert.equal(1, keyed(client, "a", "k").result)
    cluster:crash(first)
    cluster:run(3e6)
    local second = harness.leader(cluster, 3)
    assert.equal(1, keyed(harness.client(cluster, second), "a", "k").result)
    assert.same({ "a" }, harness.applied(cluster, second))
  end)

  it("is kept for its time, while new keys are refused", function ()
    local cluster = harness.new { limits = { key_bytes = 300,
      key_expire_us = 10e6 } }
    local ann = three_clients(cluster)
    assert.equal(1, keyed(ann, "a", "1").result)
    assert.equal(2, keyed(ann, "a", "2").result)
    restart(cluster, true) -- which takes none of their time
    cluster:run(7e6)
    local refused = keyed(ann, "a", "3")
    assert.equal("overloaded", refused.code)
    assert.matches("2 idempotency keys fill the limit", refused.message)
    assert.matches("again in [12] s.*lower key_expire$", refused.message)
    assert.equal(1, keyed(ann, "a", "1").result)
    cluster:run(2e6)
    assert.equal(3, keyed(ann, "b", "1").result)
    assert.equal(3, keyed(ann, "b", "1").result)
    assert.same({ 1, 165 }, { status(cluster).keys, status(cluster).key_bytes })
  end)

  it("loses only its result far beyond the limit, and says so", function ()
    local cluster = harness.new { limits = { key_bytes = 1000 } }
    local ann = three_clients(cluster)
    ann:send("propose", { "big", { key = "1" } })
    assert.equal(3000, #keyed(ann, "big", "2").result)
    restart(cluster, true)
    assert.equal(3000, #keyed(ann, "big", "1").result)
    assert.equal("result_lost", keyed(ann, "big", "2").code)
    assert.equal(2, #cluster:applied(1))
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
      local cluster = harness.new { limits = { key_bytes = 300,
        key_expire_us = 60e6 } }
      local ann = three_clients(cluster)
      cluster:set_wall_ahead(1, 86400e6)
      assert.equal(1, ann:ask("propose", { "a" }).result)
      cluster:set_wall_ahead(1, 0)
      assert.equal(2, fill(ann, "a"))
      cluster:run(59e6)
      assert.matches("again in [45] s", keyed(ann, "a", "new").message)
      assert.equal(2, keyed(ann, "a", "a0").result)
      cluster:run(6e6) -- the time of entries advances at 15/16
      assert.equal(4, keyed(ann, "a", "new").result)
    end)

  it("is limited as usual if only the leader's clock is wrong",
    function ()
      for _, leader_is_ahead in ipairs { true, false } do
        local cluster = harness.new { members = 3, limits = { key_bytes = 300,
          key_expire_us = 60e6 } }
        local leader = harness.leader(cluster, 3)
        local ann = harness.client(cluster, leader)
        for id = 1, 3 do
          cluster:round_trip(id, id % 3 + 1, 1000)
          if (id == leader) == leader_is_ahead then
            cluster:set_wall_ahead(id, 86400e6)
          end
        end
        cluster:run(30e6)
        assert.equal(2, fill(ann, "a"))
        cluster:run(61e6)
        assert.equal(3, keyed(ann, "a", "new").result)
      end
    end)

  it("is granted at the limit to a client that uses little", function ()
    for _, from_snapshot in ipairs { false, true } do
      local cluster = harness.new { limits = { key_bytes = 16000,
        key_expire_us = 10e6 } }
      local ann, bob = three_clients(cluster)
      assert.equal(6, fill(bob, "big"))
      restart(cluster, from_snapshot)
      assert.same({ 0, 7 }, { fill(bob, "a"), fill(ann, "a") })
      assert.equal(7, keyed(ann, "a", "a0").result)
      cluster:run(11e6)
      assert.same({ 6, 7 }, { fill(ann, "big"), fill(bob, "a") })
    end
  end)

  it("is granted far beyond the limit, to a bounded number", function ()
    local cluster = harness.new { limits = { key_bytes = 16000 } }
    local ann, bob = three_clients(cluster)
    assert.equal(1, fill(bob, ("big"):rep(20)))
    assert.equal(1, fill(ann, "a"))
    for i = 1, 400 do
      fill(harness.client(cluster, 1, 4, "client " .. i), "a")
    end
    local keys = status(cluster).keys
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
      local cluster = harness.new {}
      local ann = three_clients(cluster)
      cluster:fail_memory(1, nth)
      ann:send_quietly("propose", { "a", { key = "1" } })
      ann:send_quietly("propose", { "big", { key = "2" } })
      cluster:run(1e6)
      cluster:fail_memory(1, 0)
      if cluster:state(1) ~= "up" then
        restart(cluster)
      end
      keyed(ann, "a", "1")
      keyed(ann, "big", "2")
      assert.equal(2, #cluster:applied(1))
    end
  end)

  for _, row in ipairs { { 5000, "" }, { 70000, " #full" } } do
    it(("is one of %d in a snapshot%s"):format(row[1], row[2]), function ()
      local cluster = harness.new {}
      local ann = three_clients(cluster)
      for i = 1, row[1] do
        ann:send("propose", { "a", { key = "key " .. i } })
        if i % 500 == 0 then
          cluster:settle()
          cluster:answers()
        end
      end
      local bytes = status(cluster).key_bytes
      restart(cluster, true)
      assert.same({ row[1], bytes },
        { status(cluster).keys, status(cluster).key_bytes })
      assert.equal(row[1], keyed(ann, "a", "key " .. row[1]).result)
    end)
  end
end)
