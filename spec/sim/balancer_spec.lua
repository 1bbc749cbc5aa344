-- SPDX-License-Identifier: MIT
--
-- Tests clients that reach the members only through a load balancer, and which
-- other simulated clients are forwarded.

local helper = require "spec.support.helper"
local raft = require "raft"
local sim = require "raft.sim"

local TALLY = "spec/fixture/tally.lua"

-- The stories cut links in order that a client cannot use them. If it does not
-- even try, the cut is an idle step.
local function run(options, story, machine)
  local result = raft.scenario { members = options.members or 3, run = story,
    machine = machine, timeout = "5min", accept = { "idle_step" },
    sim_options = sim.mix({ lease = "200ms" }, options) }:run { seed = 1 }
  assert(result.ok, result.traceback or tostring(result))
  return result
end

local function follower_of(cluster)
  return cluster:others(cluster:await_leader())[1]
end

local function write_and_read(client, value)
  client:propose { "set", "x", value }
  for _, read in ipairs { "linear", "lease", "follower" } do
    assert.equal(value, client:query({ "get", "x" }, { read = read }))
  end
end

describe("sim: a client behind a balancer", function ()
  it("is served by a follower", function ()
    local result = run({ balancer = true }, function (cluster)
      local follower = follower_of(cluster)
      cluster:cut("clients", cluster:others(follower))
      -- Members' addresses refuse one client, and never answer the other.
      write_and_read(cluster:client(follower), 1)
      write_and_read(cluster:client(follower, { session = false }), 2)
    end)
    assert.is_true(result.forwarded > 0)
  end)

  it("is served by a learner", function ()
    local result = run({ balancer = true, spares = 1 }, function (cluster)
      cluster:client(cluster:await_leader()):propose { "set", "x", 0 }
      cluster:set_members({ 1, 2, 3 }, 4)
      cluster:sleep "1s"
      cluster:cut("clients", { 1, 2, 3 })
      write_and_read(cluster:client(4), 1)
    end)
    assert.is_true(result.forwarded > 0)
  end)

  it("is served by a learner that is 400 ms away", function ()
    run({ balancer = true, spares = 1 }, function (cluster)
      cluster:client(cluster:await_leader()):propose { "set", "x", 0 }
      cluster:set_members({ 1, 2, 3 }, 4)
      for id = 1, 3 do
        cluster:slow_link(id, 4, "200ms")
        cluster:slow_link(4, id, "200ms")
      end
      cluster:cut("clients", { 1, 2, 3 })
      local client = cluster:client(4, { session = false, timeout = "10s" })
      for value, pause in ipairs { "1s", "10ms", "2s", "10s" } do
        cluster:sleep(pause)
        write_and_read(client, value)
      end
    end)
  end)

  -- The balancer gives a client its first connection to the member it names.
  for what, options in pairs {
    ["a witness"] = { witnesses = { 3 } },
    ["a member without a leader"] = { members = 2, spares = 1 },
  } do
    for _, count in ipairs { 1, 50 } do
      it(("leaves %s, with %d calls"):format(what, count), function ()
        run(sim.mix(options, { balancer = true }), function (cluster)
          if cluster:await_leader() == 3 then
            cluster:pause(3)
            cluster:sleep "3s"
            cluster:resume(3)
          end
          cluster:sleep "1s"
          cluster:slow_link("clients", 3, "40ms")
          local client, answers = cluster:client(3), 0
          for _ = 1, count do
            cluster:spawn(function ()
              client:query { "get", "x" }
              answers = answers + 1
            end)
            cluster:sleep "7ms"
          end
          assert(cluster:wait_until(function () return answers == count end))
          write_and_read(client, 1)
        end)
      end)
    end
  end

  it("leaves a frozen follower, and still gets its late answer", function ()
    run({ balancer = true }, function (cluster)
      local follower, late = follower_of(cluster), nil
      local client = cluster:client(follower, { session = false })
      write_and_read(client, 1)
      cluster:pause(follower)
      cluster:spawn(function () late = client:propose { "add", "y", 1 } end)
      cluster:sleep "500ms"
      write_and_read(client, 2)
      cluster:resume(follower)
      assert(cluster:wait_until(function () return late end))
      assert.equal(1, client:query { "get", "y" })
    end, "raft.kv")
  end)

  it("leaves a slow leader that has handed over", function ()
    run({ balancer = true }, function (cluster)
      local slow = cluster:await_leader()
      local client, took = cluster:client(slow), 0
      cluster:disk(slow, { slow = "300ms" })
      for i = 1, 100 do
        client:propose { "set", "x", i }
        local began = cluster:now()
        client:query { "get", "x" }
        took = cluster:now() - began
      end
      assert(took < 50 * 1000, took)
    end)
  end)

  it("gets large results, and the leader stays", function ()
    run({ balancer = true, loss = 2 }, function (cluster)
      local follower, name = follower_of(cluster), ("x"):rep(400 * 1000)
      local term, answers = cluster:status(follower).term, 0
      cluster:cut("clients", cluster:others(follower))
      for i = 1, 6 do
        cluster:spawn(function ()
          local client = cluster:client(follower, { timeout = "30s" })
          assert.is_true(client:propose { i .. name } == i .. name)
          answers = answers + 1
        end)
      end
      assert(cluster:wait_until(function () return answers == 6 end, "30s"))
      assert.equal(term, cluster:status(follower).term)
    end, TALLY)
  end)

  it("is not forwarded if it can reach the leader", function ()
    local result = run({ balancer = 2 }, function (cluster)
      write_and_read(cluster:client(follower_of(cluster)), 1)
    end)
    assert.equal(0, result.forwarded)
  end)

  it("can drive a machine", function ()
    local result = require("raft.drive").scenario { machine = "raft.kv",
      sim_options = { balancer = true } }:run { seed = 1 }
    assert(result.ok and result.forwarded > 0, tostring(result))
  end)

  it("cannot call a program", function ()
    assert.error_matches(function ()
      sim.check({ balancer = 1 }, "program")
    end, "balancer: expected a machine")
  end)
end)

