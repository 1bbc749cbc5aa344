-- SPDX-License-Identifier: MIT
--
-- A member rebuilds a machine that a query has spoiled. The test machine counts
-- its commands. The query "runaway" adds one to that count, and fails.

local core = require "raft.core"
local harness = require "spec.support.harness"
local probe = require "raft.probe"
local random = require "raft.internal.support.random"

local MS, SECOND = 1e3, 1e6

local made, leader, follower, client

local function open(limits)
  limits = limits or {}
  limits.retained_entries = 2
  limits.segment_bytes, limits.batch_bytes = 4096, 1024
  made = probe.cluster { members = 3, limits = limits }
  assert(made:init())
  for id = 1, 3 do
    made:set_source(id, "one")
    made:start(id)
  end
  made:run(3 * SECOND)
  leader = harness.leader(made, 3)
  follower = leader % 3 + 1
  client = harness.client(made, leader, 1, "ann")
  harness.fill(made, leader, 3)
  made:run(SECOND)
end

local function status(id)
  return harness.client(made, id, 9):ask("status", {}).result
end

local function run_away(id, name)
  made:performed(id)
  return harness.client(made, id, 5):query(name or "runaway", "stale")
end

-- Leaves the query in a machine that is held.
local function begin_runaway(id)
  made:hold_machine(id, true)
  run_away(id)
end

local function assert_agreement()
  made:run(3 * SECOND)
  for id = 1, 3 do
    assert.same({ "up", "ok", "" }, { made:state(id) })
    assert.same(made:applied(id % 3 + 1), made:applied(id))
    assert.equal(made:status(leader).result_hash, made:status(id).result_hash)
    assert.equal(made:status(leader).last, made:status(id).applied)
  end
end

-- Lets a held machine go on. Returns what it has done.
local function release(id)
  made:hold_machine(id, false)
  assert_agreement()
  return made:performed(id)
end

local function outcomes()
  local list = {}
  for i, answer in ipairs(harness.answers(made)) do
    list[i] = answer.code or answer.result
  end
  return list
end

local function upgrade(request)
  request = request or {}
  request.code = select(2, assert(core.encode { name = "next" }))
  harness.client(made, leader, 2):administer("upgrade", { request })
  made:settle()
end

local function force_transfer(id)
  harness.cut_off(made, id, true)
  for _ = 1, 2 do
    harness.fill(made, leader, 20)
    made:snapshot(leader)
    made:run(SECOND)
  end
  harness.cut_off(made, id, false)
  made:run(SECOND)
end

describe("replica: a runaway query", function ()
  it("fails alone, and what follows it gets the true state", function ()
    open()
    local term = made:status(leader).term
    begin_runaway(leader)
    client:query("q", "stale")
    client:apply "fourth"
    assert.equal("query apply open apply query", release(leader))
    assert.same({ "apply_failed", 4, 4 }, outcomes())
    assert.equal(term, made:status(leader).term)
  end)

  it("shows nobody an older state during the rebuild", function ()
    open()
    local applied = status(leader).applied
    begin_runaway(leader)
    made:step_machine(leader)
    made:step_machine(leader)
    assert.equal("query open", made:performed(leader))
    assert.equal(applied, status(leader).applied)
    made:run(11 * SECOND)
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
      made:snapshot(leader)
      made:run(SECOND)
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
    made:skew(follower, 1)
    assert.equal("apply_failed", run_away(follower).code)
    assert.equal("up", (made:state(follower)))
    made:skew(follower, 0)
    for id = 1, 3 do -- probes tell the members which of them are sound
      made:round_trip(id, id % 3 + 1, 100)
    end
    harness.fill(made, leader, 256)
    made:run(SECOND)
    assert.equal("diverged", (select(2, made:state(follower))))
  end)

  it("does not read the member's file again", function ()
    open()
    made:lose_file(leader)
    run_away(leader)
    assert_agreement()
  end)

  it("lets a member close at every step of the rebuild", function ()
    for steps = 0, 8 do
      open { cached_bytes = 1 }
      made:snapshot(leader)
      harness.fill(made, leader, 3)
      begin_runaway(leader)
      client:apply "waits"
      for _ = 1, steps do
        made:step_machine(leader)
      end
      made:close(leader)
      made:hold_machine(leader, false)
      made:settle()
      assert.equal("closed", (made:state(leader)))
    end
  end)

  it("is cut off only if it is slow and has lost its client", function ()
    open()
    begin_runaway(leader)
    assert.is_false(made:should_cancel(leader, 3600 * SECOND))
    made:hang_up(leader, 5)
    assert.is_false(made:should_cancel(leader, SECOND))
    assert.is_true(made:should_cancel(leader, 1100 * MS))
  end)

  local function assert_grace(seconds)
    begin_runaway(leader)
    made:hang_up(leader, 5)
    assert.is_false(made:should_cancel(leader, seconds * SECOND))
    assert.is_true(made:should_cancel(leader, seconds * SECOND + 100 * MS))
    release(leader)
  end

  it("may run as long as the commands since the last good snapshot", function ()
    open()
    made:set_command_us(leader, SECOND)
    harness.fill(made, leader, 2)
    made:snapshot(leader)
    harness.fill(made, leader, 3)
    made:set_capacity(leader, 1)
    made:snapshot(leader)
    made:set_capacity(leader, 2 ^ 40)
    assert.equal(1, status(leader).snapshots_failed)
    assert_grace(1 + 3)
  end)

  it("gets more time after each cut, up to a bound, for an hour", function ()
    open()
    for _, seconds in ipairs { 1, 8, 16, 32, 32 } do
      assert_grace(seconds)
    end
    made:flush_late(leader, 3600 * SECOND)
    made:run(3 * SECOND)
    assert_grace(1)
  end)

  it("does not stop a member whose newest snapshot is lost", function ()
    open()
    for _ = 1, 2 do
      harness.fill(made, leader, 1)
      made:snapshot(leader)
    end
    made:remove(leader, harness.snapshots(made, leader)[2])
    run_away(leader)
    assert_agreement()
  end)

  it("is not run again for a while", function ()
    open()
    made:set_query_us(leader, 100 * MS)
    run_away(leader)
    assert.equal("apply_failed", run_away(leader).code)
    assert.equal("", made:performed(leader))
    assert.equal(3, client:query("q").result)
    made:run(2 * SECOND)
    run_away(leader)
    assert.equal("query open apply", made:performed(leader))
  end)

  it("that follows another leaves the machine to commands", function ()
    open()
    made:set_query_us(leader, 100 * MS)
    run_away(leader, "runaway 1")
    run_away(leader, "runaway 2")
    assert.is_nil(run_away(leader, "runaway 3"))
    assert.equal(4, client:apply("goes first").result)
    made:run(101 * MS)
    assert.same({ "apply_failed" }, outcomes())
  end)

  it("is dropped if it was cancelled behind another", function ()
    open()
    begin_runaway(leader)
    local id = client:send("query", { "runaway 2", "stale" })
    made:send(leader, 1, select(2, core.encode { 2, "cancel", { id } }))
    assert.equal("query open apply", release(leader))
    assert.same({ "apply_failed", "cancelled" }, outcomes())
  end)
end)

