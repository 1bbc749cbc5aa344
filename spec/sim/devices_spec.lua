-- SPDX-License-Identifier: MIT
--
-- Broken disks and clocks in the simulator.
-- spec/real/chaos/devices_spec.lua runs the same stories on real processes.

local raft = require "raft"
local sim_command = require "spec.support.sim_command"
local stories = require "spec.support.device_stories"

local function run(fields, body)
  fields.run = body
  return raft.scenario(fields):run { seed = 1 }
end

local function passes(fields, body)
  local result = run(fields, body)
  assert(result.ok, tostring(result))
  return result
end

local function write(cluster, count)
  local client = cluster:client()
  for n = 1, count do
    client:propose { "set", "x", n }
  end
  return cluster:others(cluster:leader())[1]
end

describe("in the simulator", function()
  local command

  before_each(function() command = sim_command.open() end)
  after_each(function() command:close() end)

  for _, story in ipairs(stories) do
    it(story.name .. ", also in a replay", function()
      local scenario = raft.scenario.load(command:write("a.lua", story.source))
      local failures = 0
      -- By chance, a crash can keep all that a lying disk has not synced.
      for seed = 1, story.failure and 4 or 1 do
        local result = scenario:run { seed = seed, record = true }
        if not result.ok then
          failures = failures + 1
          assert.matches(assert(story.failure, tostring(result)),
            result.violation.name .. ": " .. result.violation.text)
        end
        if not result.traceback then -- a replay does not run the script
          assert.equal(result.trace_hash,
            scenario:of_schedule(result.schedule):run().trace_hash)
        end
      end
      assert.equal(story.failure ~= nil, failures > 0)
    end)
  end

  it("a member that has never met another keeps it from a wipe", function()
    local options = { accept = { "refused_step" } }
    passes(options, function(cluster)
      cluster:partition(1, 2)
      cluster:sleep "2s"
      assert.matches("^member 2 might not notice", select(2, cluster:wipe(1)))
      cluster:heal()
      cluster:sleep "2s"
      assert(cluster:wipe(1))
    end)
  end)

  it("a rollback that nobody can notice is no bug of the engine", function()
    for seed = 1, 4 do -- only in some does a message overtake the greeting
      local result = raft.scenario {
        sim_options = { set_back = 1 }, run = function(cluster)
          local one = write(cluster, 1)
          cluster:sleep "100ms"
          assert(cluster:set_back(one))
          cluster:start(one)
          cluster:partition(one, cluster:others(one))
          cluster:sleep "2s"
        end }:run { seed = seed }
      assert(result.ok, tostring(result))
    end
  end)

  it("a majority that has lost data is inconclusive at best", function()
    local result = run({ settle = false }, function(cluster)
      local leader = cluster:await_leader()
      for _, id in ipairs(cluster:others(leader)) do
        cluster:disk(id, { lies = true })
      end
      write(cluster, 20)
      for _, id in ipairs(cluster:others(leader)) do
        cluster:crash(id)
        cluster:start(id)
      end
      cluster:sleep "1s"
    end)
    assert.matches("^half or more of the members", result.unknown)
  end)

  it("a slow clock breaks a lease that does not allow for it", function()
    local function violation(drift_ppm)
      return run({ sim_options = { lease_us = 1000000,
        lease_drift_ppm = drift_ppm, check_quorum_us = 5000000 } },
      function(cluster)
        write(cluster, 1)
        local leader = cluster:leader()
        cluster:clock(leader, { drift = "-50%" })
        cluster:sleep "1s"
        cluster:partition(leader, cluster:others(leader))
        cluster:sleep "5s"
      end).violation
    end
    assert.equal("lease", violation(50000).name)
    assert.is_nil(violation(500000))
  end)

  it("a fast clock may hasten a service's timers", function()
    local machine = command:write("timer.lua", [[
      local S = require("raft.service").new()
      function S:init() self.n = 0 end
      function S.command:begin() self:after("1s", "ring") end
      function S.timer:ring() self.n = self.n + 1 self:after("1s", "ring") end
      return S]])
    passes({ machine = machine }, function(cluster)
      cluster:client():propose { "begin" }
      cluster:clock(cluster:leader(), { drift = "100%" })
      cluster:sleep "2500ms"
      assert(cluster:state(cluster:leader()).n >= 4)
    end)
  end)

  it("drift has limits", function()
    for _, drift in ipairs { "-51%", "101%" } do
      assert.matches("expected a share from", run({}, function(cluster)
        cluster:clock(1, { drift = drift })
      end).violation.text)
    end
  end)
end)
