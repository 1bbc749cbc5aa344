-- SPDX-License-Identifier: MIT
--
-- A member rebuilds a machine that a query has spoiled. The test machine counts
-- its commands. The query "runaway" adds one to that count, and fails.

local core = require "raft.core"
local harness = require "spec.support.harness"
local probe = require "raft.probe"
local random = require "raft.internal.support.random"

local MS, SECOND = 1e3, 1e6

local cluster, leader, follower, client

local function open(limits)
  limits = limits or {}
  limits.retained_entries = 2
  limits.segment_bytes, limits.batch_bytes = 4096, 1024
  cluster = probe.cluster { members = 3, limits = limits }
  assert(cluster:init())
  for id = 1, 3 do
    cluster:set_source(id, "one")
    cluster:start(id)
  end
  cluster:run(3 * SECOND)
  leader = harness.leader(cluster, 3)
  follower = leader % 3 + 1
  client = harness.client(cluster, leader, 1, "ann")
  harness.fill(cluster, leader, 3)
  cluster:run(SECOND)
end

local function status(id)
  return harness.client(cluster, id, 9):ask("status", {}).result
end

local function run_away(id, name)
  cluster:performed(id)
  return harness.client(cluster, id, 5):query(name or "runaway", "stale")
end

-- Leaves the query in a machine that is held.
local function begin_runaway(id)
  cluster:hold_machine(id, true)
  run_away(id)
end

local function assert_agreement()
  cluster:run(3 * SECOND)
  for id = 1, 3 do
    assert.same({ "up", "ok", "" }, { cluster:state(id) })
    assert.same(cluster:applied(id % 3 + 1), cluster:applied(id))
    assert.equal(cluster:status(leader).result_hash,
      cluster:status(id).result_hash)
    assert.equal(cluster:status(leader).last, cluster:status(id).applied)
  end
end

-- Lets a held machine go on. Returns what it has done.
local function release(id)
  cluster:hold_machine(id, false)
  assert_agreement()
  return cluster:performed(id)
end

local function outcomes()
  local list = {}
  for i, answer in ipairs(harness.answers(cluster)) do
    list[i] = answer.code or answer.result
  end
  return list
end

local function upgrade(request)
  request = request or {}
  request.code = select(2, assert(core.encode { name = "next" }))
  harness.client(cluster, leader, 2):administer("upgrade", { request })
  cluster:settle()
end

local function force_transfer(id)
  harness.cut_off(cluster, id, true)
  for _ = 1, 2 do
    harness.fill(cluster, leader, 20)
    cluster:snapshot(leader)
    cluster:run(SECOND)
  end
  harness.cut_off(cluster, id, false)
  cluster:run(SECOND)
end

