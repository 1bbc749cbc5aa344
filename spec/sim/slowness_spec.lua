-- SPDX-License-Identifier: MIT
--
-- A leader that is much slower than a majority hands over. Leadership returns
-- once that leader has recovered, but never keeps moving back and forth.

local raft = require "raft"
local sim = require "raft.sim"

local MARGIN = { slow_margin = "10ms" }
local RANKED = { priorities = 1, limits = MARGIN } -- prefers member 2

-- Each of these makes a part of a member slow, or fast again.
local function disk(cluster, id, on)
  cluster:disk(id, { slow = on and "200ms" })
end

local function links(cluster, id, on)
  cluster:slow_link(id, cluster:others(id), on and "40ms")
  cluster:slow_link(cluster:others(id), id, on and "40ms")
end

local function machine(cluster, id, on)
  cluster:machine(id, { stalls = on })
end

local function process(cluster, id, on)
  cluster[on and "pause" or "resume"](cluster, id)
end

-- Runs a story beside a writer, after member 2 has led for a while.
local function passes(options, story, prepare)
  local result = raft.scenario {
    members = options.members, timeout = "2h",
    sim_options = sim.mix({ settings = 6, delay_min_us = 100,
      delay_max_us = 200 }, options),
    run = function (cluster)
      local client, t = cluster:client(), { writes = true }
      local is_over, term = false, 0
      local function repeatedly(fn)
        cluster:spawn(function ()
          while not is_over do
            fn()
          end
        end)
      end
      -- 'choose' returns the member for the next round, if any.
      function t.cycle(switch, choose, on, off)
        repeatedly(function ()
          local id = choose(cluster)
          if id then
            switch(cluster, id, true)
          end
          cluster:sleep(on or "80ms")
          if id then
            switch(cluster, id, false)
          end
          cluster:sleep(off or "20ms")
        end)
      end
      function t.slow(switch, id)
        if switch == disk or switch == links then
          switch(cluster, id, true)
        else
          t.cycle(switch, function () return id end)
        end
      end
      function t.elections_after(time)
        cluster:sleep(time)
        return cluster:status(cluster:await_leader()).term - term
      end
      -- Makes the disk of member 2 slow for five seconds.
      function t.glitch()
        cluster:disk(2, { slow = "300ms" })
        cluster:sleep "5s"
        cluster:disk(2, { slow = false })
      end
      if prepare then
        prepare(cluster)
      end
      client:propose { "set", "x", 0 }
      if cluster:await_leader() ~= 2 then
        cluster:transfer(2)
      end
      repeatedly(function ()
        local start = cluster:now()
        if t.writes then
          client:try("propose", { "set", "x", 1 })
        end
        t.latency_us = cluster:now() - start
        cluster:sleep { "50ms", "250ms" }
      end)
      term = t.elections_after "7s"
      assert.equal(2, cluster:leader())
      story(cluster, t)
      is_over = true
    end }:run { seed = 1 }
  assert(result.ok,
    result.traceback or (result.failure or result.violation or {}).text)
end

local function leader(cluster)
  return cluster:leader()
end

-- Returns a 'prepare' that puts the members 'far' 15 ms away from all others.
local function distant(far, near)
  return function (cluster)
    for _, side in ipairs { near, "clients" } do
      cluster:slow_link(far, side, "15ms")
      cluster:slow_link(side, far, "15ms")
    end
  end
end

local PARTS = { { "disk", disk }, { "links", links }, { "machine", machine },
  { "process", process } }

