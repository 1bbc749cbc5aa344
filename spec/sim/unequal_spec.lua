-- SPDX-License-Identifier: MIT
--
-- A timeout allows for the member that it waits for, and a wait that can fail
-- for ever backs off or has another way out.

local helper = require "spec.support.helper"
local raft = require "raft"
local sim = require "raft.sim"

local MS, SECOND = 1000, 1000 * 1000

local function holds(members, options, story)
  local scenario = raft.scenario { members = members, sim_options = options,
    run = story }
  for seed in helper.seeds(helper.full and 50 or 3) do
    local result = scenario:run { seed = seed }
    assert(result.ok, ("seed %d: %s"):format(seed, tostring(
      (result.failure or result.violation or {}).text)))
  end
end

local function write(client)
  return client:propose { "add", "x", 1 }
end

-- Runs 'story' under steady writes, and returns the time of the slowest one.
local function under_writes(cluster, story)
  local is_done, has_ended, longest = false, false, 0
  cluster:spawn(function ()
    local client = cluster:client { timeout = "30s" }
    while not is_done do
      local began = cluster:now()
      client:propose { "add", "x", 1 }
      longest = math.max(longest, cluster:now() - began)
      cluster:sleep "20ms"
    end
    has_ended = true
  end)
  story()
  is_done = true
  assert(cluster:wait_until(function () return has_ended end, "30s"))
  return longest
end

local function move_away(cluster, far, one_way)
  for _, id in ipairs(cluster:others(far)) do
    cluster:slow_link(id, far, one_way)
    cluster:slow_link(far, id, one_way)
  end
end

local function await_lead(cluster, id, timeout)
  assert(cluster:wait_until(function () return cluster:leader() == id end,
    timeout), ("member %d does not lead"):format(id))
end

local function transfers_in_one_term(cluster, target)
  under_writes(cluster, function ()
    cluster:sleep "5s"
    local term = cluster:status(target).term
    assert(cluster:transfer(target, { timeout = "10s" }))
    cluster:sleep "1s"
    assert.equal(term + 1, cluster:status(target).term)
  end)
end

describe("sim: an election among unequal members", function ()
  it("waits for a slow disk if a fast one is full", function ()
    holds(3, {}, function (cluster)
      local fast = cluster:await_leader()
      local others = cluster:others(fast)
      local client = cluster:client { timeout = "20s" }
      cluster:disk(others[1], { slow = "700ms" })
      cluster:disk(others[2], { full = true })
      for _ = 1, 4 do
        write(client)
      end
      cluster:kill(fast)
      cluster:restart(fast)
      write(client)
    end)
  end)

  it("replaces a leader whose hung disk holds back a snapshot", function ()
    holds(3, { witnesses = { 3 } }, function (cluster)
      local client = cluster:client { timeout = "20s" }
      write(client)
      local leader = cluster:leader()
      local late = 3 - leader
      cluster:kill(late)
      for _ = 1, 5 do
        write(client)
      end
      assert(cluster:snapshot(leader))
      cluster:sleep "1s"
      cluster:disk(leader, { slow = "60s" })
      local call = client:start("propose", { "add", "x", 1 })
      cluster:sleep "500ms"
      cluster:restart(late)
      assert(call:try())
      cluster:disk(leader, { slow = false })
    end)
  end)
end)

