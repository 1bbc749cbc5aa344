-- SPDX-License-Identifier: MIT
--
-- Tests which number a new session gets: a random one, or the index of its
-- entry in a log from before the agreement on random numbers.

local core = require "raft.core"
local harness = require "spec.support.harness"
local old_log = require "spec.support.old_log"
local probe = require "raft.probe"

local function at_leader(made)
  return harness.client(made, harness.leader(made, 3))
end

local function is_drawn(number)
  return number >= 1e13 and number < 1e14
end

describe("replica: the number of a session", function ()
  it("has 14 digits, and is the same on all members", function ()
    local made = harness.new { members = 3 }
    local client = at_leader(made)
    local session, other = client:open_session(), client:open_session()
    assert.is_true(is_drawn(session) and is_drawn(other) and session ~= other)
    assert.equal(1, client:apply("once", session, 1, 1).result)
    made:crash(client.id)
    made:run(3e6)
    assert.equal(1, at_leader(made):apply("once", session, 1, 1).result)
  end)

  it("survives in a snapshot", function ()
    local made = harness.new {}
    local client = harness.client(made, 1)
    local session = client:open_session()
    assert.equal(1, client:apply("once", session, 1, 1).result)
    assert.is_true(made:snapshot(1))
    made:crash(1)
    made:start(1)
    made:run(2e6)
    assert.equal(1, client:apply("once", session, 1, 1).result)
    assert.is_true(is_drawn(client:open_session()))
  end)

  it("stays an index if it is from before the agreement", function ()
    local made, client = old_log.begin(old_log.RANDOM_SESSIONS)
    local session = client:open_session()
    assert.equal(made:status(1).applied, session)
    assert.equal(1, client:apply("once", session, 1, 1).result)
    old_log.update(made)
    made:crash(1)
    made:run(3e6)
    client = at_leader(made)
    assert.is_true(is_drawn(client:open_session()))
    assert.equal(1, client:apply("once", session, 1, 1).result)
  end)

  -- A leader that has just started has not applied its log yet, so it does not
  -- know what the members have agreed on.
  it("is random also at a leader that knows no features", function ()
    local made, client = old_log.begin(old_log.RANDOM_SESSIONS)
    harness.fill(made, 1, 300) -- more than one batch
    made:kill(1)
    made:set_version(1, 1, 1, harness.FEATURES)
    harness.start_held(made, 1)
    made:run(3e6)
    assert.not_equal(harness.AGREED, harness.status(made, 1).features_agreed)
    client:send("open_session", {})
    made:run(1000)
    made:hold_machine(1, false)
    made:run(1e6)
    assert.is_true(is_drawn(harness.answers(made)[1].result))
  end)

  for what, lacking in pairs { ["a random one"] = 0,
    ["an index"] = old_log.RANDOM_SESSIONS } do
    it("is not reused after a recovery, if it is " .. what, function ()
      local made, client = old_log.begin(lacking)
      local kept, lost = client:open_session(), {}
      made:crash(1)
      made:wipe(2)
      for name in made:files(1):gmatch "[^%z]+" do
        made:bring(2, 1, name) -- a backup, which lacks the next sessions
      end
      made:start(1)
      made:run(2e6)
      for i = 1, 8 do
        lost[i] = client:open_session()
      end
      made:crash(1)
      assert.equal("ok", probe.recover(made, 2, {}).status)
      made:start(2)
      made:run(3e6)
      client = harness.client(made, 2)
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