describe("replica: a rebuild", function ()
  before_each(function ()
    open()
  end)

  it("starts from a snapshot that was under way", function ()
    made:hold_machine(leader, true)
    made:snapshot(leader)
    run_away(leader)
    assert.equal("snapshot query pull open restore push restored",
      release(leader))
  end)

  it("precedes a snapshot that had not begun", function ()
    begin_runaway(leader)
    made:snapshot(leader)
    assert.equal("query snapshot open apply snapshot pull", release(leader))
  end)

  it("is needless when a snapshot is being installed", function ()
    begin_runaway(follower)
    client:apply "waits for the machine"
    made:run(SECOND)
    force_transfer(follower)
    assert.equal("query apply restore push restored", release(follower))
  end)

  it("ends before a snapshot is installed", function ()
    begin_runaway(follower)
    made:step_machine(follower)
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
    made:hold_machine(leader, true)
    upgrade()
    made:run(500 * MS)
    assert.matches("prepare$", made:performed(follower))
    run_away(follower)
    release(leader)
    assert.matches("^query open apply prepare switch", made:performed(follower))
  end)

  it("is needless when the converted state takes over", function ()
    made:hold_machine(leader, true)
    upgrade()
    made:run(500 * MS)
    assert.matches("prepare$", made:performed(follower))
    begin_runaway(follower)
    made:hold_machine(leader, false)
    made:run(SECOND)
    assert.equal("query switch snapshot pull", release(follower))
  end)

  it("skips an upgrade that was rejected", function ()
    local last = status(follower).applied
    made:hold_machine(leader, true)
    upgrade { timeout_us = 300 * MS }
    made:run(SECOND)
    release(leader)
    assert.equal(last + 2, status(follower).applied)
    run_away(follower)
    assert.equal("query open apply", release(follower))
  end)

  it("expires the sessions that an upgrade has expired", function ()
    local session = client:open_session()
    client:open_session()
    made:fail_pull(follower, 1)
    upgrade { limits = { sessions = 1 } }
    made:run(500 * MS)
    assert.equal("session_expired",
      client:ask("propose", { "late", session, 1, 1 }).code)
    made:run(200 * MS)
    run_away(follower)
    assert.matches("prepare switch apply", release(follower))
  end)

  it("repeats an upgrade after the snapshot of its proposal", function ()
    made:hold_machine(leader, true)
    upgrade { close_first = true }
    made:run(500 * MS)
    made:fail_pull(follower, 1)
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
          harness.client(made, id, 5):send("query",
            { "runaway " .. step, "stale" })
        elseif action == 3 then
          made:hold_machine(id, step % 2 == 0)
        elseif action == 4 then
          harness.cut_off(made, follower, step % 2 == 0)
        elseif action == 5 and step % 4 == 0 then
          upgrade { close_first = step % 8 == 0, timeout_us = 300 * MS }
        elseif action == 6 then
          made:fail_pull(id, 1)
        elseif action <= 8 then
          made:step_machine(id)
        else
          client:send("propose", { "keyed", { key = "k" .. step % 40 } })
          client:send("propose", { "who", session, step - step % 3 + 1, 1 })
        end
        made:run(20 * MS)
      end
      harness.cut_off(made, follower, false)
      for id = 1, 3 do
        made:hold_machine(id, false)
      end
      made:run(15 * SECOND)
      assert_agreement()
      assert.equal(0, made:status(leader).pending_proposals)
    end
  end)
end)
