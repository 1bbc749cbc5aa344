-- SPDX-License-Identifier: MIT
--
-- Tests the first start of a cluster, which puts every feature and the code of
-- the machine into the log before any command.

local Forwarding = require "spec.support.forwarding"
local harness = require "spec.support.harness"
local probe = require "raft.probe"

local SECOND = 1e6
local BLOCKED = "commands cannot run without a version of the machine: "

local cluster

local function start(id, source)
  cluster:set_source(id, source)
  harness.start_as(cluster, id, harness.FEATURES + harness.LATER)
end

-- Starts a member for each text in 'sources', in a cluster of three. A machine
-- with the text "" has no sources.
local function begin(sources, limits)
  cluster = probe.cluster { members = 3, limits = limits }
  assert(cluster:init())
  for id, source in ipairs(sources) do
    start(id, source)
  end
end

local function at_leader()
  return harness.client(cluster, harness.leader(cluster, 3))
end

-- Runs until a member leads, and returns a client of it.
local function await_leader()
  for _ = 1, 5000 do
    if pcall(at_leader) then
      return at_leader()
    end
    cluster:run(1000)
  end
  error "nobody leads"
end

-- Like begin, but the cluster has applied a command with a machine that has no
-- sources, so its log has no version.
local function begin_used(sources, limits)
  begin({ "", "" }, limits)
  cluster:run(3 * SECOND)
  assert.equal(1, at_leader():apply "before".result)
  for id, source in ipairs(sources) do
    start(id, source)
  end
  cluster:run(5 * SECOND)
end

describe("replica: a new cluster", function ()
  it("gets every feature and version 1 while a member is absent", function ()
    begin { "one", "one" }
    cluster:run(3 * SECOND)
    for id = 1, 2 do
      local status = harness.status(cluster, id)
      assert.same({ harness.AGREED + harness.LATER, 1, "one" },
        { status.features_agreed, status.machine_version, status.machine_name })
    end
  end)

  it("gives that version to a late member with other code", function ()
    begin { "one", "one" }
    cluster:run(3 * SECOND)
    at_leader():apply "first"
    start(3, "edited")
    cluster:run(3 * SECOND)
    assert.equal("one", harness.status(cluster, 3).machine_name)
    assert.same({ "first" }, harness.applied(cluster, 3))
  end)

  it("takes the code of the majority, whoever leads first", function ()
    for odd = 1, 3 do
      local sources = { "one", "one", "one" }
      sources[odd] = "odd"
      begin(sources)
      cluster:run(5 * SECOND)
      assert.equal("one", harness.status(cluster, odd).machine_name)
    end
  end)

  describe("whose leader cannot write version 1 yet", function ()
    local client, last

    -- The disks store the votes, and no more.
    before_each(function ()
      begin { "one", "one" }
      cluster:hold_disk(1, true)
      cluster:hold_disk(2, true)
      for step = 1, 10000 do
        if pcall(at_leader) then
          break
        end
        cluster:run(1000)
        cluster:finish_disk(step % 2 + 1)
      end
      client = at_leader()
      last = cluster:status(client.id).last
      client:propose "first"
      client:send("open_session", {})
      cluster:run(SECOND / 10)
    end)

    it("appends a command only after that version", function ()
      assert.equal(last, cluster:status(client.id).last)
      cluster:hold_disk(1, false)
      cluster:hold_disk(2, false)
      cluster:run(SECOND)
      assert.equal(1, harness.answers(cluster)[1].result)
      assert.equal(last + 2, cluster:applied(client.id)[1].index)
    end)

    it("refuses the command after ten seconds", function ()
      cluster:run(9 * SECOND)
      assert.same({}, harness.answers(cluster))
      cluster:run(SECOND)
      local answer = harness.answers(cluster)[1]
      assert.equal("overloaded", answer.code)
      assert.matches(BLOCKED, answer.message, 1, true)
      assert.equal(last, cluster:status(client.id).last)
    end)
  end)

  local function assert_refusal(answer, reason)
    assert.equal("overloaded", answer.code)
    assert.matches(BLOCKED .. reason, answer.message)
  end

  it("refuses commands while no majority has the same code", function ()
    begin { "one", "two" }
    local client = await_leader()
    local last = cluster:status(client.id).last
    assert.is_nil(client:apply "waits for a third member")
    cluster:run(2 * SECOND)
    assert_refusal(harness.answers(cluster)[1],
      "member . has another file name")
    assert_refusal(client:apply "refused", "member . has another file name")
    assert_refusal(client:ask("open_session", {}), "member .")
    assert.equal(last, cluster:status(client.id).last)
    assert.is_true(harness.status(cluster, client.id).ticks_blocked)
    start(3, "two")
    cluster:run(5 * SECOND)
    assert.equal(1, at_leader():apply "served".result)
    assert.equal("two", harness.status(cluster, 1).machine_name)
  end)

  it("refuses those that a follower forwards too", function ()
    begin { "one", "two" }
    cluster:run(5 * SECOND)
    local client = harness.client(cluster, 3 - at_leader().id)
    client:greet()
    Forwarding.notify(client, "forward", {})
    assert_refusal(client:apply "refused", "member . has another file name")
  end)

  it("refuses them while the session limits differ", function ()
    begin({ "one" }, { sessions = 5 })
    cluster:set_limits { sessions = 6 }
    start(2, "one")
    cluster:run(5 * SECOND)
    assert_refusal(at_leader():apply "refused", "member . has other session")
  end)

  it("serves without a version if its machine has no sources", function ()
    begin { "", "" }
    assert.equal(1, await_leader():apply "first".result)
    local status = harness.status(cluster, at_leader().id)
    assert.same({ 0, harness.AGREED + harness.LATER },
      { status.machine_version, status.features_agreed })
    assert.is_nil(status.ticks_blocked)
  end)
end)

