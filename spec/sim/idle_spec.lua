-- SPDX-License-Identifier: MIT
--
-- An idle cluster sends few messages, but must still react in time.

local helper = require "spec.support.helper"
local raft = require "raft"

local MS = 1000
local HEARTBEAT = "raft%.send kind=append "

local function write(client)
  return client:propose { "add", "x", 1 }
end

-- Lets a cluster become idle, and then calls 'story' at a random moment.
local function when_idle(options, story)
  options.idle_after = "1s"
  local scenario = raft.scenario { sim_options = options, run = function (c)
    local client = c:client { timeout = "1min" }
    write(client)
    c:sleep { "8s", "13s" }
    story(c, c:leader(), client)
  end }
  for seed in helper.seeds(helper.full and 300 or 4) do
    local result = scenario:run { seed = seed }
    assert(result.ok, result.violation
      and ("seed %d: %s"):format(seed, result.violation.text))
  end
end

local function count_during(cluster, pattern, time)
  local before = #cluster:events(pattern)
  cluster:sleep(time)
  return #cluster:events(pattern) - before
end

local function within(cluster, ms, fn, ...)
  local began = cluster:now()
  fn(...)
  local took = (cluster:now() - began) / MS
  assert(took <= ms, ("took %.0f ms, expected at most %d"):format(took, ms))
end

local function with_round_trip(ms)
  return { delay_min_us = ms * 490, delay_max_us = ms * 500 }
end

describe("an idle leader #long", function ()
  for _, ms in ipairs { 2, 400 } do
    it(("sends a heartbeat a second, %d ms away"):format(ms), function ()
      when_idle(with_round_trip(ms), function (cluster)
        assert.equal(2 * 10, count_during(cluster, HEARTBEAT, "10s"))
      end)
    end)
  end

  it("and its followers send a probe every 5 s", function ()
    local function messages_until(time)
      return raft.scenario { sim_options = { idle_after = "1s" },
        settle = false, run = function (cluster) cluster:sleep(time) end,
      }:run().messages
    end
    -- In 10 s there are 20 heartbeats, and 2 round-trip measurements on each of
    -- 6 links. Each of these messages gets an answer.
    assert.near(2 * (20 + 12), messages_until "20s" - messages_until "10s", 2)
  end)

  it("stays idle while a follower is down, and after its return", function ()
    when_idle({}, function (cluster, leader)
      for _, verb in ipairs { "kill", "restart" } do
        cluster[verb](cluster, cluster:others(leader)[1])
        cluster:sleep "4s"
        assert.equal(2 * 5, count_during(cluster, HEARTBEAT, "5s"))
      end
    end)
  end)

  it("repeats a lost heartbeat before anyone campaigns", function ()
    when_idle({}, function (cluster, leader)
      cluster:network { loss = "100%" }
      cluster:await(HEARTBEAT, leader)
      cluster:network { loss = false }
      assert.equal(0, count_during(cluster, "raft%.role", "5s"))
    end)
  end)

  it("is not deposed by a follower that cannot hear it", function ()
    when_idle({}, function (cluster, leader)
      local other, term = cluster:others(leader)[1], cluster:status(leader).term
      cluster:partition({ leader }, { other })
      cluster:sleep "10s"
      assert.equal(term, cluster:status(other).term)
    end)
  end)

  it("steps down without a majority", function ()
    when_idle({}, function (cluster, leader)
      cluster:partition({ leader }, cluster:others(leader))
      cluster:await("raft%.role", leader, "1510ms")
    end)
  end)

  it("transfers leadership at once", function ()
    when_idle({}, function (cluster, leader)
      local other = cluster:others(leader)[1]
      cluster:transfer(cluster:random(2) == 1 and other or nil,
        { wait = false })
      cluster:await("raft%.role", leader, "50ms")
    end)
  end)

  it("tells followers of a commit at the usual rate", function ()
    when_idle({}, function (cluster, leader, client)
      within(cluster, 30, write, client)
      cluster:sleep "60ms"
      assert.equal(cluster:status(leader).commit,
        cluster:status(cluster:others(leader)[1]).commit)
    end)
  end)

  it("serves all kinds of reads at once", function ()
    when_idle({ lease = "200ms" }, function (cluster, leader)
      for _, read in ipairs { "linear", "lease", "follower", "stale" } do
        local client = cluster:client(cluster:others(leader)[1])
        within(cluster, 80, function ()
          assert.equal(1, client:query({ "get", "x" },
            { read = read, max_age = read == "stale" and "100ms" or nil }))
        end)
        cluster:sleep { "2s", "3s" }
      end
    end)
  end)
end)

describe("after the end of an idle leader #long", function ()
  for verb, limit in pairs { kill = 1500, crash = 3000, pause = 3000 } do
    for _, ms in ipairs { 2, 50 } do
      it(("by %s a write is in time, %d ms away"):format(verb, ms), function ()
        when_idle(with_round_trip(ms), function (cluster, leader, client)
          cluster[verb](cluster, leader)
          within(cluster, limit, write,
            cluster:random { client, cluster:client { timeout = "1min" } })
        end)
      end)
    end
  end

  it("an election starts without a client", function ()
    when_idle({}, function (cluster, leader)
      cluster:pause(leader)
      cluster:await("kind=vote ", nil, "1800ms")
    end)
  end)

  it("a client at one follower wakes all", function ()
    when_idle({}, function (cluster, leader)
      cluster:await(HEARTBEAT, leader)
      cluster:pause(leader)
      cluster:sleep "10ms"
      cluster:client(cluster:others(leader)[1]):start("query", { "get", "x" })
      cluster:await("kind=vote ", nil, "530ms")
    end)
  end)
end)
