-- SPDX-License-Identifier: MIT
--
-- Members close the same sessions, whatever results and options they have.

local core = require "raft.core"
local harness = require "spec.support.harness"
local old_log = require "spec.support.old_log"
local probe = require "raft.probe"

local SESSION_OPEN = 4 -- RAFT_ENTRY_SESSION_OPEN

-- Starts 'running' members of three. Without 'source', they write no version.
local function cluster(running, limits, source)
  local made = probe.cluster { members = 3, limits = limits }
  assert(made:init())
  for id = 1, running do
    made:set_source(id, source or "")
    made:start(id)
  end
  made:run(3e6)
  return made
end

local function client_of(made)
  return harness.client(made, harness.leader(made, 3))
end

local function restart(made, ...)
  for _, id in ipairs { ... } do
    made:kill(id)
    made:start(id)
  end
  made:run(3e6)
end

local function count(made, id, command)
  local found = 0
  for _, applied in ipairs(harness.applied(made, id)) do
    found = found + (applied == command and 1 or 0)
  end
  return found
end

-- Opens a session with two results of 3,000 bytes.
local function fill(made)
  local client = client_of(made)
  local session = client:open_session()
  client:apply("big", session, 1, 1)
  client:apply("big", session, 2, 1)
  made:run(1e6)
  return session
end

local function trim(made)
  harness.fill(made, harness.leader(made, 3), 260)
  made:run(1e6)
end