describe("sim: a slow leader", function ()
  for _, part in ipairs(PARTS) do
    it("hands over, and names its " .. part[1], function ()
      passes({ keep_traces = 100000 }, function (cluster, t)
        assert.is_nil(cluster:status(2).slow)
        t.slow(part[2], 2)
        assert.equal(1, t.elections_after "5s")
        assert.is_true(t.latency_us < 8000)
        assert.equal(part[1], cluster:status(2).slow)
        assert.matches("what=" .. part[1], cluster:events "raft.slow"[1])
      end)
    end)
  end

  it("hands over although it only answers reads", function ()
    passes({ idle_after_us = 0 }, function (cluster, t)
      t.writes = false
      cluster:sleep "7s"
      t.slow(process, 2)
      local reader = cluster:client()
      for _ = 1, 50 do
        reader:query { "get", "x" }
        cluster:sleep "50ms"
      end
      assert.equal(1, t.elections_after "1ms")
    end)
  end)

  for _, row in ipairs {
    { "priorities", { priorities = 1 }, "disk" },
    { "sync_stall", { limits = { sync_stall = "1s" } }, "disk" },
    { "apply_stall", { limits = { apply_stall = "10s" } }, "disk" },
    { "an election timeout", { election_us = 250000 }, "disk" },
    { "settings 4", { settings = 4 } },
    { "a large margin", { limits = { slow_margin = "1s" } } },
  } do
    it("stays with " .. row[1] .. ", unless slow_margin says so", function ()
      passes(row[2], function (cluster, t)
        t.slow(disk, 2)
        assert.equal(0, t.elections_after "6s")
        assert.equal(row[3], cluster:status(2).slow)
      end)
      local limits = sim.mix(row[2].limits or {}, MARGIN)
      passes(sim.mix(row[2], { limits = limits }), function (_, t)
        t.slow(disk, 2)
        assert.equal(1, t.elections_after "5s")
      end)
    end)
  end

  it("returns for its priority only after it has recovered", function ()
    passes(RANKED, function (cluster, t)
      t.slow(disk, 2)
      assert.equal(1, t.elections_after "20s")
      disk(cluster, 2, false)
      assert.equal(2, t.elections_after "15s")
      assert.equal(2, cluster:leader())
      assert.is_nil(cluster:status(2).slow)
    end)
  end)

  for _, row in ipairs {
    { "dies", function (cluster) cluster:kill(1) end, "300ms" },
    { "stalls", function (cluster) cluster:disk(1, { slow = "700ms" }) end,
      "2s" },
  } do
    it("takes over beside a witness if its successor " .. row[1], function ()
      local limits = { slow_margin = "10ms", sync_stall = "300ms" }
      passes({ witnesses = 8, limits = limits }, function (cluster, t)
        t.slow(disk, 2)
        assert.equal(1, t.elections_after "6s")
        disk(cluster, 2, false)
        cluster:sleep "1s"
        row[2](cluster)
        cluster:sleep(row[3])
        assert.equal(2, cluster:leader())
      end)
    end)
  end

  it("fails the profile slow_leader if it stays", function ()
    for seed = 1, 4 do
      local options = sim.mix(sim.profiles.slow_leader,
        { seed = seed, settings = 4, slow_leader_us = 1000000 })
      assert.matches("a slow leader caused 0 elections",
        sim.run(options).violation.text)
    end
  end)
end)

