-- SPDX-License-Identifier: MIT
--
-- Tests how a leader gives out seats by itself. No spare asks for one here.

local helper = require "spec.support.helper"
local sim = require "raft.sim"

local SECOND = 1000000
local SWAPS = { swap_after_us = 4 * SECOND, replace_after_us = 600 * SECOND }

describe("sim: seats:", function ()
  local cluster, client

  -- Lets time pass, with one command in each second.
  local function run(seconds)
    for _ = 1, seconds do
      client:propose { "set", "x", ("x"):rep(800) }
      assert(cluster:run_for(SECOND))
    end
  end

  -- Lists the seats that have moved, as in "swapping 3>4".
  local function moves()
    local list = {}
    for _, record in ipairs(cluster:records "^replica%.%a+ing") do
      if record.fields.by then
        list[#list + 1] = ("%s %d>%d"):format(record.kind:match "%a+$",
          record.fields.peer, record.fields.by)
      end
    end
    return table.concat(list, ", ")
  end

  local function lead(id)
    cluster:transfer(cluster:leader(), id)
    run(1)
  end

  -- Starts the voters 1 to 3, of which 1 leads, and the spares 4 and 5.
  local function start(...)
    cluster = sim.new(sim.mix({ members = 3, spares = 2,
      replace_after_us = 8 * SECOND, check_quorum_us = SECOND,
      limits = { segment_bytes = 8192, batch_bytes = 1024 },
      keep_traces = 100000 }, ...))
    client = cluster:client()
    for id = 1, 5 do
      cluster:start(id)
    end
    run(3)
    lead(1)
    for id = 4, 5 do
      cluster.handle:set_self(cluster:leader(), id, "learner")
      run(2)
    end
  end

  after_each(function ()
    assert.is_nil(cluster:result().violation)
    cluster:close()
  end)

  it("a dead voter is removed, but not before replace_after", function ()
    start()
    cluster:kill(3)
    run(7)
    assert.equal("", moves())
    run(3)
    assert.equal("replacing 3>4", moves())
  end)

  it("a voter behind one bad link becomes a spare, and stays one", function ()
    start()
    cluster:slow_link(1, 3, 25 * SECOND)
    run(20)
    cluster:heal()
    run(20)
    assert.equal("swapping 3>4", moves())
    assert.equal("up", cluster:status(3).state)
  end)

  it("a priority pins a seat until its voter is removed", function ()
    start { priorities = 1, swap_after_us = 2 * SECOND }
    lead(2)
    cluster:slow_link(2, 3, 25 * SECOND)
    run(7)
    assert.equal("", moves())
    run(3)
    assert.equal("replacing 3>4", moves())
  end)

  it("an operator's learner stays one", function ()
    start(SWAPS)
    cluster:set_members(1, { 1, 2 }, { 3 })
    run(15)
    cluster:kill(2)
    run(5)
    assert.is_nil(cluster:leader())
  end)

  local FAULTS = {
    { "a full disk", function (id) cluster:fill(id, 0) end },
    { "a hung disk", function (id) cluster:slow(id, 100 * SECOND) end },
    { "a hung machine", function (id) cluster:stall(id, "on") end },
  }
  for _, row in ipairs(FAULTS) do
    local name, inject = row[1], row[2]

    it(name .. " keeps its seat by default", function ()
      start()
      inject(3)
      run(25)
      assert.equal("", moves())
    end)

    it(name .. " loses its seat to a healthy spare", function ()
      start(SWAPS)
      inject(3)
      inject(4)
      run(3)
      assert.equal("", moves())
      run(15)
      assert.equal("swapping 3>5", moves())
    end)

    it(name .. " on all members moves no seat", function ()
      start(SWAPS)
      for id = 1, 5 do
        inject(id)
      end
      run(25)
      assert.equal("", moves())
    end)
  end

  it("a leader with a hung machine blames no follower", function ()
    start(SWAPS)
    for id = 1, 3 do
      cluster:stall(id, "on")
    end
    run(20)
    assert.equal("", moves())
  end)

  it("a spare must have applied the log", function ()
    start(SWAPS)
    cluster:stall(4, "on")
    run(2)
    lead(2)
    cluster:kill(3)
    run(3)
    assert.equal("swapping 3>5", moves())
  end)

  it("a spare that misses its roll calls lets another try", function ()
    start(SWAPS, { check_quorum_us = 5 * SECOND })
    cluster:slow(4, 0.9 * SECOND)
    cluster:kill(3)
    run(9)
    assert.equal("swapping 3>5", moves())
  end)

  it("a slow spare gets a seat only if no other spare is ready", function ()
    start(SWAPS)
    cluster:slow(4, 0.1 * SECOND)
    run(10)
    cluster:kill(3)
    run(15)
    assert.equal("swapping 3>5", moves())
    cluster:kill(2)
    run(3)
    assert.equal("swapping 3>5, swapping 2>4", moves())
  end)

  it("a slow spare does not warn again at each rare write", function ()
    start()
    cluster:slow(4, 0.1 * SECOND)
    run(10)
    cluster:run_for(20 * SECOND)
    run(2)
    assert.equal(1, #cluster:records "^raft%.slow")
  end)

  it("a voter that flaps lends its seat once, and gets it back", function ()
    start(SWAPS)
    for _ = 1, 3 do
      cluster:kill(2)
      run(2)
      cluster:start(2)
      run(7)
      assert.equal("swapping 2>4", moves())
    end
    lead(4)
    run(30)
    assert.equal("swapping 2>4, swapping 4>2", moves())
    assert.is_true(cluster:leader() <= 3)
  end)

  for _, sync_us in ipairs { 300000, 950000 } do
    it(("a voter with syncs of %d us gets its seat back"):format(sync_us),
    function ()
      start(SWAPS, { limits = {} })
      cluster:kill(3)
      run(2)
      cluster:start(3)
      run(2)
      cluster:slow(3, sync_us)
      for _ = 1, 160 do -- the disk is never idle
        client:propose { "set", "x", 1 }
        cluster:run_for(SECOND / 10)
      end
      assert.equal("swapping 3>4, swapping 4>3", moves())
    end)
  end

  -- Slows a member that has lent its seat, and lets it keep up.
  local function return_slowly(id)
    cluster:start(id)
    run(2)
    cluster:slow(id, 0.3 * SECOND)
    for _ = 1, 200 do -- the disk is never idle
      client:propose { "set", "x", 1 }
      cluster:run_for(SECOND / 10)
    end
  end

  it("a slow first voter gets its seat from a leader that has restarted",
  function ()
    start(SWAPS, { limits = {} })
    cluster:kill(3)
    run(2)
    for _, id in ipairs { 1, 2, 4 } do -- so that nobody has seen member 3 vote
      cluster:snapshot(id)
      run(1)
      cluster:crash(id)
      cluster:start(id)
      run(3)
    end
    return_slowly(3)
    assert.equal("swapping 3>4, swapping 4>3", moves())
  end)

  it("a slow voter that has joined later gets its seat back", function ()
    start(SWAPS, { limits = {} })
    cluster:set_members(1, { 1, 2, 4 }, { 5 })
    run(2)
    cluster:kill(4)
    run(2)
    return_slowly(4)
    assert.equal("swapping 4>5, swapping 5>4", moves())
  end)

  it("a leader may return its seat in the quiet phase", function ()
    start(SWAPS, { calm_us = 15 * SECOND })
    cluster:kill(2)
    run(3)
    lead(4)
    cluster:settle()
    assert.is_nil(cluster:result().violation)
    assert.equal("swapping 2>4, swapping 4>2", moves())
  end)

  it("no seat returns while a voter is down", function ()
    start(SWAPS, { swap_after_us = 60 * SECOND })
    cluster:kill(2)
    run(2)
    cluster:start(2)
    cluster:pause(3)
    run(20)
    assert.equal("swapping 2>4", moves())
  end)

  it("members that stop together keep their seats", function ()
    start(SWAPS)
    for _, id in ipairs { 3, 2, 1 } do
      cluster:kill(id)
      cluster:run_for(SECOND / 2)
    end
    assert.equal("", moves())
  end)

  it("a witness with a hung disk swaps with a witness", function ()
    start(SWAPS, { witnesses = { 3, 5 } })
    run(6)
    assert.equal("", moves())
    cluster:slow(3, 100 * SECOND)
    run(8)
    assert.equal("swapping 3>5", moves())
  end)

  it("a dead witness's seat prefers a witness", function ()
    start { witnesses = { 3, 5 } }
    cluster:kill(3)
    run(10)
    assert.equal("replacing 3>5", moves())
  end)
end)

describe("sim: seats under random faults", function ()
  it("keep all invariants #slow", function ()
    local swaps = 0
    for seed in helper.seeds(helper.full and 100 or 4) do
      local cluster = sim.new { seed = seed, spares = 9,
        change = 20, crash = 2, crash_all = 1, isolate = 2, split = 1,
        one_way = 1, pause = 1, memory_death = 1, transfer = 1, loss = 10,
        fault_us = 100000, fault_length_us = 2 * SECOND,
        check_quorum_us = 400000, keep_traces = 200000,
        swap_after_us = seed % 4 == 0 and 0 or 500000,
        replace_after_us = (seed % 2 == 0 and 1 or 60) * SECOND }
      cluster:run()
      assert.is_nil(cluster:result().violation, "seed " .. seed)
      swaps = swaps + #cluster:records "^replica%.swapping"
      cluster:close()
    end
    assert.is_true(swaps > 0)
  end)
end)
