-- SPDX-License-Identifier: MIT
--
-- Tests which number a new session gets: a random one, or the index of its
-- entry in a log from before the agreement on random numbers.

local core = require "raft.core"
local harness = require "spec.support.harness"
local old_log = require "spec.support.old_log"
local probe = require "raft.probe"

local function at_leader(cluster)
  return harness.client(cluster, harness.leader(cluster, 3))
end

local function is_drawn(number)
  return number >= 1e13 and number < 1e14
end

describe("replica: the number of a session", function ()
  it("has 14 digits, and is the same on all members", function ()
    local cluster = harness.new { members = 3 }
    local client = at_leader(cluster)
    local session, other = client:open_session(), client:open_session()
    assert.is_true(is_drawn(session) and is_drawn(other) and session ~= other)
    assert.equal(1, client:apply("once", session, 1, 1).result)
    cluster:crash(client.id)
    cluster:run(3e6)
    assert.equal(1, at_leader(cluster):apply("once", session, 1, 1).result)
  end)

  it("survives in a snapshot", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    local session = client:open_session()
    assert.equal(1, client:apply("once", session, 1, 1).result)
    assert.is_true(cluster:snapshot(1))
    cluster:crash(1)
    cluster:start(1)
    cluster:run(2e6)
    assert.equal(1, client:apply("once", session, 1, 1).result)
    assert.is_true(is_drawn(client:open_session()))
  end)

  it("stays an index if it is from before the agreement", function ()
    local cluster, client = old_log.begin(old_log.RANDOM_SESSIONS)
    local session = client:open_session()
    assert.equal(cluster:status(1).applied, session)
    assert.equal(1, client:apply("once", session, 1, 1).result)
    old_log.update(cluster)
    cluster:crash(1)
    cluster:run(3e6)
    client = at_leader(cluster)
    assert.is_true(is_drawn(client:open_session()))
    assert.equal(1, client:apply("once", session, 1, 1).result)
  end)

  -- A leader that has just started has not applied its log yet, so it does not
  -- know what the members have agreed on.
  it("is random also at a leader that knows no features", function ()
    local cluster, client = old_log.begin(old_log.RANDOM_SESSIONS)
    harness.fill(cluster, 1, 300) -- more than one batch
    cluster:kill(1)
    cluster:set_version(1, 1, 1, harness.FEATURES)
    harness.start_held(cluster, 1)
    cluster:run(3e6)
    assert.not_equal(harness.AGREED, harness.status(cluster, 1).features_agreed)
    client:send("open_session", {})
    cluster:run(1000)
    cluster:hold_machine(1, false)
    cluster:run(1e6)
    assert.is_true(is_drawn(harness.answers(cluster)[1].result))
  end)

  for what, lacking in pairs { ["a random one"] = 0,
    ["an index"] = old_log.RANDOM_SESSIONS } do
    it("is not reused after a recovery, if it is " .. what, function ()
      local cluster, client = old_log.begin(lacking)
      local kept, lost = client:open_session(), {}
      cluster:crash(1)
      cluster:wipe(2)
      for name in cluster:files(1):gmatch "[^%z]+" do
        cluster:bring(2, 1, name) -- a backup, which lacks the next sessions
      end
      cluster:start(1)
      cluster:run(2e6)
      for i = 1, 8 do
        lost[i] = client:open_session()
      end
      cluster:crash(1)
      assert.equal("ok", probe.recover(cluster, 2, {}).status)
      cluster:start(2)
      cluster:run(3e6)
      client = harness.client(cluster, 2)
      for _ = 1, 8 do
        client:open_session()
      end
      for _, session in ipairs(lost) do
        assert.equal("session_expired", client:apply("x", session, 1, 1).code)
      end
      assert.equal(1, client:apply("x", kept, 1, 1).result)
    end)
  end
end)

describe("a replay of a log", function ()
  local NUMBER = 12345678901234

  -- Admits entries { kind, session, payload }. Returns for each entry whether
  -- it would reach the machine. Every command has the sequence 1.
  local function admit(rows)
    local replay, fresh = core.replay { cluster = 1 }, {}
    for index, row in ipairs(rows) do
      local sequence = row[1] == "command" and 1 or 0
      fresh[index] = replay:admit(probe.entry_encode({ kind = row[1], term = 1,
        index = index, session = row[2], sequence = sequence,
        first_unacknowledged = sequence }, row[3] or ""))
      if fresh[index] then
        replay:keep(true, "\1")
      end
    end
    return fresh
  end

  local AGREED = { "agreed", 0, select(2, core.encode(256)) }

  it("uses drawn numbers only after the agreement", function ()
    assert.same({ false, false, true, false, false, false, true }, admit {
      { "session_open", NUMBER }, { "command", NUMBER }, { "command", 1 },
      AGREED,
      { "session_open", NUMBER }, { "command", 5 }, { "command", NUMBER } })
  end)

  it("keeps a session whose number is drawn again", function ()
    assert.same({ false, false, true, false, false }, admit { AGREED,
      { "session_open", NUMBER }, { "command", NUMBER },
      { "session_open", NUMBER }, { "command", NUMBER } })
  end)
end)
