-- SPDX-License-Identifier: MIT
--
-- Tests that a repetition with an idempotency key is never applied twice,
-- however late it comes (core/session/keys.h).
--
-- The test machine answers a command with the number of commands so far.

local core = require "raft.core"
local harness = require "spec.support.harness"
local old_log = require "spec.support.old_log"
local probe = require "raft.probe"

local SECOND = 1e6
local LIMITS = { key_expire_us = 60 * SECOND }

local function outcome(cluster, key, age_s, command, id)
  local answer = harness.client(cluster, id or 1):ask("propose",
    { command or "x", { key = key, age_ms = age_s and age_s * 1000 } })
  return answer.code or answer.result
end

local function outage(cluster, seconds, from_snapshot)
  if from_snapshot then
    cluster:snapshot(1)
    cluster:run(SECOND)
    assert.equal(cluster:status(1).applied,
      harness.status(cluster, 1).snapshot_index)
  end
  cluster:crash(1)
  cluster:run(seconds * SECOND)
  cluster:start(1)
  cluster:run(2 * SECOND)
end

describe("replica: time without a leader", function ()
  for _, from_snapshot in ipairs { false, true } do
    it("expires no key, and revives none" .. (from_snapshot and ", also in a"
       .. " snapshot" or ""), function ()
      local cluster = harness.new { limits = LIMITS }
      assert.equal(1, outcome(cluster, "old"))
      cluster:run(50 * SECOND)
      assert.equal(2, outcome(cluster, "new"))
      cluster:run(20 * SECOND)
      assert.equal(3, outcome(cluster, "last"))
      for _ = 1, 2 do
        outage(cluster, 100, from_snapshot)
        assert.equal(2, outcome(cluster, "new"))
      end
      assert.equal(4, outcome(cluster, "old"))
      cluster:run(40 * SECOND)
      assert.equal(5, outcome(cluster, "new"))
      assert.equal(3, outcome(cluster, "last"))
    end)
  end

  it("does not shorten the time that a series inherits", function ()
    local cluster = harness.new { limits = LIMITS }
    outage(cluster, 100)
    assert.equal(1, outcome(cluster, "luaraft-series-a.1"))
    cluster:set_limits { key_expire_us = 10 * SECOND }
    outage(cluster, 100)
    assert.equal(2, outcome(cluster, "luaraft-series-a.2"))
    cluster:run(30 * SECOND)
    assert.equal("result_lost", outcome(cluster, "luaraft-series-a.1"))
  end)

  it("counts in a log of 1.10, also when that is replayed", function ()
    local cluster = old_log.begin(old_log.LASTING_KEYS, LIMITS)
    assert.equal(1, outcome(cluster, "k"))
    outage(cluster, 100)
    assert.equal(2, outcome(cluster, "k"))
    old_log.update(cluster)
    for id = 1, 3 do
      assert.same({ "x", "x" }, harness.applied(cluster, id))
    end
  end)
end)

