-- SPDX-License-Identifier: MIT
--
-- A leader that cannot serve stands aside, and loses nothing if that is in
-- vain.

local raft = require "raft"
local sim = require "raft.sim"

-- Runs a story in which member 1 leads at first.
local function passes(members, options, story)
  local result = raft.scenario { members = members,
    sim_options = sim.mix({ keep_traces = 100000,
      limits = { segment_bytes = 8192, batch_bytes = 1024,
        retained_entries = 1 } }, options),
    run = function (cluster)
      local client = cluster:client { timeout = "4s" }
      assert(cluster:wait_until(function () return cluster:leader() end, "30s"))
      client:propose { "set", "x", 1 }
      cluster:sleep "1s"
      if cluster:leader() ~= 1 then
        cluster:transfer(1)
        cluster:sleep "1s"
      end
      assert.equal(1, cluster:leader())
      story(cluster, client)
    end }:run { seed = 1 }
  assert(result.ok, result.traceback or tostring(result))
end

local function write(client)
  return client:try("propose", { "set", "y", ("y"):rep(500) })
end

local function fill_leader(cluster, client)
  cluster:disk(1, { full = true })
  repeat until not write(client)
end

local function hang_in_restore(cluster, client, id)
  cluster:partition({ id }, cluster:others(id))
  for _ = 1, 5 do
    assert(write(client))
  end
  cluster:snapshot(1)
  cluster:sleep "1s"
  cluster:machine(id, { stalls = true })
  cluster:join({ id }, cluster:others(id))
  assert(cluster:wait_until(function ()
    return cluster:events "raft.install"[1]
  end, "10s"))
end

describe("sim: a leader that cannot serve", function ()
  for _, lease_us in ipairs { 0, 3000000 } do
    it("gives way to a server and a witness, lease " .. lease_us, function ()
      passes(3, { witnesses = { 3 }, lease_us = lease_us },
        function (cluster, client)
          cluster:partition({ 1 }, { 2 })
          fill_leader(cluster, client)
          cluster:sleep "12s"
          assert.equal(2, cluster:leader())
          assert(write(client))
        end)
    end)
  end

  it("gives way if it needs a follower that restores", function ()
    passes(5, {}, function (cluster, client)
      hang_in_restore(cluster, client, 2)
      cluster:partition({ 1 }, { 4, 5 })
      assert.falsy((write(client)))
      cluster:sleep "6s"
      assert(write(client))
    end)
  end)

  it("gives way if the silent voters are witnesses that hear it", function ()
    passes(5, { witnesses = { 4, 5 } }, function (cluster, client)
      hang_in_restore(cluster, client, 2)
      cluster:slow_link(4, 1, "60s")
      cluster:slow_link(5, 1, "60s")
      assert.falsy((write(client)))
      cluster:sleep "9s"
      assert(write(client))
    end)
  end)

  it("does not get the leadership back from a witness for ever", function ()
    passes(5, { witnesses = { 3 } }, function (cluster, client)
      hang_in_restore(cluster, client, 4)
      cluster:partition({ 1, 4 }, { 2, 5 })
      assert.falsy((write(client))) -- now only the witness can be elected
      cluster:sleep "30s"
      assert.not_equal(1, cluster:leader())
      assert(write(client))
    end)
  end)

  it("delays no read if the voter is dead", function ()
    passes(3, { witnesses = { 3 }, lease_us = 10000000 },
      function (cluster, client)
        cluster:crash(2)
        fill_leader(cluster, client)
        for _ = 1, 60 do
          assert.equal(1, (client:query { "get", "x" }))
          cluster:sleep "1s"
        end
        assert.same({}, cluster:events "stands_aside")
        cluster:restart(2)
        cluster:sleep "30s"
        assert(write(client))
      end)
  end)

  local function stand_aside_in_vain(cluster, client)
    cluster:crash(5)
    cluster:partition({ 1 }, { 2 })
    cluster:partition({ 3 }, { 2, 4 })
    fill_leader(cluster, client)
  end

  it("keeps its term and answers reads if nobody is elected", function ()
    passes(5, { witnesses = { 3, 4 } }, function (cluster, client)
      local term = cluster:status(1).term
      stand_aside_in_vain(cluster, client)
      local pauses = 0
      for _ = 1, 45 do
        local began = cluster:now()
        assert.equal(1, (client:query { "get", "x" }))
        if cluster:now() - began > 1000000 then
          pauses = pauses + 1
        end
        cluster:sleep "1s"
      end
      assert.equal(2, pauses)
      assert.equal(term, cluster:status(1).term)
    end)
  end)

  it("resumes as soon as it can serve", function ()
    passes(5, { witnesses = { 3, 4 }, lease_us = 20000000 },
      function (cluster, client)
        stand_aside_in_vain(cluster, client)
        cluster:sleep "25s"
        assert.equal(1, #cluster:events "stands_aside")
        cluster:disk(1, { full = false })
        cluster:sleep "2s"
        assert(write(client))
        cluster:crash(3)
        cluster:sleep "4s"
        assert.not_equal("leader", cluster:status(1).role)
      end)
  end)

  it("waits for its only follower to restore", function ()
    passes(3, {}, function (cluster, client)
      local term = cluster:status(1).term
      hang_in_restore(cluster, client, 2)
      cluster:crash(3)
      assert.falsy((write(client)))
      cluster:sleep "20s"
      cluster:machine(2, { stalls = false })
      assert(write(client))
      assert.same({}, cluster:events "stands_aside")
      assert.equal(term, cluster:status(1).term)
    end)
  end)
end)

-- Each of these runs fails if the member in question goes on leading.
describe("sim: the profile unfit #slow", function ()
  local function run(options)
    local cluster = sim.new(sim.mix(sim.profiles.unfit, options))
    cluster:run()
    local violation = cluster:result().violation
    local asides = #cluster:conversation "stands_aside"
    cluster:close()
    assert.is_nil(violation)
    return asides
  end

  it("reaches a leader that must stand aside beside a witness", function ()
    assert.is_true(run { members = 3, seed = 11 } > 0)
  end)

  it("reaches a leader of five that must stand aside", function ()
    assert.is_true(run { seed = 1 } > 0)
  end)

  it("reaches a witness that prefers a hung server", function ()
    run { seed = 7000192 }
  end)
end)
