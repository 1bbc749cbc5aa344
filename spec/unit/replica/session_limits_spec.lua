-- SPDX-License-Identifier: MIT
--
-- Members close the same sessions, whatever results and options they have.

local core = require "raft.core"
local harness = require "spec.support.harness"
local old_log = require "spec.support.old_log"
local probe = require "raft.probe"

local SESSION_OPEN = 4 -- RAFT_ENTRY_SESSION_OPEN

-- Starts 'running' members of three. Without 'source', they write no version.
local function new_cluster(running, limits, source)
  local cluster = probe.cluster { members = 3, limits = limits }
  assert(cluster:init())
  for id = 1, running do
    cluster:set_source(id, source or "")
    cluster:start(id)
  end
  cluster:run(3e6)
  return cluster
end

local function client_of(cluster)
  return harness.client(cluster, harness.leader(cluster, 3))
end

local function restart(cluster, ...)
  for _, id in ipairs { ... } do
    cluster:kill(id)
    cluster:start(id)
  end
  cluster:run(3e6)
end

local function count(cluster, id, command)
  local found = 0
  for _, applied in ipairs(harness.applied(cluster, id)) do
    found = found + (applied == command and 1 or 0)
  end
  return found
end

-- Opens a session with two results of 3,000 bytes.
local function fill(cluster)
  local client = client_of(cluster)
  local session = client:open_session()
  client:apply("big", session, 1, 1)
  client:apply("big", session, 2, 1)
  cluster:run(1e6)
  return session
end

local function trim(cluster)
  harness.fill(cluster, harness.leader(cluster, 3), 260)
  cluster:run(1e6)
end