describe("sim: slowness moves no leader #long", function ()
  for _, part in ipairs(PARTS) do
    it("if all members have it in their " .. part[1], function ()
      passes({}, function (cluster, t)
        for id = 1, 3 do
          t.slow(part[2], id)
          cluster:sleep "3ms"
        end
        assert.equal(0, t.elections_after "20s")
      end)
    end)
  end

  it("if disks have hiccups at random", function ()
    passes({ slow_sync = 20 }, function (cluster, t)
      t.cycle(disk, function () return cluster:random(3) end, "100ms", "400ms")
      assert.equal(0, t.elections_after "60s")
    end)
  end)

  it("if the others are no majority", function ()
    passes({}, function (cluster, t)
      cluster:kill(3)
      t.slow(disk, 2)
      assert.equal(0, t.elections_after "10s")
    end)
  end)

  it("to a member of priority 0", function ()
    passes(sim.mix(RANKED, { witnesses = { 1 } }), function (cluster, t)
      t.slow(disk, 2)
      assert.equal(0, t.elections_after "6s")
      assert.equal("disk", cluster:status(2).slow)
    end)
  end)

  it("to a slow member, although a majority is fast", function ()
    local options = sim.mix(RANKED, { members = 5, witnesses = { 4, 5 } })
    passes(options, function (cluster, t)
      t.slow(process, 1)
      t.slow(process, 2)
      assert.equal(0, t.elections_after "6s")
      assert.equal("process", cluster:status(2).slow)
    end)
  end)

  it("that an operator has chosen", function ()
    passes({}, function (cluster, t)
      t.slow(process, 2)
      assert.equal(1, t.elections_after "6s")
      cluster:transfer(2)
      assert.equal(2, t.elections_after "30s")
    end)
  end)

  it("that an operator has chosen, after a time without writes", function ()
    passes({}, function (cluster, t)
      t.slow(disk, 2)
      assert.equal(1, t.elections_after "6s")
      t.writes = false
      cluster:transfer(2)
      local reader = cluster:client()
      for _ = 1, 40 do
        reader:query { "get", "x" }
        cluster:sleep "500ms"
      end
      t.writes = true
      assert.equal(2, t.elections_after "30s")
    end)
  end)

  for _, row in ipairs {
    { "answers costly queries", { query_us = 60000 }, "query", 1 },
    { "gets too many queries", { query_us = 10000 }, "query", 40 },
    { "gets too many commands", { apply_byte_us = 200 }, "propose", 40 },
  } do
    it("that " .. row[1], function ()
      passes(row[2], function (cluster, t)
        local ends = cluster:now() + 10e6
        for number = 1, row[4] do
          local client, key = cluster:client(), ("%040d"):format(number)
          local call = row[3] == "query" and { "get", key } or { "set", key, 1 }
          cluster:spawn(function ()
            while cluster:now() < ends do
              client:try(row[3], call)
            end
          end)
        end
        local longest_us = 0
        while cluster:now() < ends do
          assert.equal(0, t.elections_after "100ms")
          longest_us = math.max(longest_us, t.latency_us)
        end
        assert.is_true(longest_us > 40000)
        assert.is_nil(cluster:status(2).slow)
      end)
    end)
  end

  it("while a new voter catches up", function ()
    passes({ spares = 1 }, function (cluster, t)
      cluster:start(4)
      cluster:pause(4)
      cluster:set_members { 1, 2, 3, 4 }
      t.slow(disk, 2)
      assert.equal(0, t.elections_after "8s")
      cluster:resume(4)
      assert.equal(1, t.elections_after "5s")
    end)
  end)

  it("with leases and slow links", function ()
    passes({ lease_us = 200000 }, function (_, t)
      t.slow(links, 2)
      assert.equal(0, t.elections_after "10s")
    end)
  end)

  it("that is distant, for a minute, with settings 5", function ()
    passes({ settings = 5 }, function (cluster, t)
      cluster:disk(2, { slow = "50ms" }) -- less than the way to the others
      cluster:sleep "6s"
      assert.is_nil(cluster:status(2).slow)
      cluster:disk(2, { slow = "400ms" })
      assert.equal(0, t.elections_after "55s")
      assert.equal(1, t.elections_after "15s")
    end, function (cluster) links(cluster, 2, true) end)
  end)
end)

