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

local function outcome(made, key, age_s, command, id)
  local answer = harness.client(made, id or 1):ask("propose",
    { command or "x", { key = key, age_ms = age_s and age_s * 1000 } })
  return answer.code or answer.result
end

local function outage(made, seconds, from_snapshot)
  if from_snapshot then
    made:snapshot(1)
    made:run(SECOND)
    assert.equal(made:status(1).applied, harness.status(made, 1).snapshot_index)
  end
  made:crash(1)
  made:run(seconds * SECOND)
  made:start(1)
  made:run(2 * SECOND)
end

describe("replica: time without a leader", function ()
  for _, from_snapshot in ipairs { false, true } do
    it("expires no key, and revives none" .. (from_snapshot and ", also in a"
       .. " snapshot" or ""), function ()
      local made = harness.new { limits = LIMITS }
      assert.equal(1, outcome(made, "old"))
      made:run(50 * SECOND)
      assert.equal(2, outcome(made, "new"))
      made:run(20 * SECOND)
      assert.equal(3, outcome(made, "last"))
      for _ = 1, 2 do
        outage(made, 100, from_snapshot)
        assert.equal(2, outcome(made, "new"))
      end
      assert.equal(4, outcome(made, "old"))
      made:run(40 * SECOND)
      assert.equal(5, outcome(made, "new"))
      assert.equal(3, outcome(made, "last"))
    end)
  end

  it("does not shorten the time that a series inherits", function ()
    local made = harness.new { limits = LIMITS }
    outage(made, 100)
    assert.equal(1, outcome(made, "luaraft-series-a.1"))
    made:set_limits { key_expire_us = 10 * SECOND }
    outage(made, 100)
    assert.equal(2, outcome(made, "luaraft-series-a.2"))
    made:run(30 * SECOND)
    assert.equal("result_lost", outcome(made, "luaraft-series-a.1"))
  end)

  it("counts in a log of 1.10, also when that is replayed", function ()
    local made = old_log.begin(old_log.LASTING_KEYS, LIMITS)
    assert.equal(1, outcome(made, "k"))
    outage(made, 100)
    assert.equal(2, outcome(made, "k"))
    old_log.update(made)
    for id = 1, 3 do
      assert.same({ "x", "x" }, harness.applied(made, id))
    end
  end)
end)