describe("replica: a runaway query", function ()
  it("fails alone, and what follows it gets the true state", function ()
    open()
    local term = cluster:status(leader).term
    begin_runaway(leader)
    client:query("q", "stale")
    client:apply "fourth"
    assert.equal("query apply open apply query", release(leader))
    assert.same({ "apply_failed", 4, 4 }, outcomes())
    assert.equal(term, cluster:status(leader).term)
  end)

  it("shows nobody an older state during the rebuild", function ()
    open()
    local applied = status(leader).applied
    begin_runaway(leader)
    cluster:step_machine(leader)
    cluster:step_machine(leader)
    assert.equal("query open", cluster:performed(leader))
    assert.equal(applied, status(leader).applied)
    cluster:run(11 * SECOND)
    assert.is_true(status(leader).query_stalled)
    assert.equal("too_stale", client:query("q", "stale").code)
    release(leader)
    assert.equal(3, client:query("q", "stale").result)
  end)

  for _, cached in ipairs { 1, 5000, 1000000 } do
    it("replays no retry, with a cache of " .. cached .. " bytes", function ()
      open { cached_bytes = cached, session_bytes = 10000 }
      local session = client:open_session()
      client:ask("propose", { "keyed", { key = "k" } })
      cluster:snapshot(leader)
      cluster:run(SECOND)
      client:ask("propose", { "keyed", { key = "k" } })
      local last
      for sequence = 1, 300 do -- their records make the session expire
        last = client:ask("propose", { sequence % 2 == 0 and "who" or "big",
          session, sequence, 1 })
        assert.is_true(sequence ~= 2 or last.result == "ann", last.message)
      end
      assert.equal("session_expired", last.code)
      assert.equal("apply_failed", run_away(leader).code)
      assert.equal("query open restore push restored apply", release(leader))
    end)
  end

  it("leaves a replay with other results to the majority", function ()
    open()
    cluster:skew(follower, 1)
    assert.equal("apply_failed", run_away(follower).code)
    assert.equal("up", (cluster:state(follower)))
    cluster:skew(follower, 0)
    for id = 1, 3 do -- probes tell the members which of them are sound
      cluster:round_trip(id, id % 3 + 1, 100)
    end
    harness.fill(cluster, leader, 256)
    cluster:run(SECOND)
    assert.equal("diverged", (select(2, cluster:state(follower))))
  end)

  it("does not read the member's file again", function ()
    open()
    cluster:lose_file(leader)
    run_away(leader)
    assert_agreement()
  end)

  it("lets a member close at every step of the rebuild", function ()
    for steps = 0, 8 do
      open { cached_bytes = 1 }
      cluster:snapshot(leader)
      harness.fill(cluster, leader, 3)
      begin_runaway(leader)
      client:apply "waits"
      for _ = 1, steps do
        cluster:step_machine(leader)
      end
      cluster:close(leader)
      cluster:hold_machine(leader, false)
      cluster:settle()
      assert.equal("closed", (cluster:state(leader)))
    end
  end)

  it("is cut off only if it is slow and has lost its client", function ()
    open()
    begin_runaway(leader)
    assert.is_false(cluster:should_cancel(leader, 3600 * SECOND))
    cluster:hang_up(leader, 5)
    assert.is_false(cluster:should_cancel(leader, SECOND))
    assert.is_true(cluster:should_cancel(leader, 1100 * MS))
  end)

  local function assert_grace(seconds)
    begin_runaway(leader)
    cluster:hang_up(leader, 5)
    assert.is_false(cluster:should_cancel(leader, seconds * SECOND))
    assert.is_true(cluster:should_cancel(leader, seconds * SECOND + 100 * MS))
    release(leader)
  end

  it("may run as long as the commands since the last good snapshot", function ()
    open()
    cluster:set_command_us(leader, SECOND)
    harness.fill(cluster, leader, 2)
    cluster:snapshot(leader)
    harness.fill(cluster, leader, 3)
    cluster:set_capacity(leader, 1)
    cluster:snapshot(leader)
    cluster:set_capacity(leader, 2 ^ 40)
    assert.equal(1, status(leader).snapshots_failed)
    assert_grace(1 + 3)
  end)

  it("gets more time after each cut, up to a bound, for an hour", function ()
    open()
    for _, seconds in ipairs { 1, 8, 16, 32, 32 } do
      assert_grace(seconds)
    end
    cluster:flush_late(leader, 3600 * SECOND)
    cluster:run(3 * SECOND)
    assert_grace(1)
  end)

  it("does not stop a member whose newest snapshot is lost", function ()
    open()
    for _ = 1, 2 do
      harness.fill(cluster, leader, 1)
      cluster:snapshot(leader)
    end
    cluster:remove(leader, harness.snapshots(cluster, leader)[2])
    run_away(leader)
    assert_agreement()
  end)

  it("is not run again for a while", function ()
    open()
    cluster:set_query_us(leader, 100 * MS)
    run_away(leader)
    assert.equal("apply_failed", run_away(leader).code)
    assert.equal("", cluster:performed(leader))
    assert.equal(3, client:query("q").result)
    cluster:run(2 * SECOND)
    run_away(leader)
    assert.equal("query open apply", cluster:performed(leader))
  end)

  it("that follows another leaves the machine to commands", function ()
    open()
    cluster:set_query_us(leader, 100 * MS)
    run_away(leader, "runaway 1")
    run_away(leader, "runaway 2")
    assert.is_nil(run_away(leader, "runaway 3"))
    assert.equal(4, client:apply("goes first").result)
    cluster:run(101 * MS)
    assert.same({ "apply_failed" }, outcomes())
  end)

  it("is dropped if it was cancelled behind another", function ()
    open()
    begin_runaway(leader)
    local id = client:send("query", { "runaway 2", "stale" })
    cluster:send(leader, 1, select(2, core.encode { 2, "cancel", { id } }))
    assert.equal("query open apply", release(leader))
    assert.same({ "apply_failed", "cancelled" }, outcomes())
  end)
end)