describe("replica: a used cluster without a version", function ()
  it("serves, but gets one only when all members have shown their code",
    function ()
      begin_used { "one", "one" }
      assert.equal(2, at_leader():apply "after".result)
      assert.equal("member 3 has not been heard",
        harness.status(cluster, at_leader().id).machine_version_pending)
      start(3, "one")
      cluster:run(3 * SECOND)
      assert.equal(1, harness.status(cluster, 3).machine_version)
    end)

  it("serves while the members have different code", function ()
    begin_used { "one", "two", "three" }
    assert.equal(2, at_leader():apply "after".result)
  end)
end)

describe("replica: code that is too large for the log", function ()
  local LARGE, LIMITS = ("x"):rep(1000), { entry_bytes = 1000 }
  local REASON = "the machine's code has 1009 bytes, and the limit entry_bytes "
    .. "allows 856: raise that limit on all members"

  it("stops the leader of a new cluster", function ()
    begin({ LARGE, LARGE }, LIMITS)
    cluster:run(3 * SECOND)
    local leader = cluster:state(1) == "up" and 2 or 1
    assert.same({ "stopped", "machine", REASON }, { cluster:state(leader) })
    cluster:set_limits { entry_bytes = 2000 }
    start(1, LARGE)
    start(2, LARGE)
    cluster:run(3 * SECOND)
    assert.equal(1, harness.status(cluster, 1).machine_version)
  end)

  it("only keeps a used cluster from getting a version", function ()
    begin_used({ LARGE, LARGE, LARGE }, LIMITS)
    assert.equal(2, at_leader():apply "after".result)
    assert.equal(REASON,
      harness.status(cluster, at_leader().id).machine_version_pending)
  end)

  it("does not stop a leader that has yet to replay a command", function ()
    begin_used({ LARGE, LARGE }, LIMITS)
    for id = 1, 2 do
      cluster:kill(id)
      harness.start_held(cluster, id)
    end
    cluster:run(3 * SECOND)
    for id = 1, 2 do
      cluster:hold_machine(id, false)
    end
    cluster:run(SECOND)
    assert.equal(2, at_leader():apply "after".result)
  end)
end)