describe("replica: a jump of the wall clock", function ()
  it("expires no key, also for a later leader", function ()
    local made = harness.new { limits = LIMITS }
    assert.equal(1, outcome(made, "k"))
    made:set_wall_ahead(1, 3600 * SECOND)
    assert.equal(2, outcome(made, "other"))
    assert.equal(1, outcome(made, "k", 1))
    outage(made, 1)
    assert.equal(1, outcome(made, "k", 4))
    made:run(61 * SECOND)
    assert.equal(3, outcome(made, "k"))
  end)

  it("expires no key whose command is not applied yet", function ()
    local made = harness.new { limits = LIMITS }
    local client = harness.client(made, 1)
    made:hold_machine(1, true)
    client:send("propose", { "held" })
    made:settle()
    client:send("propose", { "x", { key = "k" } })
    made:settle()
    made:set_wall_ahead(1, 3600 * SECOND)
    client:send("propose", { "x", { key = "k", age_ms = 1 } })
    made:settle()
    made:hold_machine(1, false)
    made:run(SECOND)
    assert.same({ "held", "x" }, harness.applied(made, 1))
  end)

  it("lets each call end once, if memory runs out for its no-op", function ()
    local stops = 0
    for nth = 1, 12 do
      local made = harness.new { limits = LIMITS }
      assert.equal(1, outcome(made, "k"))
      local client = harness.client(made, 1)
      made:hold_disk(1, true) -- so that the log has no batch to reuse
      client:propose "being written"
      made:settle()
      made:set_wall_ahead(1, 3600 * SECOND)
      made:fail_memory(1, nth, 1000)
      client:propose "after the jump"
      made:settle()
      local state, code, text = made:state(1)
      if state ~= "up" then
        assert.equal("no_memory", code, text)
        assert.is_true(#made:answers() <= 2)
        stops = stops + 1
      end
    end
    assert.is_true(stops > 0)
  end)

  it("lets an upgrade end once, if memory runs out for an entry", function ()
    local stops = 0
    for nth = 1, 12 do
      local made = probe.cluster { members = 1, limits = LIMITS }
      assert(made:init())
      made:set_source(1, "one")
      made:start(1)
      made:run(3 * SECOND)
      assert.equal(1, outcome(made, "k"))
      made:hold_disk(1, true) -- so that the log has no batch to reuse
      harness.client(made, 1):propose "being written"
      made:settle()
      made:set_wall_ahead(1, 3600 * SECOND)
      made:fail_memory(1, nth, 1)
      harness.client(made, 1, 2):administer("upgrade",
        { { code = select(2, assert(core.encode { name = "next" })) } })
      made:settle()
      local state, code, text = made:state(1)
      if state ~= "up" then
        assert.equal("no_memory", code, text)
        assert.is_true(#made:answers() <= 2)
        stops = stops + 1
      end
    end
    assert.is_true(stops > 0)
  end)

  it("expires no key if a change of members comes first", function ()
    local made = harness.new { members = 3, limits = LIMITS }
    local id = harness.leader(made, 3)
    assert.equal(1, outcome(made, "k", nil, nil, id))
    for member = 1, 3 do
      made:set_wall_ahead(member, 3600 * SECOND)
    end
    made:run(2 * SECOND)
    harness.client(made, id, 2):order("set_members", { { voters = { id } } })
    made:run(SECOND)
    assert.equal(1, outcome(made, "k", 3, nil, id))
  end)

  for _, moment in ipairs { "before", "during" } do
    it("lets an upgrade succeed, if it comes " .. moment .. " that", function ()
      local made = probe.cluster { members = 1, limits = LIMITS }
      assert(made:init())
      made:set_source(1, "one")
      made:start(1)
      made:run(3 * SECOND)
      assert.equal(1, outcome(made, "k"))
      local last = made:status(1).last
      if moment == "before" then
        made:set_wall_ahead(1, 3600 * SECOND)
      end
      made:hold_machine(1, true)
      harness.client(made, 1):administer("upgrade",
        { { code = select(2, assert(core.encode { name = "next" })) } })
      made:settle()
      assert.is_true(made:status(1).last > last)
      made:set_wall_ahead(1, 3600 * SECOND)
      made:hold_machine(1, false)
      made:run(SECOND)
      local answers = harness.answers(made)
      assert.is_nil(answers[#answers].code)
      assert.equal(2, harness.status(made, 1).machine_version)
      assert.equal(1, outcome(made, "k", 1))
    end)
  end
end)

describe("replica: a repetition that states its age", function ()
  it("gets the result of a known key at any age", function ()
    local made = harness.new { limits = LIMITS }
    assert.equal(1, outcome(made, "k"))
    assert.equal(1, outcome(made, "k", 86400))
    assert.equal("conflict", outcome(made, "k", 86400, "y"))
  end)

  it("is applied only up to half of key_expire", function ()
    local made = harness.new { limits = LIMITS }
    assert.equal(1, outcome(made, "early", 29))
    assert.equal("key_expired", outcome(made, "late", 31))
    assert.equal(2, outcome(made, "luaraft-series-a.1"))
    assert.equal("key_expired", outcome(made, "luaraft-series-a.2", 31))
    outage(made, 1)
    assert.equal(2, #made:applied(1))
    assert.equal(2, harness.status(made, 1).keys)
  end)

  it("ages while it waits at the leader", function ()
    local made = harness.new { limits = LIMITS }
    local client = harness.client(made, 1)
    made:set_command_us(1, SECOND)
    assert.equal(1, client:apply "x".result)
    made:hold_machine(1, true)
    for _ = 1, 8 do
      client:send("propose", { "x" })
    end
    made:settle()
    client:send("propose", { "late", { key = "k", age_ms = 25000 } })
    made:run(10 * SECOND)
    made:hold_machine(1, false)
    made:run(20 * SECOND)
    local answers = harness.answers(made)
    assert.equal("key_expired", answers[#answers].code)
  end)

  for _, from_snapshot in ipairs { false, true } do
    it("is judged by the lower limit of an earlier leader"
       .. (from_snapshot and ", also in a snapshot" or ""), function ()
      local made = harness.new { limits = { key_expire_us = 10 * SECOND } }
      assert.equal(1, outcome(made, "k"))
      made:set_limits(LIMITS)
      outage(made, 1, from_snapshot)
      made:run(15 * SECOND)
      assert.equal(2, outcome(made, "other"))
      assert.equal("key_expired", outcome(made, "k", 20))
      made:run(120 * SECOND)
      assert.equal(3, outcome(made, "lost", 20))
    end)
  end

  it("waits until a new leader has applied the earlier entries", function ()
    local made = harness.new { limits = LIMITS }
    harness.fill(made, 1, 3)
    made:snapshot(1)
    made:run(SECOND)
    harness.fill(made, 1, 3)
    made:crash(1)
    harness.start_held(made, 1)
    made:run(2 * SECOND)
    assert.equal("overloaded", outcome(made, "k", 1))
    made:hold_machine(1, false)
    made:run(SECOND)
    assert.equal(7, outcome(made, "k", 2))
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
    local made = old_log.begin(old_log.LASTING_KEYS, LIMITS)
    made:hold_features(1, true)
    harness.start_as(made, 1)
    made:run(2 * SECOND)
    assert.equal(1, outcome(made, "k", 29))
    local applied = made:status(1).applied
    assert.equal("key_expired", outcome(made, "late", 31))
    assert.equal(applied, made:status(1).applied)
    made:snapshot(1)
    made:run(SECOND)
    harness.start_as(made, 1, harness.FEATURES - old_log.LASTING_KEYS)
    made:run(2 * SECOND)
    assert.equal(1, outcome(made, "k"))
  end)
end)

describe("replica: the attempts of a command that waits", function ()
  local function try(made, key, ticket, command)
    return outcome(made, key, nil, { "line.try", command or "put", ticket })
  end

  -- The hashes are those of FIPS 180-4's examples, with one block and two.
  local LONG = "abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq"
  for key, stem in pairs { order = "order\0try",
    abc = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad-",
    [LONG] = "248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1-"
  } do
    it("are answered by the latest one, for " .. key:sub(1, 5), function ()
      local made = harness.new { limits = LIMITS }
      assert.equal(1, try(made, key))
      assert.equal(2, try(made, stem .. 2, "ticket"))
      made:run(100 * SECOND)
      assert.equal(3, try(made, stem .. 3, "ticket"))
      assert.equal(4, try(made, stem .. 4, "ticket"))
      for _ = 1, 2 do
        assert.equal(4, try(made, key))
        assert.equal(4, try(made, stem .. 2, "ticket"))
        assert.equal(4, try(made, stem .. 4, "another ticket"))
        assert.equal("conflict", try(made, key, nil, "take"))
        assert.equal(1, harness.status(made, 1).keys)
        outage(made, 1, true)
      end
      made:run(60 * SECOND)
      assert.equal(5, try(made, key))
    end)
  end

  it("are not confused with other keys of that form", function ()
    local made = harness.new {}
    local stem = ("0"):rep(64) .. "-"
    assert.equal(1, try(made, stem .. 5, "ticket"))
    assert.equal(2, outcome(made, stem .. 9))
    assert.equal(3, outcome(made, stem .. 3))
    assert.equal(4, try(made, stem .. 2))
    assert.equal(2, outcome(made, stem .. 9))
    assert.equal("conflict", outcome(made, stem .. 5))
  end)

  it("are ordinary keys in a log of 1.10", function ()
    local made = old_log.begin(old_log.LASTING_KEYS, LIMITS)
    assert.equal(1, try(made, "k\0try3", "ticket"))
    assert.equal(2, try(made, "k\0try2", "ticket"))
    assert.equal(3, try(made, "k"))
  end)
end)