describe("replica: a rebuild", function ()
  before_each(function ()
    open()
  end)

  it("starts from a snapshot that was under way", function ()
    cluster:hold_machine(leader, true)
    cluster:snapshot(leader)
    run_away(leader)
    assert.equal("snapshot query pull open restore push restored",
      release(leader))
  end)

  it("precedes a snapshot that had not begun", function ()
    begin_runaway(leader)
    cluster:snapshot(leader)
    assert.equal("query snapshot open apply snapshot pull", release(leader))
  end)

  it("is needless when a snapshot is being installed", function ()
    begin_runaway(follower)
    client:apply "waits for the machine"
    cluster:run(SECOND)
    force_transfer(follower)
    assert.equal("query apply restore push restored", release(follower))
  end)

  it("ends before a snapshot is installed", function ()
    begin_runaway(follower)
    cluster:step_machine(follower)
    force_transfer(follower)
    assert.equal("query open apply restore push restored", release(follower))
  end)

  it("precedes a conversion", function ()
    begin_runaway(leader)
    upgrade()
    assert.matches("^query prepare open apply prepare switch", release(leader))
    assert.equal(2, status(leader).machine_version)
  end)

  it("repeats a conversion that awaits its verdict", function ()
    cluster:hold_machine(leader, true)
    upgrade()
    cluster:run(500 * MS)
    assert.matches("prepare$", cluster:performed(follower))
    run_away(follower)
    release(leader)
    assert.matches("^query open apply prepare switch",
      cluster:performed(follower))
  end)

  it("is needless when the converted state takes over", function ()
    cluster:hold_machine(leader, true)
    upgrade()
    cluster:run(500 * MS)
    assert.matches("prepare$", cluster:performed(follower))
    begin_runaway(follower)
    cluster:hold_machine(leader, false)
    cluster:run(SECOND)
    assert.equal("query switch snapshot pull", release(follower))
  end)

  it("skips an upgrade that was rejected", function ()
    local last = status(follower).applied
    cluster:hold_machine(leader, true)
    upgrade { timeout_us = 300 * MS }
    cluster:run(SECOND)
    release(leader)
    assert.equal(last + 2, status(follower).applied)
    run_away(follower)
    assert.equal("query open apply", release(follower))
  end)

  it("expires the sessions that an upgrade has expired", function ()
    local session = client:open_session()
    client:open_session()
    cluster:fail_pull(follower, 1)
    upgrade { limits = { sessions = 1 } }
    cluster:run(500 * MS)
    assert.equal("session_expired",
      client:ask("propose", { "late", session, 1, 1 }).code)
    cluster:run(200 * MS)
    run_away(follower)
    assert.matches("prepare switch apply", release(follower))
  end)

  it("repeats an upgrade after the snapshot of its proposal", function ()
    cluster:hold_machine(leader, true)
    upgrade { close_first = true }
    cluster:run(500 * MS)
    cluster:fail_pull(follower, 1)
    release(leader)
    run_away(follower)
    assert.equal("query open restore push restored apply prepare switch",
      release(follower))
  end)
end)

describe("replica: commands that wait in a lane", function ()
  it("keep their order through a rebuild and an upgrade", function ()
    open { backlog_us = 1 }
    begin_runaway(leader)
    for _ = 1, 5 do
      client:propose "waits"
    end
    upgrade()
    assert.matches("open apply.* prepare switch.* apply", release(leader))
    local counts = {}
    for _, outcome in ipairs(outcomes()) do
      if type(outcome) == "number" then
        counts[#counts + 1] = outcome
      end
    end
    assert.same({ 4, 5, 6, 7, 8 }, counts)
  end)
end)

describe("replica: runaway queries at random", function ()
  it("leave all members running and equal", function ()
    for seed = 1, 20 do
      open { cached_bytes = 600, snapshot_bytes = 1500,
        backlog_us = seed % 2 == 0 and 1 or SECOND }
      local chance, session = random.new(seed), client:open_session()
      for step = 1, 150 do
        local id, action = chance:number(3), chance:number(12)
        if action <= 2 then
          harness.client(cluster, id, 5):send("query",
            { "runaway " .. step, "stale" })
        elseif action == 3 then
          cluster:hold_machine(id, step % 2 == 0)
        elseif action == 4 then
          harness.cut_off(cluster, follower, step % 2 == 0)
        elseif action == 5 and step % 4 == 0 then
          upgrade { close_first = step % 8 == 0, timeout_us = 300 * MS }
        elseif action == 6 then
          cluster:fail_pull(id, 1)
        elseif action <= 8 then
          cluster:step_machine(id)
        else
          client:send("propose", { "keyed", { key = "k" .. step % 40 } })
          client:send("propose", { "who", session, step - step % 3 + 1, 1 })
        end
        cluster:run(20 * MS)
      end
      harness.cut_off(cluster, follower, false)
      for id = 1, 3 do
        cluster:hold_machine(id, false)
      end
      cluster:run(15 * SECOND)
      assert_agreement()
      assert.equal(0, cluster:status(leader).pending_proposals)
    end
  end)
end)
