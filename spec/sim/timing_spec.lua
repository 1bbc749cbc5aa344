-- SPDX-License-Identifier: MIT
--
-- Tests simulated clusters with slow links, slow disks and wrong clocks.

local helper = require "spec.support.helper"
local raft = require "raft"

local SECOND = 1000 * 1000

local function holds(given)
  local scenario = raft.scenario(given)
  for seed in helper.seeds(helper.full and 200 or 3) do
    local result = scenario:run { seed = seed }
    assert(result.ok, result.violation
      and ("seed %d: %s"):format(seed, result.violation.text))
  end
end

local function write(cluster)
  return cluster:client { timeout = "5min" }:propose { "add", "x", 1 }
end

local function far(more)
  more.delay_min_us, more.delay_max_us = 195000, 200000
  return more
end

describe("timeouts", function ()
  it("elect at the first try with round trips of 400 ms", function ()
    holds { sim_options = far {}, run = function (cluster)
      write(cluster)
      local leader = cluster:leader()
      cluster:sleep "10s"
      assert.equal(2, cluster:status(leader).term)
      cluster:kill(leader)
      write(cluster)
      assert.equal(3, cluster:status(cluster:leader()).term)
    end }
  end)

  -- Both followers notice at the same moment that the leader is gone.
  it("avoid a split vote when pre-votes cross within 50 ms", function ()
    holds { sim_options = { delay_min_us = 25000, delay_max_us = 25000 },
      run = function (cluster)
        for _ = 1, 3 do
          write(cluster)
          cluster:sleep "2s"
          local leader = cluster:leader()
          local term = cluster:status(leader).term
          cluster:kill(leader)
          assert.equal(term + 1, cluster:status(cluster:await_leader()).term)
          cluster:restart(leader)
        end
      end }
  end)

  it("elect the only member that reaches a majority", function ()
    holds { members = 5, sim_options = far {}, run = function (cluster)
      for id = 1, 3 do
        for other = id + 1, 4 do
          cluster:cut(id, other)
          cluster:cut(other, id)
        end
      end
      cluster:sleep "6s"
      assert.equal(5, cluster:leader())
    end }
  end)

  it("stay as they are if the option is given", function ()
    holds { sim_options = { election_timeout = "250ms" }, run = function (c)
      c:network { delay = "300ms" }
      c:sleep "10s"
      assert.is_nil(c:leader())
      c:network { delay = false }
    end }
  end)

  it("shrink again when the links are fast", function ()
    holds { run = function (cluster)
      cluster:network { delay = "300ms" }
      write(cluster)
      cluster:network { delay = false }
      cluster:sleep "2s"
      local leader = cluster:leader()
      cluster:pause(leader)
      cluster:await("pre_candidate", nil, "600ms")
    end }
  end)

  it("do not grow when delayed answers arrive together", function ()
    for ms = 1100, 1500, 100 do -- shifts the pause relative to the probes
      holds { run = function (cluster)
        write(cluster)
        local leader = cluster:leader()
        local others = cluster:others(leader)
        cluster:pause(others[1])
        cluster:sleep(ms .. "ms")
        cluster:resume(others[1])
        cluster:sleep "30ms"
        write(cluster)
        cluster:pause(leader)
        cluster:pause(others[1])
        cluster:await("pre_candidate", others[2], "520ms")
      end }
    end
  end)

  for _, sync in ipairs { "400ms", "2s", "5s" } do
    it("elect and keep a leader if all syncs take " .. sync, function ()
      holds { members = 5, run = function (cluster)
        write(cluster)
        for id = 1, 5 do
          cluster:disk(id, { slow = sync })
        end
        cluster:kill(cluster:leader())
        write(cluster)
        local leader = cluster:leader()
        local term = cluster:status(leader).term
        write(cluster)
        write(cluster)
        assert.equal(term, cluster:status(leader).term)
      end }
    end)
  end

  it("let a write of 30 s get its answer", function ()
    holds { run = function (cluster)
      write(cluster)
      for id = 1, 3 do
        cluster:disk(id, { slow = "30s" })
      end
      assert.equal(2, write(cluster))
    end }
  end)

  it("let a client connect that needs more than a second", function ()
    holds { run = function (cluster)
      cluster:slow_link("clients", cluster:members(), "600ms")
      cluster:slow_link(cluster:members(), "clients", "600ms")
      assert.equal(1, write(cluster))
    end }
  end)
end)

describe("the successor", function ()
  it("takes over from a stalled disk as soon on slow links", function ()
    holds { sim_options = far {}, run = function (cluster)
      write(cluster)
      local leader = cluster:leader()
      cluster:disk(leader, { slow = "5s" })
      cluster:client():start("propose", { "add", "x", 1 })
      cluster:await("replica%.stall", leader)
      cluster:await("raft%.transfer", leader, "400ms")
    end }
  end)

  for _, verb in ipairs { "kill", "transfer" } do
    it("has the faster disk after a " .. verb, function ()
      holds { run = function (cluster)
        local leader = cluster:await_leader()
        local others = cluster:others(leader)
        cluster:disk(others[1], { slow = "150ms" })
        write(cluster)
        cluster:sleep "2s"
        cluster[verb](cluster, verb == "kill" and leader or nil)
        cluster:sleep "2s"
        assert.equal(others[2], cluster:leader())
      end }
    end)
  end
end)

describe("the time of entries", function ()
  local CLOCK = "spec/fixture/entry_time.lua"

  local function jump(cluster, ids, by)
    for _, id in ipairs(ids) do
      cluster:clock(id, { jump = by })
    end
  end

  for by, word in pairs { ["24h"] = "ahead of", ["-24h"] = "behind" } do
    it("ignores a leader whose clock jumps by " .. by, function ()
      holds { machine = CLOCK, run = function (cluster)
        local leader, client = cluster:await_leader(), cluster:client()
        cluster:sleep "1s" -- until the others have reported their clocks
        local before = client:propose(1)
        jump(cluster, { leader }, by)
        assert.near(before, client:propose(1), SECOND / 10)
        cluster:sleep "5s"
        assert.near(before + 5 * SECOND, client:propose(1), SECOND / 10)
        assert.equal(1, #cluster:events("this member is 86%d+ s " .. word))
      end }
    end)
  end

  it("follows a majority, and runs on if that goes back", function ()
    holds { machine = CLOCK, run = function (cluster)
      local before = write(cluster)
      jump(cluster, cluster:members(), "24h")
      cluster:sleep "1s"
      local ahead = write(cluster)
      assert.near(before + 86401 * SECOND, ahead, SECOND / 10)
      jump(cluster, cluster:members(), "-24h")
      cluster:sleep "16s"
      assert.near(ahead + 15 * SECOND, write(cluster), SECOND / 10)
      assert.equal(3, #cluster:events "time of the log is 86%d+ s ahead")
    end }
  end)
end)