describe("replica: at session_bytes", function ()
  it("members free the oldest results, and keep the session", function ()
    local cluster = new_cluster(3, { session_bytes = 5000 })
    local session = fill(cluster)
    trim(cluster)
    local client = client_of(cluster)
    assert.equal("result_lost", client:apply("big", session, 1, 1).code)
    assert.equal(3000, #client:apply("big", session, 2, 1).result)
    assert.is_nil(client:apply("next", session, 3, 1).code)
    cluster:run(1e6)
    for id = 1, 3 do
      assert.same({ 2, 1 },
        { count(cluster, id, "big"), count(cluster, id, "next") })
      assert.is_true(cluster:status(id).session_bytes <= 5000)
    end
  end)

  it("a member whose database has cost it the results decides alike",
    function ()
      local cluster = new_cluster(3, { session_bytes = 5000 })
      local follower = harness.leader(cluster, 3) % 3 + 1
      cluster:keep_machine(follower, true)
      local session = fill(cluster)
      restart(cluster, follower)
      trim(cluster)
      client_of(cluster):apply("next", session, 3, 1)
      cluster:run(1e6)
      for id = 1, 3 do
        assert.equal(1, count(cluster, id, "next"))
      end
    end)

  it("members close a session whose records alone are too many", function ()
    local cluster = new_cluster(3, { session_bytes = 127 })
    local session = fill(cluster)
    trim(cluster)
    assert.equal("session_expired",
      client_of(cluster):apply("next", session, 3, 1).code)
  end)

  it("members keep a session whose records just fit", function ()
    local cluster = new_cluster(3, { session_bytes = 128 })
    local session = fill(cluster)
    trim(cluster)
    assert.is_nil(client_of(cluster):apply("next", session, 3, 1).code)
  end)

  it("a rebuilt machine gets the commands of a session that was kept",
    function ()
      local cluster = new_cluster(3, { session_bytes = 5000 }, "one")
      local follower = harness.leader(cluster, 3) % 3 + 1
      local session = fill(cluster)
      trim(cluster)
      client_of(cluster):apply("next", session, 3, 1)
      cluster:run(1e6)
      cluster:performed(follower)
      harness.client(cluster, follower):query("runaway", "stale")
      cluster:run(3e6)
      assert.matches("^query open", cluster:performed(follower))
      assert.equal(1, count(cluster, follower, "next"))
    end)

  describe("before the agreement to keep sessions,", function ()
    local cluster, session

    before_each(function ()
      cluster = old_log.begin(old_log.KEEP_SESSIONS, { session_bytes = 5000 },
        "one")
      session = fill(cluster)
      trim(cluster)
      assert.equal("session_expired",
        client_of(cluster):apply("next", session, 3, 1).code)
    end)

    it("members close it, also in their replay", function ()
      old_log.update(cluster)
      for id = 1, 3 do
        assert.same({ 2, 0 },
          { count(cluster, id, "big"), count(cluster, id, "next") })
      end
      session = fill(cluster)
      trim(cluster)
      assert.is_nil(client_of(cluster):apply("next", session, 3, 1).code)
    end)

    it("a rebuild closes it too", function ()
      old_log.update(cluster)
      cluster:performed(2)
      harness.client(cluster, 2):query("runaway", "stale")
      cluster:run(3e6)
      assert.matches("^query open", cluster:performed(2))
      assert.same(cluster:applied(1), cluster:applied(2))
    end)
  end)
end)

describe("replica: session limits before version 1", function ()
  local SECOND = 1e6
  local LOW = { sessions = 2, session_expire_us = 10 * SECOND }
  local HIGH = { sessions = 100, session_expire_us = 3600 * SECOND }

  local function expect_refusal(cluster, session)
    assert.equal("session_expired",
      client_of(cluster):apply("refused", session, 3, 1).code)
  end

  local function expect_same(cluster, ...)
    assert.is_nil(client_of(cluster):apply("last").code)
    cluster:run(SECOND)
    for _, id in ipairs { ... } do
      assert.same({ 0, 1 },
        { count(cluster, id, "refused"), count(cluster, id, "last") })
    end
  end

  it("stay those that the entries ran with", function ()
    local cluster = new_cluster(2, LOW)
    local client = client_of(cluster)
    local session = client:open_session()
    client:open_session()
    client:open_session()
    expect_refusal(cluster, session)
    cluster:set_limits(HIGH)
    restart(cluster, 1, 2)
    cluster:start(3)
    cluster:run(3 * SECOND)
    expect_same(cluster, 1, 2, 3)
  end)

  it("change when the next session is opened", function ()
    local cluster = new_cluster(2, HIGH)
    for _ = 1, 5 do
      client_of(cluster):open_session()
    end
    cluster:set_limits(LOW)
    restart(cluster, 1, 2)
    assert.equal(5, cluster:status(1).sessions)
    client_of(cluster):open_session()
    cluster:run(SECOND)
    assert.same({ 2, 2 },
      { cluster:status(1).sessions, cluster:status(2).sessions })
  end)

  it("are kept with a snapshot, also with one that is sent", function ()
    local cluster = new_cluster(2, { sessions = LOW.sessions,
      session_expire_us = LOW.session_expire_us, retained_entries = 0 })
    local session = client_of(cluster):open_session()
    for _ = 1, 4 do
      harness.fill(cluster, harness.leader(cluster, 3), 3)
      cluster:run(SECOND / 10)
      cluster:snapshot(1)
      cluster:snapshot(2)
    end
    cluster:run(11 * SECOND)
    expect_refusal(cluster, session)
    cluster:set_limits(HIGH)
    restart(cluster, 1, 2)
    cluster:start(3)
    cluster:run(3 * SECOND)
    assert.equal(1, #harness.snapshots(cluster, 3))
    expect_same(cluster, 1, 2, 3)
    restart(cluster, 3)
    assert.equal(0, count(cluster, 3, "refused"))
  end)

  it("include session_bytes, also after a snapshot", function ()
    local cluster = new_cluster(2, { session_bytes = 127 })
    local session = fill(cluster)
    cluster:snapshot(1)
    cluster:run(SECOND)
    trim(cluster)
    expect_refusal(cluster, session)
    cluster:set_limits { session_bytes = 50000 }
    restart(cluster, 1, 2)
    expect_same(cluster, 1, 2)
  end)

  -- 280 MB exceed the member's own limit by more than one batch can add.
  it("may fill a snapshot beyond the member's own, in format 1 #full",
    function ()
      local cluster, client = old_log.begin(old_log.ALL,
        { session_bytes = 2 ^ 30 })
      local session = client:open_session()
      cluster:set_limits { session_bytes = 5000 }
      restart(cluster, 1)
      for sequence = 1, 280 do
        client:apply("big" .. ("."):rep(997), session, sequence, 1)
      end
      cluster:snapshot(1)
      cluster:run(3 * SECOND)
      assert.equal(1, #harness.snapshots(cluster, 1))
      restart(cluster, 1)
      assert.is_nil(cluster:traces():match "[^\n]*is damaged")
      assert.is_true(cluster:status(1).session_bytes > 280e6)
    end)

  it("give way to those of version 1", function ()
    local cluster = new_cluster(2, HIGH)
    client_of(cluster):apply "so that version 1 needs all members"
    for _ = 1, 5 do
      client_of(cluster):open_session()
    end
    cluster:set_limits(LOW)
    for id = 1, 3 do
      cluster:set_source(id, "one")
    end
    restart(cluster, 1, 2)
    assert.equal(5, cluster:status(1).sessions)
    cluster:start(3)
    cluster:run(3 * SECOND)
    for id = 1, 3 do
      assert.equal(2, cluster:status(id).sessions)
    end
  end)

  -- A leader that is still replaying logs the limits of version 1.
  it("do not count in a snapshot that has a version", function ()
    local cluster = probe.cluster { members = 1, limits = LOW }
    local client = harness.client(cluster, 1)
    assert(cluster:init())
    cluster:start(1)
    cluster:run(3 * SECOND)
    client:apply "before version 1"
    cluster:set_source(1, "one")
    restart(cluster, 1)
    client:order("upgrade",
      { { code = select(2, assert(core.encode { name = "next" })),
        limits = HIGH } })
    cluster:run(3 * SECOND)
    local session = client:open_session()
    for sequence = 1, 25 do -- they fill the snapshot's first block
      client:apply("big", session, sequence, 1)
    end
    client:open_session()
    cluster:kill(1)
    for _, name in ipairs(harness.snapshots(cluster, 1)) do
      cluster:remove(1, name)
    end
    harness.start_held(cluster, 1)
    cluster:run(SECOND)
    client:send("open_session", {})
    cluster:run(SECOND)
    cluster:hold_machine(1, false)
    cluster:run(SECOND)
    cluster:snapshot(1)
    cluster:run(SECOND)
    assert.equal(3, cluster:status(1).sessions)
    restart(cluster, 1)
    assert.equal(3, cluster:status(1).sessions)
    assert.is_nil(client:apply("next", session, 26, 1).code)
  end)

  -- Before 1.10, the entry that opens a session had no limits.
  it("are this start's for the entries of an older release", function ()
    local cluster, client = old_log.begin(old_log.RANDOM_SESSIONS, HIGH)
    client:open_session()
    cluster:set_limits(LOW)
    restart(cluster, 1)
    local session = cluster:status(1).last + 1
    for _ = 1, 3 do
      cluster:append(1, SESSION_OPEN, "")
    end
    expect_refusal(cluster, session)
    assert.is_nil(client:apply("newest", session + 2, 1, 1).code)
    old_log.update(cluster)
    expect_same(cluster, 1, 2, 3)
  end)
end)
