-- SPDX-License-Identifier: MIT
--
-- How much of the disk's time snapshots take: the interval between them grows
-- with the state (Diss. 5.1.2), and writing pauses while the disk is slow.

local harness = require "spec.support.harness"
local probe = require "raft.probe"
local sim = require "raft.sim"

local MS = 1000

describe("replica: the interval between snapshots #long", function ()
  local WORD = ("x"):rep(200) -- the test machine's state keeps every command

  -- Returns the indexes of each member's snapshots during 400 commands.
  local function indexes(members, percent)
    local cluster = harness.new { members = members, limits = {
      snapshot_bytes = 2000, snapshot_percent = percent } }
    local leader, lists = harness.leader(cluster, members), {}
    for _ = 1, 400 do
      harness.fill(cluster, leader, 1, WORD)
      cluster:run(60 * MS)
      for id = 1, members do
        local list, index = lists[id] or {}, cluster:status(id).snapshot
        lists[id] = list
        if index > (list[#list] or 0) then
          list[#list + 1] = index
        end
      end
    end
    return lists
  end

  local function last_growth(list)
    return list[#list] / list[#list - 1]
  end

  for _, members in ipairs { 1, 3 } do
    it("grows with the state of " .. members .. " members", function ()
      local lists = indexes(members, 100)
      assert.is_true(#lists[1] >= 5 and #lists[1] <= 9, #lists[1])
      assert.near(1.9, last_growth(lists[1]), 0.2)
      for id = 2, members do
        assert.same(lists[1], lists[id])
      end
    end)
  end

  it("is a percentage of the last snapshot", function ()
    assert.near(1.45, last_growth(indexes(3, 50)[1]), 0.1)
    assert.near(3.5, last_growth(indexes(3, 300)[1]), 0.5)
  end)

  it("is at least snapshot_bytes", function ()
    assert.same(indexes(3), indexes(3, 1))
  end)

  it("is 100 percent by default", function ()
    assert.equal(100, probe.limits_set("reads", 3).snapshot_percent)
  end)

  it("does not depend on the order of the two limits", function ()
    assert.equal(50, probe.limits_set("snapshot_percent", 50,
      "snapshot_bytes", 9).snapshot_percent)
    assert.equal(50, probe.limits_set("snapshot_bytes", 9,
      "snapshot_percent", 50).snapshot_percent)
  end)

  it("is fixed if only snapshot_bytes is set", function ()
    assert.is_true(#indexes(3)[1] >= 44)
  end)

  it("is safe amid faults", function ()
    local taken = 0
    for _, name in ipairs { "everything", "full_disks", "copies" } do
      for seed = 1, 4 do
        local result = sim.run(sim.mix(sim.profiles[name], { seed = seed,
          limits = { snapshot_bytes = 1024, snapshot_percent = 400 } }))
        assert.is_nil(result.violation)
        taken = taken + result.snapshots_taken
      end
    end
    assert.is_true(taken > 12, taken)
  end)

  it("shrinks to snapshot_bytes when the disk is full", function ()
    local cluster = harness.new { traces = true, limits = {
      snapshot_bytes = 2000, snapshot_percent = 100000, segment_bytes = 8192,
      batch_bytes = 2048 } }
    harness.fill(cluster, 1, 100, WORD)
    assert.equal(1, cluster:status(1).snapshots_taken)
    cluster:set_capacity(1, 1)
    harness.fill(cluster, 1, 40, WORD)
    cluster:run(100 * MS)
    assert.matches("snapshot_failed", cluster:traces())
  end)
end)

describe("replica: writing a snapshot of 4 MiB #long", function ()
  local LARGE = ("x"):rep(100000)
  local FAST_ROUNDS = 24 -- enough for the first MiB and its sync

  -- Writes a routine snapshot to a disk that completes its requests once per
  -- round. Returns how many rounds the snapshot takes.
  --   first, later   duration of the first FAST_ROUNDS rounds, and of the rest
  --   command        is sent in each round up to the round 'last'; false: none
  --   ask            a function that is called with a client after FAST_ROUNDS
  --   is_requested   an operator has asked for the snapshot
  local function rounds(given)
    local cluster = harness.new { limits = { segment_bytes = 2 ^ 24,
      snapshot_bytes = 4350000, sync_stall_us = 3600e6 } }
    local client = harness.client(cluster, 1)
    harness.fill(cluster, 1, 43, LARGE)
    cluster:hold_disk(1, true)
    if given.is_requested then
      assert(cluster:snapshot(1))
    else
      client:propose(LARGE)
    end
    for round = 1, 200 do
      if given.command ~= false and round <= (given.last or round) then
        client:propose(given.command or "a")
      end
      if round == FAST_ROUNDS and given.ask then
        given.ask(client)
      end
      cluster:run(round <= FAST_ROUNDS and (given.first or MS) or given.later)
      cluster:finish_disk(1)
      if cluster:status(1).snapshots_taken == 1 then
        return round
      end
    end
    error "the snapshot has not ended"
  end

  local unpaused

  lazy_setup(function () unpaused = rounds { later = MS } end)

  it("pauses after each slow sync for 8 times as long", function ()
    assert.near(unpaused + 3 * 8, rounds { later = 40 * MS }, 3)
  end)

  it("pauses for at most a second", function ()
    assert.near(unpaused + 3 * 2, rounds { later = 500 * MS }, 3)
  end)

  it("waits for the pause or the rate limit, whichever ends later", function ()
    assert.near(9 * 40 * MS, probe.rate_after_sync(1000, 100, 40 * MS), 10 * MS)
    assert.near(2000 * MS, probe.rate_after_sync(1000, 2000, 40 * MS), 10 * MS)
  end)

  for name, given in pairs {
    ["a sync takes less than 10 ms"] = { later = 9 * MS },
    ["the disk is always slow"] = { first = 20 * MS },
    ["no commands arrive"] = { command = false },
    ["commands have ceased"] = { last = 5 },
    ["the log grows faster"] = { command = LARGE },
    ["an operator waits"] = { is_requested = true },
    ["a backup waits"] = { ask = function (client)
      client:send("backup", { "stale" })
    end },
  } do
    it("does not pause if " .. name, function ()
      given.later = given.later or 40 * MS
      assert.near(unpaused, rounds(given), 3)
    end)
  end
end)
