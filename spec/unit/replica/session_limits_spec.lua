-- SPDX-License-Identifier: MIT
--
-- Members close the same sessions, whatever results and options they have.

local core = require "raft.core"
local harness = require "spec.support.harness"
local probe = require "raft.probe"

local KEEP_SESSIONS, LOGGED_LIMITS = 32768, 65536 -- core/wire/version.h
local FORMAT_1 = 15
local OLD = harness.FORMAT_2
local NEW = OLD + KEEP_SESSIONS + LOGGED_LIMITS

local function start(made, id, features)
  made:set_version(id, 1, 1, features)
  made:start(id)
end

-- Starts a member for each element of 'builds', in a cluster of three.
-- With 'source', they write version 1 once all of them run.
local function cluster(builds, limits, source)
  local made = probe.cluster { members = 3, limits = limits }
  assert(made:init())
  if source then
    for id = 1, 3 do
      made:set_source(id, source)
    end
  end
  for id, features in ipairs(builds) do
    start(made, id, features)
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
    local made = cluster({ NEW, NEW, NEW }, { session_bytes = 5000 })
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
      local made = cluster({ NEW, NEW, NEW }, { session_bytes = 5000 })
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
    local made = cluster({ NEW, NEW, NEW }, { session_bytes = 127 })
    local session = fill(made)
    trim(made)
    assert.equal("session_expired",
      client_of(made):apply("next", session, 3, 1).code)
  end)

  it("members keep a session whose records just fit", function ()
    local made = cluster({ NEW, NEW, NEW }, { session_bytes = 128 })
    local session = fill(made)
    trim(made)
    assert.is_nil(client_of(made):apply("next", session, 3, 1).code)
  end)

  it("a rebuilt machine gets the commands of a session that was kept",
    function ()
      local made = cluster({ NEW, NEW, NEW }, { session_bytes = 5000 }, "one")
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

  it("new members close it beside an older one, and so does their replay",
    function ()
      local made = cluster({ NEW, NEW, OLD }, { session_bytes = 5000 })
      local session = fill(made)
      trim(made)
      assert.equal("session_expired",
        client_of(made):apply("next", session, 3, 1).code)
      made:kill(3)
      start(made, 3, NEW)
      made:run(3e6)
      restart(made, 1, 2, 3)
      for id = 1, 3 do
        assert.equal(0, count(made, id, "next"))
      end
      session = fill(made)
      trim(made)
      assert.is_nil(client_of(made):apply("next", session, 3, 1).code)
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
    local made = cluster({ NEW, NEW }, LOW)
    local client = client_of(made)
    local session = client:open_session()
    client:open_session()
    client:open_session()
    expect_refusal(made, session)
    made:set_limits(HIGH)
    restart(made, 1, 2)
    start(made, 3, NEW)
    made:run(3 * SECOND)
    expect_same(made, 1, 2, 3)
  end)

  it("change when the next session is opened", function ()
    local made = cluster({ NEW, NEW }, HIGH)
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
    local made = cluster({ NEW, NEW }, { sessions = LOW.sessions,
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
    start(made, 3, NEW)
    made:run(3 * SECOND)
    assert.equal(1, #harness.snapshots(made, 3))
    expect_same(made, 1, 2, 3)
    restart(made, 3)
    assert.equal(0, count(made, 3, "refused"))
  end)

  it("include session_bytes, also after a snapshot", function ()
    local made = cluster({ NEW, NEW }, { session_bytes = 5000 })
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
      local made = probe.cluster { members = 1, traces = true,
        limits = { session_bytes = 2 ^ 30 } }
      local client = harness.client(made, 1)
      assert(made:init())
      start(made, 1, FORMAT_1 + LOGGED_LIMITS)
      made:run(3 * SECOND)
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

  it("are not sent to an older member, which cannot read them", function ()
    local made = cluster({ NEW, NEW }, { sessions = 2, retained_entries = 0 })
    client_of(made):open_session()
    for _ = 1, 4 do
      harness.fill(made, harness.leader(made, 3), 3)
      made:run(SECOND / 10)
      made:snapshot(1)
      made:snapshot(2)
    end
    made:set_limits(HIGH)
    start(made, 3, OLD)
    made:run(3 * SECOND)
    assert.equal(1, #harness.snapshots(made, 3))
    assert.equal(HIGH.sessions,
      harness.client(made, 3):ask("status", {}).result.sessions_limit)
  end)

  it("give way to those of version 1", function ()
    local made = cluster({ NEW, NEW }, HIGH, "one")
    for _ = 1, 5 do
      client_of(made):open_session()
    end
    made:set_limits(LOW)
    restart(made, 1, 2)
    assert.equal(5, made:status(1).sessions)
    start(made, 3, NEW)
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
    start(made, 1, NEW)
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

  it("are this start's for the entries of an older release", function ()
    local made = cluster({ NEW, NEW }, HIGH)
    client_of(made):open_session()
    made:set_limits(LOW)
    for id, features in ipairs { OLD, OLD } do
      made:kill(id)
      start(made, id, features)
    end
    made:run(3 * SECOND)
    local session = client_of(made):open_session()
    client_of(made):open_session()
    client_of(made):open_session()
    expect_refusal(made, session)
    start(made, 3, NEW)
    made:run(3 * SECOND)
    expect_same(made, 1, 2, 3)
  end)
end)