describe("sim: a client that cannot reach the leader", function ()
  it("is forwarded without a balancer too", function ()
    local result = run({}, function (cluster)
      local follower = follower_of(cluster)
      cluster:cut("clients", cluster:leader())
      write_and_read(cluster:client(follower), 1)
    end)
    assert.is_true(result.forwarded > 0)
  end)

  for balancer = 0, 1 do
    it("fails if it is pinned, with balancer = " .. balancer, function ()
      local result = run({ balancer = balancer }, function (cluster)
        local client = cluster:client(follower_of(cluster), { only = true })
        for _, call in ipairs { { "propose", { "set", "x", 1 } },
                                { "query", { "get", "x" } } } do
          assert.is_nil((client:try(call[1], call[2], { timeout = "3s" })))
        end
      end)
      assert.equal(0, result.forwarded)
    end)
  end
end)

-- The profile "balancer" runs in seeds_spec.lua.
describe("sim: behind a balancer, every invariant holds #long", function ()
  for _, name in ipairs { "messages", "partitions", "contested", "reads",
    "leases", "transfers", "members", "witnesses", "rolling_update", "tight",
    "bulk", "idle", "everything", "wide" } do
    it("in the profile " .. name, function ()
      local forwarded, runs = 0, 0
      for seed in helper.seeds(200) do
        local options = { seed = seed, sessionless = 500,
          balancer = seed % 4 == 0 and 2 or 1 }
        local result = sim.run(sim.mix(sim.profiles[name], options))
        assert(result.ok, ("seed=%d balancer=%d %s"):format(seed,
          options.balancer, result.violation and result.violation.text or ""))
        forwarded, runs = forwarded + result.forwarded, runs + 1
        if forwarded > 0 and not helper.full then
          break
        end
      end
      assert(forwarded > 0, "nothing was forwarded in " .. runs .. " runs")
    end)
  end
end)
