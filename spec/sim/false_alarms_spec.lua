-- SPDX-License-Identifier: MIT
--
-- Runs in which members and clients behave correctly, although they come close
-- to what a check forbids.

local sim = require "raft.sim"

local function replay(members, options, schedule)
  return sim.replay { members = members, seed = 1, schedule = schedule,
    sim_options = sim.mix({ clients = 0 }, options) }
end

describe("sim: the checks", function()
  it("let a wiped member accept another", function()
    local result = replay(5, { duration = "4s" }, {
      { at = "3s", "crash", 4 }, { at = "3s", "wipe", 4 },
      { at = "3s", "crash", 5 }, { at = "3s", "wipe", 5 },
    })
    assert.is_nil(result.violation)
    assert.is_true(result.wiped_refused > 0)
  end)

  it("let a link that is still slow depose the leader", function()
    assert.is_nil(
      sim.run(sim.mix(sim.profiles.wide, { seed = 364052346 })).violation)
  end)

  it("let a write that has failed earlier stop the leader", function()
    assert.is_nil(sim.run(sim.mix(sim.profiles.disks,
      { seed = 1090, heal = "some" })).violation)
  end)

  it("let a restarted member wait for a silent peer", function()
    assert.is_nil(sim.run(sim.mix(sim.profiles.slow,
      { seed = 1374, heal = "some" })).violation)
  end)

  it("let an idle leader step down for a silence before the heal", function()
    assert.is_nil(sim.run(sim.mix(sim.profiles.idle,
      { seed = 3001237, heal = "some" })).violation)
  end)

  it("see a snapshot beside more than 64 segments", function()
    assert.is_nil(
      sim.run(sim.mix(sim.profiles.swarm, { seed = 1003789 })).violation)
  end)

  it("give a client time to notice a reset that it has missed", function()
    local result = replay(1,
      { clients = 1, timeout = "400ms", duration = "120ms" }, {
        { at = "0s", "invoke", 1, "follower", { "get", "k1" } },
        { at = "80ms", "reset", { 0 }, { 1 } },
        { "late", "connected", client = 1, member = 1, nth = 1, by = 106000 },
        { "late", "hang_up", client = 1, member = 1, nth = 1, by = 53000 },
      })
    assert.is_nil(result.violation)
    assert.same({ 1, 1 }, { result.client_resets, result.acknowledged })
  end)

  -- The command is applied, and client 2 evicts its session. The copy is then
  -- refused, and that response overtakes the first one.
  it("let a copied request be applied in two sessions", function()
    local result = replay(1, { duration = "3s", limits = { sessions = 1 } }, {
      { at = "2s", "invoke", 1, "write", { "set", "x", 1 } },
      { at = "2020ms", "invoke", 2, "write", { "set", "y", 2 } },
      { "twice", "request", client = 1, member = 1, nth = 2, by = 40000 },
      { "late", "reply", client = 1, member = 1, nth = 2, by = 80000 },
    })
    assert.is_nil(result.violation)
    assert.same({ 1, 2 }, { result.duplicated, result.acknowledged })
  end)

  it("set no disk back if greetings can outlast a fixed timeout", function()
    local function set_backs(delays)
      local count = 0
      for seed = 1, 10 do
        local result = sim.run(sim.mix({ seed = seed, set_back = 1,
          fault_us = "200ms", duration = "2s", heartbeat = "8ms",
          election_timeout = "25ms", settle_us = 0 }, delays))
        assert.is_nil(result.violation)
        count = count + result.set_backs
      end
      return count
    end
    assert.is_true(set_backs {} > 0)
    assert.equal(0, set_backs { reorder = 400, reorder_us = "150ms" })
    assert.equal(0, set_backs { tail = 100 })
  end)

  -- Member 1 stays cut off from member 3, and leads while its sync still runs.
  it("wait for the slow sync of a leader that is not healed", function()
    local result = sim.replay { members = 3, seed = 3402137866819,
      sim_options = { clients = 2, duration_us = 6851147, heal = "some" },
      schedule = {
        { at = "400ms", "slow", 3, 2576708 },
        { at = "400ms", "invoke", 1, "write", { "set", "k1", 27 } },
        { at = "6370ms", "slow", 1, 2851658 },
      } }
    assert.is_nil(result.violation)
  end)

  -- Member 3's vote begins a new segment, and the one with entries is removed.
  it("let a member refuse to start without snapshot and entries", function()
    local result = sim.replay { members = 3, seed = 3,
      sim_options = { bits_by_time = 1, clients = 0, delay_min_us = "5ms",
        duration = "420ms", redial_us = "10ms", settle_us = 0,
        limits = { retained_entries = 0, segment_bytes = 2048,
          snapshot_bytes = 42 } },
      schedule = {
        { at = "370ms", "kill", 2 },
        { at = "410ms", "crash", 3 },
        { at = "410ms", "rot", 3, "flip", file = 39, place = 622763058 },
        { at = "410ms", "start", 3 },
      } }
    assert.is_nil(result.violation)
    assert.same({ 1, 1 }, { result.rots, result.stops })
  end)

  -- Member 1 leads with other code, and member 2 dies during the transfer.
  it("wait until a new cluster's odd leader has handed over", function()
    local result = sim.replay { members = 3, seed = 2,
      sim_options = { bits_by_time = 1, clients = 0, duration_us = 477131,
        editions = 1, election_spread_us = 50000, election_us = 60000,
        limits = { segment_bytes = 2048 }, renamed = 1 },
      schedule = { { at = "90ms", "crash", 2 },
        { "late", "sync", member = 2, nth = 13, by = 11000 } } }
    assert.is_nil(result.violation)
  end)

  it("let an operator correct the files of a new cluster", function()
    local function kills(members)
      local result = sim.run { members = members, editions = 1, renamed = 1,
        duration = "1s" }
      assert.is_nil(result.violation)
      assert.equal(1, result.versions)
      return result.kills
    end
    assert.equal(1, kills(2))
    assert.equal(0, kills(3)) -- a majority has the same file
  end)

  it("give a client time whose greeting found no memory", function()
    local result = replay(1,
      { clients = 1, duration = "600ms", deadline_us = 400000 }, {
        { at = "500ms", "fail_memory", 1, 1, 1 },
        { at = "500ms", "invoke", 1, "read", { "get", "k0" } },
        { at = "510ms", "fail_memory", 1, 0, 0 },
      })
    assert.is_nil(result.violation)
  end)

  -- In a ring the leader reaches two members. Member 4 has lost its snapshot,
  -- and the leader is too old to be asked for one.
  it("count a member that stores entries but cannot apply them", function()
    local function set(client, key, number, bytes)
      return { at = "0s", "invoke", client, "write",
        { "set", key, number, ("x"):rep(bytes) } }
    end
    local result = sim.replay { members = 5, seed = 53831901617417,
      sim_options = { bits_by_time = 1, clients = 0, duration_us = 366793,
        election_spread_us = 30000, election_us = 25000, heal = "some",
        heartbeat_us = 8000, older = 312,
        limits = { retained_entries = 1, segment_bytes = 2048,
          snapshot_bytes = 1276 } },
      schedule = { set(1, "k2", 82, 118), set(2, "k0", 86, 234),
        set(4, "k2", 88, 149), { at = "37ms", "crash", 4 },
        { at = "37ms", "rot", 4, "short", file = 14, place = 139714261 } } }
    assert.is_nil(result.violation)
  end)

  -- The client sends its last write to the old leader, which stays cut off.
  it("let a write fail whose session a clock jump has expired", function()
    local result = sim.replay { members = 3, machine = "register",
      seed = 168991826569004,
      sim_options = { clients = 2, duration_us = 3820057, heal = "some" },
      schedule = {
        { at = "0s", "partition", { 1 }, { 2, 3 } },
        { at = "0s", "invoke", 1, "write", { "set", "k2", 51 } },
        { at = "870ms", "jump", 3, 148655076212 },
        { at = "2510ms", "jump", 2, 180299673881 },
      } }
    assert.is_nil(result.violation)
  end)

  it("name the cause if a whole cluster was wiped", function()
    local result = replay(1, { duration = "300ms" },
      { { at = "100ms", "crash", 1 }, { at = "100ms", "wipe", 1 } })
    assert.equal("wiped_leader", result.violation.name)
  end)
end)