describe("replica: a jump of the wall clock", function ()
  it("expires no key, also for a later leader", function ()
    local cluster = harness.new { limits = LIMITS }
    assert.equal(1, outcome(cluster, "k"))
    cluster:set_wall_ahead(1, 3600 * SECOND)
    assert.equal(2, outcome(cluster, "other"))
    assert.equal(1, outcome(cluster, "k", 1))
    outage(cluster, 1)
    assert.equal(1, outcome(cluster, "k", 4))
    cluster:run(61 * SECOND)
    assert.equal(3, outcome(cluster, "k"))
  end)

  it("expires no key whose command is not applied yet", function ()
    local cluster = harness.new { limits = LIMITS }
    local client = harness.client(cluster, 1)
    cluster:hold_machine(1, true)
    client:send("propose", { "held" })
    cluster:settle()
    client:send("propose", { "x", { key = "k" } })
    cluster:settle()
    cluster:set_wall_ahead(1, 3600 * SECOND)
    client:send("propose", { "x", { key = "k", age_ms = 1 } })
    cluster:settle()
    cluster:hold_machine(1, false)
    cluster:run(SECOND)
    assert.same({ "held", "x" }, harness.applied(cluster, 1))
  end)

  it("lets each call end once, if memory runs out for its no-op", function ()
    local stops = 0
    for nth = 1, 12 do
      local cluster = harness.new { limits = LIMITS }
      assert.equal(1, outcome(cluster, "k"))
      local client = harness.client(cluster, 1)
      cluster:hold_disk(1, true) -- so that the log has no batch to reuse
      client:propose "being written"
      cluster:settle()
      cluster:set_wall_ahead(1, 3600 * SECOND)
      cluster:fail_memory(1, nth, 1000)
      client:propose "after the jump"
      cluster:settle()
      local state, code, text = cluster:state(1)
      if state ~= "up" then
        assert.equal("no_memory", code, text)
        assert.is_true(#cluster:answers() <= 2)
        stops = stops + 1
      end
    end
    assert.is_true(stops > 0)
  end)

  it("lets an upgrade end once, if memory runs out for an entry", function ()
    local stops = 0
    for nth = 1, 12 do
      local cluster = probe.cluster { members = 1, limits = LIMITS }
      assert(cluster:init())
      cluster:set_source(1, "one")
      cluster:start(1)
      cluster:run(3 * SECOND)
      assert.equal(1, outcome(cluster, "k"))
      cluster:hold_disk(1, true) -- so that the log has no batch to reuse
      harness.client(cluster, 1):propose "being written"
      cluster:settle()
      cluster:set_wall_ahead(1, 3600 * SECOND)
      cluster:fail_memory(1, nth, 1)
      harness.client(cluster, 1, 2):administer("upgrade",
        { { code = select(2, assert(core.encode { name = "next" })) } })
      cluster:settle()
      local state, code, text = cluster:state(1)
      if state ~= "up" then
        assert.equal("no_memory", code, text)
        assert.is_true(#cluster:answers() <= 2)
        stops = stops + 1
      end
    end
    assert.is_true(stops > 0)
  end)

  it("expires no key if a change of members comes first", function ()
    local cluster = harness.new { members = 3, limits = LIMITS }
    local id = harness.leader(cluster, 3)
    assert.equal(1, outcome(cluster, "k", nil, nil, id))
    for member = 1, 3 do
      cluster:set_wall_ahead(member, 3600 * SECOND)
    end
    cluster:run(2 * SECOND)
    harness.client(cluster, id, 2):order("set_members", { { voters = { id } } })
    cluster:run(SECOND)
    assert.equal(1, outcome(cluster, "k", 3, nil, id))
  end)

  for _, moment in ipairs { "before", "during" } do
    it("lets an upgrade succeed, if it comes " .. moment .. " that", function ()
      local cluster = probe.cluster { members = 1, limits = LIMITS }
      assert(cluster:init())
      cluster:set_source(1, "one")
      cluster:start(1)
      cluster:run(3 * SECOND)
      assert.equal(1, outcome(cluster, "k"))
      local last = cluster:status(1).last
      if moment == "before" then
        cluster:set_wall_ahead(1, 3600 * SECOND)
      end
      cluster:hold_machine(1, true)
      harness.client(cluster, 1):administer("upgrade",
        { { code = select(2, assert(core.encode { name = "next" })) } })
      cluster:settle()
      assert.is_true(cluster:status(1).last > last)
      cluster:set_wall_ahead(1, 3600 * SECOND)
      cluster:hold_machine(1, false)
      cluster:run(SECOND)
      local answers = harness.answers(cluster)
      assert.is_nil(answers[#answers].code)
      assert.equal(2, harness.status(cluster, 1).machine_version)
      assert.equal(1, outcome(cluster, "k", 1))
    end)
  end
end)

describe("replica: a repetition that states its age", function ()
  it("gets the result of a known key at any age", function ()
    local cluster = harness.new { limits = LIMITS }
    assert.equal(1, outcome(cluster, "k"))
    assert.equal(1, outcome(cluster, "k", 86400))
    assert.equal("conflict", outcome(cluster, "k", 86400, "y"))
  end)

  it("is applied only up to half of key_expire", function ()
    local cluster = harness.new { limits = LIMITS }
    assert.equal(1, outcome(cluster, "early", 29))
    assert.equal("key_expired", outcome(cluster, "late", 31))
    assert.equal(2, outcome(cluster, "luaraft-series-a.1"))
    assert.equal("key_expired", outcome(cluster, "luaraft-series-a.2", 31))
    outage(cluster, 1)
    assert.equal(2, #cluster:applied(1))
    assert.equal(2, harness.status(cluster, 1).keys)
  end)

  it("ages while it waits at the leader", function ()
    local cluster = harness.new { limits = LIMITS }
    local client = harness.client(cluster, 1)
    cluster:set_command_us(1, SECOND)
    assert.equal(1, client:apply "x".result)
    cluster:hold_machine(1, true)
    for _ = 1, 8 do
      client:send("propose", { "x" })
    end
    cluster:settle()
    client:send("propose", { "late", { key = "k", age_ms = 25000 } })
    cluster:run(10 * SECOND)
    cluster:hold_machine(1, false)
    cluster:run(20 * SECOND)
    local answers = harness.answers(cluster)
    assert.equal("key_expired", answers[#answers].code)
  end)

  for _, from_snapshot in ipairs { false, true } do
    it("is judged by the lower limit of an earlier leader"
       .. (from_snapshot and ", also in a snapshot" or ""), function ()
      local cluster = harness.new { limits = { key_expire_us = 10 * SECOND } }
      assert.equal(1, outcome(cluster, "k"))
      cluster:set_limits(LIMITS)
      outage(cluster, 1, from_snapshot)
      cluster:run(15 * SECOND)
      assert.equal(2, outcome(cluster, "other"))
      assert.equal("key_expired", outcome(cluster, "k", 20))
      cluster:run(120 * SECOND)
      assert.equal(3, outcome(cluster, "lost", 20))
    end)
  end

  it("waits until a new leader has applied the earlier entries", function ()
    local cluster = harness.new { limits = LIMITS }
    harness.fill(cluster, 1, 3)
    cluster:snapshot(1)
    cluster:run(SECOND)
    harness.fill(cluster, 1, 3)
    cluster:crash(1)
    harness.start_held(cluster, 1)
    cluster:run(2 * SECOND)
    assert.equal("overloaded", outcome(cluster, "k", 1))
    cluster:hold_machine(1, false)
    cluster:run(SECOND)
    assert.equal(7, outcome(cluster, "k", 2))
  end)

  it("gets an integer, and no other field", function ()
    local client = harness.client(harness.new {}, 1)
    for _, wrong in ipairs { { age_ms = 1 }, { key = "k", age_ms = -1 },
        { key = "k", age_ms = "1s" }, { key = "k", age_ms = 2 ^ 53 },
        { key = "k", age = 1 } } do
      assert.equal("malformed", client:ask("propose", { "x", wrong }).code)
    end
  end)
end)

describe("replica: a cluster that holds its features", function ()
  it("stays at those of 1.10, and logs no late repetition", function ()
    local cluster = old_log.begin(old_log.LASTING_KEYS, LIMITS)
    cluster:hold_features(1, true)
    harness.start_as(cluster, 1)
    cluster:run(2 * SECOND)
    assert.equal(1, outcome(cluster, "k", 29))
    local applied = cluster:status(1).applied
    assert.equal("key_expired", outcome(cluster, "late", 31))
    assert.equal(applied, cluster:status(1).applied)
    cluster:snapshot(1)
    cluster:run(SECOND)
    harness.start_as(cluster, 1, harness.FEATURES - old_log.LASTING_KEYS)
    cluster:run(2 * SECOND)
    assert.equal(1, outcome(cluster, "k"))
  end)
end)

describe("replica: the attempts of a command that waits", function ()
  local function try(cluster, key, ticket, command)
    return outcome(cluster, key, nil, { "line.try", command or "put", ticket })
  end

  -- The hashes are those of FIPS 180-4's examples, with one block and two.
  local LONG = "abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq"
  for key, stem in pairs { order = "order\0try",
    abc = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad-",
    [LONG] = "248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1-"
  } do
    it("are answered by the latest one, for " .. key:sub(1, 5), function ()
      local cluster = harness.new { limits = LIMITS }
      assert.equal(1, try(cluster, key))
      assert.equal(2, try(cluster, stem .. 2, "ticket"))
      cluster:run(100 * SECOND)
      assert.equal(3, try(cluster, stem .. 3, "ticket"))
      assert.equal(4, try(cluster, stem .. 4, "ticket"))
      for _ = 1, 2 do
        assert.equal(4, try(cluster, key))
        assert.equal(4, try(cluster, stem .. 2, "ticket"))
        assert.equal(4, try(cluster, stem .. 4, "another ticket"))
        assert.equal("conflict", try(cluster, key, nil, "take"))
        assert.equal(1, harness.status(cluster, 1).keys)
        outage(cluster, 1, true)
      end
      cluster:run(60 * SECOND)
      assert.equal(5, try(cluster, key))
    end)
  end

  it("are not confused with other keys of that form", function ()
    local cluster = harness.new {}
    local stem = ("0"):rep(64) .. "-"
    assert.equal(1, try(cluster, stem .. 5, "ticket"))
    assert.equal(2, outcome(cluster, stem .. 9))
    assert.equal(3, outcome(cluster, stem .. 3))
    assert.equal(4, try(cluster, stem .. 2))
    assert.equal(2, outcome(cluster, stem .. 9))
    assert.equal("conflict", outcome(cluster, stem .. 5))
  end)

  it("are ordinary keys in a log of 1.10", function ()
    local cluster = old_log.begin(old_log.LASTING_KEYS, LIMITS)
    assert.equal(1, try(cluster, "k\0try3", "ticket"))
    assert.equal(2, try(cluster, "k\0try2", "ticket"))
    assert.equal(3, try(cluster, "k"))
  end)
end)
