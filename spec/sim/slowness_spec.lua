-- SPDX-License-Identifier: MIT
--
-- A leader that is much slower than a majority hands over, and leadership never
-- keeps moving back and forth for that.

local sim = require "raft.sim"
local story = require "spec.sim.slow_story"

local MARGIN = { slow_margin = "10ms" }
local RANKED = { priorities = 1, limits = MARGIN } -- prefers member 2

local disk, links, machine = story.disk, story.links, story.machine
local passes, process = story.passes, story.process

local function leader(cluster)
  return cluster:leader()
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

  it("hands over although its machine stalls in queries", function ()
    assert.is_nil(sim.run(sim.mix(sim.profiles.slow_leader,
      { seed = 1, slow_leader_us = 1000000 })).violation)
  end)

  it("fails the profile slow_leader if it stays", function ()
    for seed = 1, 4 do
      local options = sim.mix(sim.profiles.slow_leader, { seed = seed,
        slow_leader_us = 1000000, limits = { slow_margin = "1s" } })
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
    { "gets too many queries", { query_us = 30000 }, "query", 40 },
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
      cluster:set_members({ 1, 2, 3, 4 }, {}, { wait = false })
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
        return sim.run({ clients = 0, settle_us = 0,
          idle_after_us = idle_after_us, duration_us = time * 1000000,
          limits = { slow_margin = margin } }).events
      end
      local with = events("10ms", 30) - events("10ms", 10)
      local without = events("1s", 30) - events("1s", 10)
      assert(with <= without * 1.01, with .. " events, and not " .. without)
    end)
  end
end)