describe("sim: a transfer among unequal members", function ()
  for _, lease_us in ipairs { 0, 2 * SECOND } do
    for _, one_way in ipairs { "100ms", "195ms" } do
      it(("reaches a voter %s away, lease %d"):format(one_way, lease_us),
        function ()
          holds(5, { lease_us = lease_us }, function (cluster)
            local far = cluster:others(cluster:await_leader())[1]
            move_away(cluster, far, one_way)
            transfers_in_one_term(cluster, far)
          end)
        end)
    end
  end

  for _, sync in ipairs { "300ms", "440ms" } do
    it("reaches a voter whose syncs take " .. sync, function ()
      holds(5, {}, function (cluster)
        local slow = cluster:others(cluster:await_leader())[1]
        cluster:disk(slow, { slow = sync })
        move_away(cluster, slow, "75ms")
        transfers_in_one_term(cluster, slow)
      end)
    end)
  end

  for _, ms in ipairs { 100, 440, 600, 800, 990, 2000 } do
    it(("holds writes under 3 s with syncs of %d ms"):format(ms), function ()
      holds(3, {}, function (cluster)
        local target = cluster:others(cluster:await_leader())[1]
        cluster:disk(target, { slow = ms .. "ms" })
        move_away(cluster, target, "25ms")
        local longest = under_writes(cluster, function ()
          cluster:sleep "4s"
          cluster:transfer(target, { wait = false })
          cluster:sleep "8s"
        end)
        assert.is_true(longest < 3 * SECOND, longest)
        cluster:disk(target, { slow = false })
      end)
    end)
  end

  -- The answer to the heartbeat that ends a pause takes a round trip.
  it("accepts a far voter at every moment of an idle second", function ()
    for ms = 0, 900, 100 do
      local cluster = sim.new { members = 5 }
      for id = 1, 5 do
        cluster:start(id)
      end
      local leader = cluster:await_leader()
      local far = cluster:others(leader)[1]
      for _, id in ipairs(cluster:others(far)) do
        cluster:slow_link(id, far, 195 * MS)
        cluster:slow_link(far, id, 195 * MS)
      end
      assert(cluster:run_for(10 * SECOND + ms * MS))
      cluster:transfer(leader, far)
      assert(cluster:run_for(3 * SECOND))
      assert.equal(far, cluster:leader(), cluster:status(leader).order_text)
      cluster:close()
    end
  end)

  for _, row in ipairs { { "440ms", 3 * SECOND }, { "5s", SECOND } } do
    it("ends in time if the target hangs after syncs of " .. row[1], function ()
      holds(3, {}, function (cluster)
        local target = cluster:others(cluster:await_leader())[1]
        cluster:disk(target, { slow = row[1] })
        local longest = under_writes(cluster, function ()
          cluster:sleep "3s"
          cluster:pause(target)
          cluster:transfer(target, { wait = false })
          cluster:sleep "100ms"
        end)
        assert.is_true(longest > 200 * MS and longest < row[2], longest)
        cluster:resume(target)
        cluster:disk(target, { slow = false })
      end)
    end)
  end
end)

-- The priorities of the members 1 to 5 are 100, 200, 0, 100 and 300.
describe("sim: a preferred member #slow", function ()
  it("leaves the others their leader while it reaches no majority", function ()
    holds(5, { priorities = 1 }, function (cluster)
      await_lead(cluster, 5, "20s")
      cluster:partition({ 5 }, { 1, 3, 4 })
      cluster:sleep "20s"
      local term = cluster:status(2).term
      cluster:sleep "60s"
      assert.equal(term, cluster:status(2).term)
      cluster:heal()
      await_lead(cluster, 5, "20s")
    end)
  end)

  it("tries less often if its vote requests come too late", function ()
    holds(5, { priorities = 1 }, function (cluster)
      await_lead(cluster, 5, "20s")
      cluster:kill(5)
      await_lead(cluster, 2, "20s")
      cluster:restart(5)
      cluster:sleep "2s"
      for _, id in ipairs { 1, 3, 4 } do
        cluster:slow_link(5, id, "1500ms")
      end
      cluster:sleep "60s"
      local term = cluster:status(2).term
      cluster:sleep "40s"
      assert.is_true(cluster:status(2).term - term <= 4)
    end)
  end)

  it("does not count a takeover that has succeeded", function ()
    holds(5, { priorities = 1 }, function (cluster)
      await_lead(cluster, 5, "20s")
      for _ = 1, 4 do
        assert(cluster:transfer(2))
        await_lead(cluster, 5, "8s")
      end
    end)
  end)

  it("takes over an idle cluster from far away", function ()
    holds(5, { priorities = 1, limits = { priority_settle_us = 10 * SECOND } },
      function (cluster)
        await_lead(cluster, 5, "30s")
        cluster:kill(5)
        await_lead(cluster, 2, "30s")
        move_away(cluster, 5, "195ms")
        cluster:sleep "6s"
        cluster:restart(5)
        await_lead(cluster, 5, "20s")
      end)
  end)
end)