describe("sim: a hand-over is a loan:", function ()
  local WITNESS = { witnesses = { 1 } } -- so the only successor is member 3
  local FAR = distant({ 3 }, { 1, 2 })

  it("it goes to a near member, which keeps it", function ()
    passes({ members = 5 }, function (cluster, t)
      t.glitch()
      assert.is_true(cluster:leader() >= 4)
      assert.equal(1, t.elections_after "40s")
    end, distant({ 1, 3 }, { 2, 4, 5 }))
  end)

  for _, writes in ipairs { true, false } do
    it("a distant member returns it" .. (writes and "" or " while idle"),
    function ()
      passes(WITNESS, function (cluster, t)
        t.glitch()
        assert.equal(1, t.elections_after "2s")
        t.writes = writes
        assert.equal(1, t.elections_after "13s")
        assert.equal(2, t.elections_after "15s")
        assert.equal(2, cluster:leader())
      end, FAR)
    end)
  end

  it("a near member with a slower disk returns it", function ()
    passes(WITNESS, function (cluster, t)
      cluster:disk(3, { slow = "5ms" })
      t.glitch()
      assert.equal(2, t.elections_after "30s")
    end)
  end)

  it("a distant leader lends at once", function ()
    passes({}, function (cluster, t)
      t.glitch()
      assert.equal(1, t.elections_after "1ms")
      assert.equal(2, t.elections_after "30s")
      assert.equal(2, cluster:leader())
    end, distant({ 1, 3 }, { 2 }))
  end)

  it("with settings 5 it does not return", function ()
    passes(sim.mix(WITNESS, { settings = 5 }), function (_, t)
      t.glitch()
      assert.equal(1, t.elections_after "30s")
    end, FAR)
  end)

  for _, part in ipairs { PARTS[1], PARTS[2] } do
    it("it stays away from a slow " .. part[1] .. ", also while idle",
    function ()
      passes({ spares = 1 }, function (cluster, t)
        cluster:disk(2, { slow = part[2] == disk and "400ms" })
        if part[2] == links then
          cluster:slow_link(2, { 1, 3 }, "200ms")
        end
        assert.equal(1, t.elections_after "8s")
        cluster:set_members({ 1, 2, 3 }, { 4 })
        assert.equal(1, t.elections_after "30s")
        t.writes = false
        assert.equal(1, t.elections_after "60s")
      end, FAR)
    end)
  end

  it("an operator's transfer ends it", function ()
    passes({}, function (cluster, t)
      t.glitch()
      cluster:transfer(4 - cluster:leader()) -- from 1 to 3, or from 3 to 1
      assert.equal(2, t.elections_after "60s")
    end, distant({ 1, 3 }, { 2 }))
  end)

  it("it lasts through an election", function ()
    passes({ members = 5, witnesses = { 4, 5 } }, function (cluster, t)
      cluster:disk(2, { slow = "300ms" })
      assert.equal(1, t.elections_after "6s")
      local borrower = cluster:leader()
      cluster:kill(borrower)
      cluster:sleep "5s"
      assert.equal(4 - borrower, cluster:leader())
      cluster:disk(2, { slow = false })
      cluster:sleep "30s"
      assert.equal(2, cluster:leader())
    end, distant({ 1, 3 }, { 2, 4, 5 }))
  end)

  it("glitches that recur move it only once #long", function ()
    passes(WITNESS, function (_, t)
      t.cycle(disk, function () return 2 end, "5s", "35s")
      assert.equal(2, t.elections_after "200s")
    end, FAR)
  end)
end)

describe("sim: slowness soon stops moving the leader #long", function ()
  for _, row in ipairs { { "of three", {}, 1 },
    { "of five", { members = 5 }, 1 }, { "with priorities", RANKED, 2 } } do
    it("if the load follows the leader " .. row[1], function ()
      passes(row[2], function (_, t)
        t.cycle(process, leader)
        assert.equal(row[3], t.elections_after "60s")
      end)
    end)
  end

  it("if the load comes in bursts", function ()
    passes({}, function (cluster, t)
      t.cycle(process, function ()
        return cluster:now() % 20e6 < 4e6 and cluster:leader()
      end)
      local elections = t.elections_after "140s"
      assert.is_true(elections >= 1 and elections <= 3) -- once for each member
    end)
  end)

  it("if the preferred member comes and goes", function ()
    passes(RANKED, function (_, t)
      t.cycle(disk, function () return 2 end, "8s", "22s")
      assert.equal(2, t.elections_after "100s")
    end)
  end)

  it("but accepts a delay only until it has ended", function ()
    passes({}, function (cluster, t)
      cluster:transfer(1)
      t.slow(disk, 1)
      assert.equal(1, t.elections_after "10s")
      disk(cluster, 1, false)
      cluster:sleep "8s"
      t.slow(disk, 1)
      assert.equal(2, t.elections_after "5s")
    end)
  end)

  it("but forgets its hand-overs after a fast hour", function ()
    passes({}, function (cluster, t)
      t.slow(disk, 2)
      cluster:sleep "6s"
      cluster:transfer(2)
      disk(cluster, 2, false)
      t.writes = false
      assert.equal(2, t.elections_after "61min")
      t.writes = true
      t.slow(disk, 2)
      assert.equal(3, t.elections_after "5s")
    end)
  end)
end)

describe("sim: the detection of slowness", function ()
  for _, idle_after_us in ipairs { 0, 5000000 } do
    it("wakes no idle member, with idle_after " .. idle_after_us, function ()
      local function events(margin, time)
        return sim.run({ settings = 5, clients = 0, settle_us = 0,
          idle_after_us = idle_after_us, duration_us = time * 1000000,
          limits = { slow_margin = margin } }).events
      end
      local with = events("10ms", 30) - events("10ms", 10)
      local without = events("1s", 30) - events("1s", 10)
      assert(with <= without * 1.01, with .. " events, and not " .. without)
    end)
  end
end)