describe("replica: at session_bytes", function ()
  it("members free the oldest results, and keep the session", function ()
    local made = cluster(3, { session_bytes = 5000 })
    local session = fill(made)
    trim(made)
    local client = client_of(made)
    assert.equal("result_lost", client:apply("big", session, 1, 1).code)
    assert.equal(3000, #client:apply("big", session, 2, 1).result)
    assert.is_nil(client:apply("next", session, 3, 1).code)
    made:run(1e6)
    for id = 1, 3 do
      assert.same({ 2, 1 }, { count(made, id, "big"), count(made, id, "next") })
      assert.is_true(made:status(id).session_bytes <= 5000)
    end
  end)

  it("a member whose database has cost it the results decides alike",
    function ()
      local made = cluster(3, { session_bytes = 5000 })
      local follower = harness.leader(made, 3) % 3 + 1
      made:keep_machine(follower, true)
      local session = fill(made)
      restart(made, follower)
      trim(made)
      client_of(made):apply("next", session, 3, 1)
      made:run(1e6)
      for id = 1, 3 do
        assert.equal(1, count(made, id, "next"))
      end
    end)

  it("members close a session whose records alone are too many", function ()
    local made = cluster(3, { session_bytes = 127 })
    local session = fill(made)
    trim(made)
    assert.equal("session_expired",
      client_of(made):apply("next", session, 3, 1).code)
  end)

  it("members keep a session whose records just fit", function ()
    local made = cluster(3, { session_bytes = 128 })
    local session = fill(made)
    trim(made)
    assert.is_nil(client_of(made):apply("next", session, 3, 1).code)
  end)

  it("a rebuilt machine gets the commands of a session that was kept",
    function ()
      local made = cluster(3, { session_bytes = 5000 }, "one")
      local follower = harness.leader(made, 3) % 3 + 1
      local session = fill(made)
      trim(made)
      client_of(made):apply("next", session, 3, 1)
      made:run(1e6)
      made:performed(follower)
      harness.client(made, follower):query("runaway", "stale")
      made:run(3e6)
      assert.matches("^query open", made:performed(follower))
      assert.equal(1, count(made, follower, "next"))
    end)

  describe("before the agreement to keep sessions,", function ()
    local made, session

    before_each(function ()
      made = old_log.begin(old_log.KEEP_SESSIONS, { session_bytes = 5000 },
        "one")
      session = fill(made)
      trim(made)
      assert.equal("session_expired",
        client_of(made):apply("next", session, 3, 1).code)
    end)

    it("members close it, also in their replay", function ()
      old_log.update(made)
      for id = 1, 3 do
        assert.same({ 2, 0 },
          { count(made, id, "big"), count(made, id, "next") })
      end
      session = fill(made)
      trim(made)
      assert.is_nil(client_of(made):apply("next", session, 3, 1).code)
    end)

    it("a rebuild closes it too", function ()
      old_log.update(made)
      made:performed(2)
      harness.client(made, 2):query("runaway", "stale")
      made:run(3e6)
      assert.matches("^query open", made:performed(2))
      assert.same(made:applied(1), made:applied(2))
    end)
  end)
end)

describe("replica: session limits before version 1", function ()
  local SECOND = 1e6
  local LOW = { sessions = 2, session_expire_us = 10 * SECOND }
  local HIGH = { sessions = 100, session_expire_us = 3600 * SECOND }

  local function expect_refusal(made, session)
    assert.equal("session_expired",
      client_of(made):apply("refused", session, 3, 1).code)
  end

  local function expect_same(made, ...)
    assert.is_nil(client_of(made):apply("last").code)
    made:run(SECOND)
    for _, id in ipairs { ... } do
      assert.same({ 0, 1 },
        { count(made, id, "refused"), count(made, id, "last") })
    end
  end

  it("stay those that the entries ran with", function ()
    local made = cluster(2, LOW)
    local client = client_of(made)
    local session = client:open_session()
    client:open_session()
    client:open_session()
    expect_refusal(made, session)
    made:set_limits(HIGH)
    restart(made, 1, 2)
    made:start(3)
    made:run(3 * SECOND)
    expect_same(made, 1, 2, 3)
  end)

  it("change when the next session is opened", function ()
    local made = cluster(2, HIGH)
    for _ = 1, 5 do
      client_of(made):open_session()
    end
    made:set_limits(LOW)
    restart(made, 1, 2)
    assert.equal(5, made:status(1).sessions)
    client_of(made):open_session()
    made:run(SECOND)
    assert.same({ 2, 2 }, { made:status(1).sessions, made:status(2).sessions })
  end)

  it("are kept with a snapshot, also with one that is sent", function ()
    local made = cluster(2, { sessions = LOW.sessions,
      session_expire_us = LOW.session_expire_us, retained_entries = 0 })
    local session = client_of(made):open_session()
    for _ = 1, 4 do
      harness.fill(made, harness.leader(made, 3), 3)
      made:run(SECOND / 10)
      made:snapshot(1)
      made:snapshot(2)
    end
    made:run(11 * SECOND)
    expect_refusal(made, session)
    made:set_limits(HIGH)
    restart(made, 1, 2)
    made:start(3)
    made:run(3 * SECOND)
    assert.equal(1, #harness.snapshots(made, 3))
    expect_same(made, 1, 2, 3)
    restart(made, 3)
    assert.equal(0, count(made, 3, "refused"))
  end)

  it("include session_bytes, also after a snapshot", function ()
    local made = cluster(2, { session_bytes = 127 })
    local session = fill(made)
    made:snapshot(1)
    made:run(SECOND)
    trim(made)
    expect_refusal(made, session)
    made:set_limits { session_bytes = 50000 }
    restart(made, 1, 2)
    expect_same(made, 1, 2)
  end)

  -- 280 MB exceed the member's own limit by more than one batch can add.
  it("may fill a snapshot beyond the member's own, in format 1 #full",
    function ()
      local made, client = old_log.begin(old_log.ALL,
        { session_bytes = 2 ^ 30 })
      local session = client:open_session()
      made:set_limits { session_bytes = 5000 }
      restart(made, 1)
      for sequence = 1, 280 do
        client:apply("big" .. ("."):rep(997), session, sequence, 1)
      end
      made:snapshot(1)
      made:run(3 * SECOND)
      assert.equal(1, #harness.snapshots(made, 1))
      restart(made, 1)
      assert.is_nil(made:traces():match "[^\n]*is damaged")
      assert.is_true(made:status(1).session_bytes > 280e6)
    end)

  it("give way to those of version 1", function ()
    local made = cluster(2, HIGH)
    client_of(made):apply "so that version 1 needs all members"
    for _ = 1, 5 do
      client_of(made):open_session()
    end
    made:set_limits(LOW)
    for id = 1, 3 do
      made:set_source(id, "one")
    end
    restart(made, 1, 2)
    assert.equal(5, made:status(1).sessions)
    made:start(3)
    made:run(3 * SECOND)
    for id = 1, 3 do
      assert.equal(2, made:status(id).sessions)
    end
  end)

  -- A leader that is still replaying logs the limits of version 1.
  it("do not count in a snapshot that has a version", function ()
    local made = probe.cluster { members = 1, limits = LOW }
    local client = harness.client(made, 1)
    assert(made:init())
    made:start(1)
    made:run(3 * SECOND)
    client:apply "before version 1"
    made:set_source(1, "one")
    restart(made, 1)
    client:order("upgrade",
      { { code = select(2, assert(core.encode { name = "next" })),
        limits = HIGH } })
    made:run(3 * SECOND)
    local session = client:open_session()
    for sequence = 1, 25 do -- they fill the snapshot's first block
      client:apply("big", session, sequence, 1)
    end
    client:open_session()
    made:kill(1)
    for _, name in ipairs(harness.snapshots(made, 1)) do
      made:remove(1, name)
    end
    harness.start_held(made, 1)
    made:run(SECOND)
    client:send("open_session", {})
    made:run(SECOND)
    made:hold_machine(1, false)
    made:run(SECOND)
    made:snapshot(1)
    made:run(SECOND)
    assert.equal(3, made:status(1).sessions)
    restart(made, 1)
    assert.equal(3, made:status(1).sessions)
    assert.is_nil(client:apply("next", session, 26, 1).code)
  end)

  -- Before 1.10, the entry that opens a session had no limits.
  it("are this start's for the entries of an older release", function ()
    local made, client = old_log.begin(old_log.RANDOM_SESSIONS, HIGH)
    client:open_session()
    made:set_limits(LOW)
    restart(made, 1)
    local session = made:status(1).last + 1
    for _ = 1, 3 do
      made:append(1, SESSION_OPEN, "")
    end
    expect_refusal(made, session)
    assert.is_nil(client:apply("newest", session + 2, 1, 1).code)
    old_log.update(made)
    expect_same(made, 1, 2, 3)
  end)
end)
