-- SPDX-License-Identifier: MIT
--
-- Tests what a member may do whose replay differs from its own past, and what
-- the others report of a member that differs.

local harness = require "spec.support.harness"
local probe = require "raft.probe"

local NEVER = 1000 -- a hash_interval that these specs do not reach

describe("replica: the standing of a member", function ()
  local cluster, leader, second, third, last, count

  before_each(function ()
    count = 3
  end)

  local function page(id)
    return harness.client(cluster, id):ask("status", {}).result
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
    cluster = probe.cluster { members = count, hash_interval = hash_interval,
      limits = limits, traces = true }
    assert(cluster:init())
    for id = 1, count do
      cluster:set_source(id, source or "one")
      cluster:start(id)
    end
    cluster:run(3e6)
    leader = harness.leader(cluster, count)
    second, third = leader % 3 + 1, (leader + 1) % 3 + 1
    harness.fill(cluster, leader, 10)
    cluster:run(1e6)
    last = page(leader).applied
  end

  -- The harness does not measure new links, with which probes begin.
  local function run(us)
    cluster:run(1e4)
    for id = 1, count do
      for other = 1, count do
        if other ~= id and cluster:state(id) == "up" then
          cluster:round_trip(id, other, 100)
        end
      end
    end
    cluster:run(us or 3e6)
  end

  -- Restarts members, which give other results from entry 'skew' on; 0: never.
  local function restart(skew, ...)
    for _, id in ipairs { ... } do
      cluster:kill(id)
      cluster:skew(id, skew)
      cluster:start(id)
    end
    run()
  end

  local function replace(id)
    cluster:replace_state(id, true)
    restart(0, id)
    cluster:replace_state(id, false)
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
    assert.truthy(harness.client(cluster, harness.leader(cluster, 3)):apply "x"
      .result)
  end)

  it("outlasts restarts, until a replay gives the first results", function ()
    start(NEVER)
    restart(last, 1, 2, 3)
    assert(cluster:snapshot(1))
    run()
    restart(0, 1, 2, 3)
    assert.equal("replay_differs", critical(1))
    assert.is_nil(page(2).replay_differs_from)
  end)

  it("puts a requested snapshot off until the check", function ()
    start(NEVER, { apply_entries = 1 })
    cluster:kill(second)
    harness.start_held(cluster, second)
    assert(cluster:snapshot(second))
    cluster:hold_machine(second, false)
    run()
    assert.equal(last, page(second).snapshot_index)
  end)

  it("puts the snapshot of a mark off until the check", function ()
    start(NEVER, { snapshot_bytes = 4000 })
    harness.fill(cluster, leader, 40)
    run()
    local before = page(second)
    assert.is_true(before.snapshot_index < before.applied)
    cluster:kill(second)
    cluster:remove(second, ("snapshot-%016d"):format(before.snapshot_index))
    cluster:start(second)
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
    cluster:keep_machine(second, true)
    restart(0, second)
    assert.equal("", critical(second))
    harness.fill(cluster, leader, 2)
    run()
    cluster:keep_machine(second, false)
    restart(0, second)
    assert.equal("", critical(second))
  end)

  it("never outvotes the results of a member whose past agrees", function ()
    start(4)
    restart(1, leader, second)
    assert.equal(third, harness.leader(cluster, 3))
    harness.fill(cluster, third, 12)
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
    assert.equal("up", (cluster:state(second)))
    assert.truthy(harness.client(cluster, leader):apply "x".result)
  end)

  it("never outvotes the state of such a member", function ()
    start(NEVER, { snapshot_bytes = 4000 })
    restart(1, second, third)
    for id = 1, 3 do
      cluster:set_image_hash(id, id == leader and 10 or 20)
    end
    harness.fill(cluster, leader, 150)
    run()
    assert.equal(2, #page(leader).state_differs_from)
  end)

  it("takes no transfer, and leads only while no sound member can", function ()
    start(NEVER)
    restart(1, second, third)
    local term = page(leader).term
    harness.client(cluster, leader, 2):order("transfer", { second })
    run()
    assert.matches("member " .. second .. " does not lead while its replay",
      harness.answers(cluster)[1].message)
    assert.equal(term, page(leader).term)
    cluster:kill(leader)
    run()
    harness.fill(cluster, harness.leader(cluster, 3), 3)
    restart(0, leader)
    assert.equal(leader, harness.leader(cluster, 3))
  end)

  it("gives no answer and no snapshot as the leader that must go", function ()
    start(NEVER)
    cluster:kill(third)
    harness.fill(cluster, leader, 2)
    cluster:kill(second)
    cluster:kill(leader)
    cluster:skew(leader, 1)
    harness.start_held(cluster, leader)
    cluster:start(third)
    for _ = 1, 1000 do
      if cluster:status(leader).role ~= "leader" then -- it has the longer log
        cluster:run(1e4)
      end
    end
    cluster:replace_state(second, true)
    cluster:start(second)
    run(1e5)
    cluster:hold_disk(third, true) -- so that the transfer takes a while
    local client = harness.client(cluster, leader, 2)
    for _ = 1, 2 do -- before the replay, and after it
      client:propose "x"
      client:send("query", { "x", "linear" })
      cluster:run(1e4)
      cluster:hold_machine(leader, false)
      cluster:run(3e5)
    end
    local codes = {}
    for _, answer in ipairs(harness.answers(cluster)) do
      codes[answer.id] = answer.code
    end
    assert.same({ "unknown", "busy", "overloaded", "overloaded" }, codes)
    assert.equal(0, page(second).snapshots_installed)
    cluster:hold_disk(third, false)
    run()
    assert.equal(third, harness.leader(cluster, 3))
  end)

  describe("with a sound voter that cannot win", function ()
    -- Cuts or restores the links of a member, except that to the leader.
    local function cut(member, is_cut)
      for id = 1, 5 do
        if id ~= member and id ~= leader and member ~= leader then
          cluster:cut(member, id, is_cut)
        end
      end
    end

    local function serves()
      local answer = harness.client(cluster, leader):apply "x"
      return answer ~= nil and answer.result ~= nil
    end

    -- Of the running members, only 1 is sound. Only the leader can win.
    before_each(function ()
      count = 5
      start(NEVER)
      restart(1, 3, 4, 5)
      cluster:kill(1)
      cluster:kill(2)
      run(5e6)
      leader = harness.leader(cluster, 5)
      for id = 1, 5 do
        cut(id, true)
      end
      restart(0, 1)
    end)

    it("serves, and tries again later", function ()
      assert.is_false(serves())
      cluster:run(15e6)
      assert.is_true(serves())
      cut(1, false)
      cluster:run(35e6)
      assert.equal(1, harness.leader(cluster, 5))
      cluster:kill(1)
      cut(1, true)
      run(5e6)
      restart(0, 1)
      assert.is_false(serves()) -- it has all its attempts again
    end)
  end)

  local function rebuild_differently(id)
    cluster:skew(id, last)
    harness.client(cluster, id, 2):query("runaway", "stale")
  end

  describe("for readers", function ()
    -- Returns the error code of each request, or "ok".
    local function outcomes(id, requests)
      local client, codes = harness.client(cluster, id, 3), {}
      for _, request in ipairs(requests) do
        client:send(request[1], request[2])
      end
      cluster:run(1e5)
      for _, answer in ipairs(harness.answers(cluster)) do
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
      local client = harness.client(cluster, id, 4)
      client:send("backup", params)
      cluster:run(1e5)
      return harness.answers(cluster)[1].result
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
      cluster:kill(leader)
      cluster:kill(second)
      run()
      assert.equal("ok", outcomes(third, { READS[2] }))
    end)

    it("ends the queries that wait", function ()
      start(NEVER)
      local client = harness.client(cluster, third, 3)
      client:send("query", { "x", "follower", { follow = "", wait_us = 1 } })
      cluster:run(1e5)
      local cursor = harness.answers(cluster)[1].result.cursor
      client:send("query", { "x", "follower",
        { follow = cursor, wait_us = 30e6 } })
      client:send("query", { "x", "stale",
        { index = 999, wait_us = 30e6 } })
      cluster:run(1e5)
      assert.equal(2, page(third).waiting_reads)
      cluster:skew(third, last)
      harness.client(cluster, third, 2):send("query", { "runaway", "stale" })
      cluster:run(1e5)
      local refused = 0
      for _, answer in ipairs(harness.answers(cluster)) do
        if answer.connection == 3 then
          assert.equal("not_leader", answer.code)
          refused = refused + 1
        end
      end
      assert.equal(2, refused)
    end)

    it("ends a query that arrived during the replay", function ()
      start(NEVER)
      cluster:kill(third)
      cluster:skew(third, 1)
      harness.start_held(cluster, third)
      run(5e5)
      harness.client(cluster, third, 3):send("query", { "x", "stale" })
      cluster:run(1e4)
      assert.is_nil(page(third).replay_differs_from)
      cluster:hold_machine(third, false)
      cluster:run(1e4)
      assert.equal("not_leader", harness.answers(cluster)[1].code)
    end)
  end)

  it("keeps the log for a repair, until the disk is full", function ()
    count = 1
    start(NEVER, { segment_bytes = 8192, batch_bytes = 2048, entry_bytes = 1500,
      snapshot_bytes = 4000, retained_entries = 1 })
    restart(1, 1)
    local client = harness.client(cluster, 1, 2)
    local function write(times)
      for _ = 1, times do
        client:apply(("x"):rep(1000))
        cluster:run(1e5)
      end
    end
    write(60)
    assert.truthy(client:order("read_log", { 1 }).result)
    cluster:set_capacity(1, 250000) -- enough for three snapshots
    write(10)
    cluster:run(5e6)
    assert.equal("not_found", client:order("read_log", { 1 }).code)
    assert.truthy(client:apply "x".result)
  end)

  it("says once that it gives up the repair for lack of space", function ()
    count = 1
    start(NEVER, { segment_bytes = 8192, batch_bytes = 2048,
      entry_bytes = 1500 })
    restart(1, 1)
    cluster:set_capacity(1, 20000)
    for _ = 1, 30 do
      harness.client(cluster, 1, 2):apply(("x"):rep(1000))
      cluster:run(1e5)
    end
    assert.equal(1, select(2, cluster:traces():gsub("disk space is short", "")))
  end)

  it("is found by a rebuild", function ()
    start(NEVER)
    rebuild_differently(leader)
    run()
    assert.equal("replay_differs", critical(leader))
    assert.not_equal(leader, harness.leader(cluster, 3))
  end)

  it("tries the next sound voter if one does not catch up", function ()
    start(NEVER, { sync_stall_us = 60e6 })
    cluster:hold_disk(math.min(second, third), true)
    harness.fill(cluster, leader, 1)
    rebuild_differently(leader)
    run()
    assert.equal(math.max(second, third), harness.leader(cluster, 3))
  end)

  it("serves at once if the only sound voter has stalled", function ()
    start(NEVER)
    restart(1, second)
    cluster:hold_disk(third, true)
    harness.fill(cluster, leader, 1)
    run(20e6)
    rebuild_differently(leader)
    assert.truthy(harness.client(cluster, leader):apply "x".result)
  end)

  it("is no longer reported once the member is removed", function ()
    start(4)
    restart(1, third)
    cluster:kill(third)
    assert.equal("peer_differs", critical(second))
    harness.client(cluster, leader, 2):order("set_members",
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
    assert.equal("diverged", (select(2, cluster:state(third))))
    cluster:kill(third)
    assert.equal("peer_differs", critical(leader))
    restart(0, leader, second)
    assert.equal("peer_differs", critical(harness.leader(cluster, 3)))
    replace(third)
    assert.equal("", critical(1) .. critical(2) .. critical(3))
  end)

  it("reaches a member that did not see it stop", function ()
    start(4)
    cluster:cut(second, third, true)
    restart(1, third)
    assert.equal("peer_differs", critical(second))
  end)

  it("forgets a past that a majority has refuted", function ()
    start(4)
    cluster:skew(third, 1)
    harness.fill(cluster, leader, 8)
    run()
    assert.equal("stopped", (cluster:state(third)))
    restart(0, third)
    assert.equal("", critical(third))
  end)

  it("stays diverged if another member's state is replaced", function ()
    start(4)
    cluster:skew(second, last + 1)
    cluster:skew(third, last + 2)
    harness.fill(cluster, leader, 8)
    run()
    replace(second)
    assert.equal("diverged", critical(leader))
    replace(third)
    assert.equal("", critical(leader))
  end)
end)
