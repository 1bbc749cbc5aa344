-- SPDX-License-Identifier: MIT
--
-- Tests what a member may do whose replay differs from its own past, and what
-- the others report of a member that differs.

local harness = require "spec.support.harness"
local probe = require "raft.probe"

local NEVER = 1000 -- a hash_interval that these specs do not reach

describe("replica: the standing of a member", function ()
  local made, leader, second, third, last, count

  before_each(function ()
    count = 3
  end)

  local function page(id)
    return harness.client(made, id):ask("status", {}).result
  end

  local function critical(id)
    local names = {}
    for _, trouble in ipairs(page(id).troubles) do
      if trouble.severity == "critical" then
        names[#names + 1] = trouble.name
      end
    end
    return table.concat(names, " ")
  end

  local function start(hash_interval, limits, source)
    made = probe.cluster { members = count, hash_interval = hash_interval,
      limits = limits, traces = true }
    assert(made:init())
    for id = 1, count do
      made:set_source(id, source or "one")
      made:start(id)
    end
    made:run(3e6)
    leader = harness.leader(made, count)
    second, third = leader % 3 + 1, (leader + 1) % 3 + 1
    harness.fill(made, leader, 10)
    made:run(1e6)
    last = page(leader).applied
  end

  -- The harness does not measure new links, with which probes begin.
  local function run(us)
    made:run(1e4)
    for id = 1, count do
      for other = 1, count do
        if other ~= id and made:state(id) == "up" then
          made:round_trip(id, other, 100)
        end
      end
    end
    made:run(us or 3e6)
  end

  -- Restarts members, which give other results from entry 'skew' on; 0: never.
  local function restart(skew, ...)
    for _, id in ipairs { ... } do
      made:kill(id)
      made:skew(id, skew)
      made:start(id)
    end
    run()
  end

  local function replace(id)
    made:replace_state(id, true)
    restart(0, id)
    made:replace_state(id, false)
    assert.equal(1, page(id).snapshots_installed)
  end

  it("is critical, and serves, if all replay differently", function ()
    start(4)
    restart(last, 1, 2, 3)
    for id = 1, 3 do
      assert.equal("replay_differs", critical(id))
      assert.same({ 1, last },
        { page(id).replay_differs_from, page(id).replay_differs_to })
    end
    assert.truthy(harness.client(made, harness.leader(made, 3)):apply "x"
      .result)
  end)

  it("outlasts restarts, until a replay gives the first results", function ()
    start(NEVER)
    restart(last, 1, 2, 3)
    assert(made:snapshot(1))
    run()
    restart(0, 1, 2, 3)
    assert.equal("replay_differs", critical(1))
    assert.is_nil(page(2).replay_differs_from)
  end)

  it("puts a requested snapshot off until the check", function ()
    start(NEVER, { apply_entries = 1 })
    made:kill(second)
    harness.start_held(made, second)
    assert(made:snapshot(second))
    made:hold_machine(second, false)
    run()
    assert.equal(last, page(second).snapshot_index)
  end)

  it("puts the snapshot of a mark off until the check", function ()
    start(NEVER, { snapshot_bytes = 4000 })
    harness.fill(made, leader, 40)
    run()
    local before = page(second)
    assert.is_true(before.snapshot_index < before.applied)
    made:kill(second)
    made:remove(second, ("snapshot-%016d"):format(before.snapshot_index))
    made:start(second)
    run()
    assert.equal(before.applied, page(second).snapshot_index)
  end)

  it("raises no alarm without stored code", function ()
    start(4, nil, "")
    restart(1, 1, 2, 3)
    assert.equal("", critical(1))
  end)

  it("raises no alarm if a database makes it skip entries", function ()
    start(4)
    made:keep_machine(second, true)
    restart(0, second)
    assert.equal("", critical(second))
    harness.fill(made, leader, 2)
    run()
    made:keep_machine(second, false)
    restart(0, second)
    assert.equal("", critical(second))
  end)

  it("never outvotes the results of a member whose past agrees", function ()
    start(4)
    restart(1, leader, second)
    assert.equal(third, harness.leader(made, 3))
    harness.fill(made, third, 12)
    run()
    assert.equal("peer_differs peer_differs", critical(third))
    replace(leader)
    replace(second)
    assert.equal("", critical(1) .. critical(2) .. critical(3))
  end)

  it("is not stopped while the majority needs it", function ()
    start(4)
    restart(1, third)
    restart(1, second, third)
    assert.equal("up", (made:state(second)))
    assert.truthy(harness.client(made, leader):apply "x".result)
  end)

  it("never outvotes the state of such a member", function ()
    start(NEVER, { snapshot_bytes = 4000 })
    restart(1, second, third)
    for id = 1, 3 do
      made:set_image_hash(id, id == leader and 10 or 20)
    end
    harness.fill(made, leader, 150)
    run()
    assert.equal(2, #page(leader).state_differs_from)
  end)

  it("takes no transfer, and leads only while no sound member can", function ()
    start(NEVER)
    restart(1, second, third)
    local term = page(leader).term
    harness.client(made, leader, 2):order("transfer", { second })
    run()
    assert.matches("member " .. second .. " does not lead while its replay",
      harness.answers(made)[1].message)
    assert.equal(term, page(leader).term)
    made:kill(leader)
    run()
    harness.fill(made, harness.leader(made, 3), 3)
    restart(0, leader)
    assert.equal(leader, harness.leader(made, 3))
  end)

  it("gives no answer and no snapshot as the leader that must go", function ()
    start(NEVER)
    made:kill(third)
    harness.fill(made, leader, 2)
    made:kill(second)
    made:kill(leader)
    made:skew(leader, 1)
    harness.start_held(made, leader)
    made:start(third)
    for _ = 1, 1000 do
      if made:status(leader).role ~= "leader" then -- it has the longer log
        made:run(1e4)
      end
    end
    made:replace_state(second, true)
    made:start(second)
    run(1e5)
    made:hold_disk(third, true) -- so that the transfer takes a while
    local client = harness.client(made, leader, 2)
    for _ = 1, 2 do -- before the replay, and after it
      client:propose "x"
      client:send("query", { "x", "linear" })
      made:run(1e4)
      made:hold_machine(leader, false)
      made:run(3e5)
    end
    local codes = {}
    for _, answer in ipairs(harness.answers(made)) do
      codes[answer.id] = answer.code
    end
    assert.same({ "unknown", "busy", "overloaded", "overloaded" }, codes)
    assert.equal(0, page(second).snapshots_installed)
    made:hold_disk(third, false)
    run()
    assert.equal(third, harness.leader(made, 3))
  end)

  describe("with a sound voter that cannot win", function ()
    -- Cuts or restores the links of a member, except that to the leader.
    local function cut(member, is_cut)
      for id = 1, 5 do
        if id ~= member and id ~= leader and member ~= leader then
          made:cut(member, id, is_cut)
        end
      end
    end

    local function serves()
      local answer = harness.client(made, leader):apply "x"
      return answer ~= nil and answer.result ~= nil
    end

    -- Of the running members, only 1 is sound. Only the leader can win.
    before_each(function ()
      count = 5
      start(NEVER)
      restart(1, 3, 4, 5)
      made:kill(1)
      made:kill(2)
      run(5e6)
      leader = harness.leader(made, 5)
      for id = 1, 5 do
        cut(id, true)
      end
      restart(0, 1)
    end)

    it("serves, and tries again later", function ()
      assert.is_false(serves())
      made:run(15e6)
      assert.is_true(serves())
      cut(1, false)
      made:run(35e6)
      assert.equal(1, harness.leader(made, 5))
      made:kill(1)
      cut(1, true)
      run(5e6)
      restart(0, 1)
      assert.is_false(serves()) -- it has all its attempts again
    end)
  end)

  local function rebuild_differently(id)
    made:skew(id, last)
    harness.client(made, id, 2):query("runaway", "stale")
  end

  describe("for readers", function ()
    -- Returns the error code of each request, or "ok".
    local function outcomes(id, requests)
      local client, codes = harness.client(made, id, 3), {}
      for _, request in ipairs(requests) do
        client:send(request[1], request[2])
      end
      made:run(1e5)
      for _, answer in ipairs(harness.answers(made)) do
        codes[answer.id] = answer.code or "ok"
      end
      return table.concat(codes, " ")
    end

    local READS = {
      { "query", { "x", "follower" } },
      { "query", { "x", "stale" } },
      { "query", { "x", "stale", { max_age_us = 1e6 } } },
      { "check_read", { true, "follower" } },
      { "backup", {} },
    }

    local function backup(id, params)
      local client = harness.client(made, id, 4)
      client:send("backup", params)
      made:run(1e5)
      return harness.answers(made)[1].result
    end

    it("is not_leader, while the leader is sound", function ()
      start(NEVER)
      restart(1, third)
      assert.equal(("not_leader"):rep(#READS), (outcomes(third, READS)
        :gsub(" ", "")))
      assert.equal("ok ok ok ok ok", outcomes(second, READS))
      assert.equal("ok", outcomes(third, { { "status", { "state_hash" } } }))
      assert.matches("replay_differs", backup(third, { "stale" }).warning)
      assert.is_nil(backup(second, {}).warning)
      replace(third)
      assert.equal("ok ok ok ok ok", outcomes(third, READS))
    end)

    it("is a warning in backups, if no member is sound", function ()
      start(NEVER)
      restart(1, 1, 2, 3)
      for id = 1, 3 do
        assert.equal("ok ok ok ok ok", outcomes(id, READS))
        assert.matches("replay_differs", backup(id, {}).warning)
      end
    end)

    it("allows stale reads without a leader", function ()
      start(NEVER)
      restart(1, third)
      made:kill(leader)
      made:kill(second)
      run()
      assert.equal("ok", outcomes(third, { READS[2] }))
    end)

    it("ends the queries that wait", function ()
      start(NEVER)
      local client = harness.client(made, third, 3)
      client:send("query", { "x", "follower", { follow = "", wait_us = 1 } })
      made:run(1e5)
      local cursor = harness.answers(made)[1].result.cursor
      client:send("query", { "x", "follower",
        { follow = cursor, wait_us = 30e6 } })
      client:send("query", { "x", "stale",
        { index = 999, wait_us = 30e6 } })
      made:run(1e5)
      assert.equal(2, page(third).waiting_reads)
      made:skew(third, last)
      harness.client(made, third, 2):send("query", { "runaway", "stale" })
      made:run(1e5)
      local refused = 0
      for _, answer in ipairs(harness.answers(made)) do
        if answer.connection == 3 then
          assert.equal("not_leader", answer.code)
          refused = refused + 1
        end
      end
      assert.equal(2, refused)
    end)

    it("ends a query that arrived during the replay", function ()
      start(NEVER)
      made:kill(third)
      made:skew(third, 1)
      harness.start_held(made, third)
      run(5e5)
      harness.client(made, third, 3):send("query", { "x", "stale" })
      made:run(1e4)
      assert.is_nil(page(third).replay_differs_from)
      made:hold_machine(third, false)
      made:run(1e4)
      assert.equal("not_leader", harness.answers(made)[1].code)
    end)
  end)

  it("keeps the log for a repair, until the disk is full", function ()
    count = 1
    start(NEVER, { segment_bytes = 8192, batch_bytes = 2048, entry_bytes = 1500,
      snapshot_bytes = 4000, retained_entries = 1 })
    restart(1, 1)
    local client = harness.client(made, 1, 2)
    local function write(times)
      for _ = 1, times do
        client:apply(("x"):rep(1000))
        made:run(1e5)
      end
    end
    write(60)
    assert.truthy(client:order("read_log", { 1 }).result)
    made:set_capacity(1, 250000) -- enough for three snapshots
    write(10)
    made:run(5e6)
    assert.equal("not_found", client:order("read_log", { 1 }).code)
    assert.truthy(client:apply "x".result)
  end)

  it("says once that it gives up the repair for lack of space", function ()
    count = 1
    start(NEVER, { segment_bytes = 8192, batch_bytes = 2048,
      entry_bytes = 1500 })
    restart(1, 1)
    made:set_capacity(1, 20000)
    for _ = 1, 30 do
      harness.client(made, 1, 2):apply(("x"):rep(1000))
      made:run(1e5)
    end
    assert.equal(1, select(2, made:traces():gsub("disk space is short", "")))
  end)

  it("is found by a rebuild", function ()
    start(NEVER)
    rebuild_differently(leader)
    run()
    assert.equal("replay_differs", critical(leader))
    assert.not_equal(leader, harness.leader(made, 3))
  end)

  it("tries the next sound voter if one does not catch up", function ()
    start(NEVER, { sync_stall_us = 60e6 })
    made:hold_disk(math.min(second, third), true)
    harness.fill(made, leader, 1)
    rebuild_differently(leader)
    run()
    assert.equal(math.max(second, third), harness.leader(made, 3))
  end)

  it("serves at once if the only sound voter has stalled", function ()
    start(NEVER)
    restart(1, second)
    made:hold_disk(third, true)
    harness.fill(made, leader, 1)
    run(20e6)
    rebuild_differently(leader)
    assert.truthy(harness.client(made, leader):apply "x".result)
  end)

  it("is no longer reported once the member is removed", function ()
    start(4)
    restart(1, third)
    made:kill(third)
    assert.equal("peer_differs", critical(second))
    harness.client(made, leader, 2):order("set_members",
      { { voters = { leader, second } } })
    run()
    assert.equal("", critical(leader) .. critical(second))
    restart(0, leader, second)
    assert.equal("", critical(leader) .. critical(second))
  end)

  it("is passed on by a snapshot", function ()
    start(NEVER)
    restart(1, 1, 2, 3)
    replace(third)
    assert.equal("replay_differs", critical(third))
  end)

  it("is reported after it has stopped, until it is fixed", function ()
    start(4)
    restart(1, third)
    assert.equal("diverged", (select(2, made:state(third))))
    made:kill(third)
    assert.equal("peer_differs", critical(leader))
    restart(0, leader, second)
    assert.equal("peer_differs", critical(harness.leader(made, 3)))
    replace(third)
    assert.equal("", critical(1) .. critical(2) .. critical(3))
  end)

  it("reaches a member that did not see it stop", function ()
    start(4)
    made:cut(second, third, true)
    restart(1, third)
    assert.equal("peer_differs", critical(second))
  end)

  it("forgets a past that a majority has refuted", function ()
    start(4)
    made:skew(third, 1)
    harness.fill(made, leader, 8)
    run()
    assert.equal("stopped", (made:state(third)))
    restart(0, third)
    assert.equal("", critical(third))
  end)

  it("stays diverged if another member's state is replaced", function ()
    start(4)
    made:skew(second, last + 1)
    made:skew(third, last + 2)
    harness.fill(made, leader, 8)
    run()
    replace(second)
    assert.equal("diverged", critical(leader))
    replace(third)
    assert.equal("", critical(leader))
  end)
end)
