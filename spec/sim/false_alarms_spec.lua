-- SPDX-License-Identifier: MIT
--
-- Runs in which members and clients behave correctly, although they come close
-- to what a check forbids.

local sim = require "raft.sim"

local function replay(members, options, schedule, seed)
  return sim.replay { members = members, seed = seed or 1, schedule = schedule,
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
    local all = { 0, 1, 2, 3 }
    local result = replay(3, { bits_by_time = 1, delay_min_us = 1600,
      duration_us = 997384, idle_after = "200ms" }, {
        { at = "449ms", "slow_link", all, all, 2830564 },
        { at = "452ms", "slow_link", all, all, 0 },
        { "late", "append", from = 3, to = 2, nth = 9, by = 4000 },
        { "late", "append", from = 3, to = 1, nth = 10, by = 2000 },
      }, 5)
    assert.is_nil(result.violation)
    assert.is_true(result.leaders > 1)
  end)

  it("let an idle leader step down for a silence before the heal", function()
    local result = replay(3,
      { duration_us = 1280826, idle_after = "200ms", spares = 2 }, {
        { at = "370ms", "cut", { 1, 3, 4, 5 }, { 2 } },
        { at = "662ms", "cut", { 2, 3, 4, 5 }, { 1 } },
      }, 2)
    assert.is_nil(result.violation)
    assert.is_true(result.leaders > 1)
  end)

  it("let a log that has yet to retry its write depose the leader", function()
    local result = replay(3, { duration_us = 169573, heal = "bridged",
      election_spread_us = 30000, election_us = 25000, heartbeat_us = 8000,
      limits = { segment_bytes = 2048 } }, {
        { at = "49817us", "fill", 2, 394 },
        { at = "62ms", "fill", 1, 1819 },
        { at = "78ms", "crash", 1 },
        { "late", "sync", member = 1, nth = 2, by = 18000 },
        { "late", "sync", member = 1, nth = 3, by = 25000 },
        { "late", "sync", member = 1, nth = 5, by = 26000 },
      })
    assert.is_nil(result.violation)
    assert.is_true(result.leaders > 1)
  end)

  it("see a snapshot beside more than 64 segments", function()
    for seed = 1, 10 do
      assert.is_nil(sim.run(sim.mix(sim.profiles.rots, { seed = seed,
        duration = "3s", limits = { segment_bytes = 2048, batch_bytes = 1024,
          snapshot_bytes = 8192, retained_entries = 10000 } })).violation)
    end
  end)

  -- The leader sends an entry in format 2, and runs out of memory.
  it("see an agreement that a member applies just before it stops", function()
    for nth = 1, 12 do
      assert.is_nil(replay(2, { duration_us = 110637, editions = 1,
        election_us = 60000, settle_us = 0,
        limits = { append_entries = 1, snapshot_bytes = 236 } }, {
          { at = "110ms", "fail_memory", 2, nth, 1 },
          { "delay", "vote_result", from = 1, to = 2, nth = 1, by = 8000 },
          { "delay", "append", from = 2, to = 1, nth = 1, by = 1000 },
          { "delay", "append_result", from = 1, to = 2, nth = 1, by = 5000 },
          { "delay", "append", from = 2, to = 1, nth = 3, by = 10000 },
          { "delay", "append_result", from = 1, to = 2, nth = 4, by = 8000 },
        }, 10).violation)
    end
  end)

  -- Member 2 is removed, so the others enable their feature. It then leads, and
  -- is the first to apply that entry.
  it("let a removed member stop for a feature that it lacks", function()
    local result = replay(3, { bits_by_time = 1, duration_us = 1149203,
      features = 32, older = 2 + 4, settle_us = 0, spares = 1 }, {
        { at = "60ms", "crash", 1 },
        { at = "80ms", "start", 1 },
        { at = "368ms", "set_members", 3, { 1, 3 }, { 4 } },
        { "late", "greeting", from = 2, to = 1, nth = 2, by = 807000 },
      })
    assert.is_nil(result.violation)
    assert.same({ 1, 0 }, { result.stops, result.removed })
  end)

  it("give a client time that still skips the only voter", function()
    local result = replay(1, { clients = 6, deadline_us = 400000,
      duration_us = 696980, retry_us = 1000, spares = 1 }, {
        { at = "0s", "invoke", 5, "write", { "set", "k2", 5 } },
        { "drop", "request", client = 5, member = 1, nth = 1 },
      }, 5)
    assert.is_nil(result.violation)
  end)

  it("end dead connections before the quiet phase", function()
    assert.is_nil(sim.run(sim.mix(sim.profiles.contested_five, { seed = 133,
      read_ahead_bytes = 0, disk_full = 12, padding_bytes = 1024, burst = 6,
      slow_sync = 100, slow_sync_us = 30000, crash = 10, isolate = 4,
      fault_us = 40000, fault_length_us = 200000,
      limits = { segment_bytes = 8192, batch_bytes = 1024,
        snapshot_bytes = 16384, retained_entries = 8 } })).violation)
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

  -- Member 2 stays cut off from the leader, but reaches member 1.
  it("wait for the slow sync of a candidate that is not healed", function()
    local result = replay(3, { duration_us = 3987573, heal = "bridged" }, {
      { at = "490ms", "slow", 3, 839368 },
      { at = "600ms", "invoke", 1, "write", { "set", "k2", 4 } },
      { at = "2460ms", "slow", 2, 2942830 },
      { at = "2750ms", "invoke", 1, "write", { "set", "k0", 8 } },
      { "delay", "sync", member = 1, nth = 17, by = 250 },
    }, 390)
    assert.is_nil(result.violation)
    assert.is_true(result.leaders > 1)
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

  it("let an operator correct a leader that reaches no majority's file",
  function()
    for seed = 1, 30 do
      assert.is_nil(sim.run { seed = seed, editions = 1, renamed = 1,
        clients = 1, duration = "100ms", heal = "bridged" }.violation)
    end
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
