-- SPDX-License-Identifier: MIT
--
-- The file of luaraft sim --record ends as the recorded run did.

local ordered = require "raft.ordered"
local sim_command = require "spec.support.sim_command"

local function scenario(fields)
  return 'local raft = require "raft"\nreturn raft.scenario {' .. fields .. "}"
end

local function service(body)
  return 'local S = require("raft.service").new()\n' .. body .. "\nreturn S"
end

local STALE = scenario [[duration = "3s", concurrency = 3,
  workload = raft.workload.register { read = "stale", keys = 1 },
  nemesis = raft.nemesis.partition { kind = "isolate", target = "leader",
    every = "500ms", lasts = "2s" }]]

-- Each has the name of its failure, the file, and more of the command line.
local CASES = {
  ["a history"] = { "workload", STALE },
  ["a judge"] = { "workload", scenario [[duration = "100ms", workload = (
    function(made)
      made.independent = false
      function made.judge() return nil, "too few" end
      return made
    end)(raft.workload.register {})]] },
  ["an assertion"] = { "scenario", scenario [[sim_options = { loss = 100 },
    run = function(cluster)
      cluster:client():propose { "set", "x", 1 }
      error(cluster:now() .. " " .. #cluster:others(1))
    end]], "--members 5" },
  ["an expectation"] = { "expectation", scenario [[duration = "200ms",
    workload = raft.workload.register {}, expect = { rate = 1000000 }]] },
  ["no verdict"] = { "inconclusive", scenario [[duration = "100ms",
    workload = { model = "register", client = function() end }]] },
  ["a program's invariant"] = { "never", scenario [[program = function() end,
    invariants = { never = function() error "no" end }]] },
  ["a machine's warning"] = { "warning",
    service "function S.command:go() return self.a.b end",
    "--strict --members 1" },
  ["a machine's generator"] = { "scenario", service [[
    function S.command:go() end
    function S.commands() error "no idea" end]], "--members 1" },
  ["simulator options"] = { "liveness",
    'return { duration_us = 1000, settle_us = 1 }' },
}

local function failure_in(out)
  local text = out:match "seed 1: ([^\n]*) %(at " or ""
  return (text:gsub("%S+%.lua:%d+: ", ""))
end

describe("luaraft sim --record #slow", function()
  local command

  before_each(function() command = sim_command.open() end)
  after_each(function() command:close() end)

  local function record(text, flags)
    command:write("first.lua", text)
    return command:sim("first.lua --seed 1 --no-shrink --record again.lua "
      .. (flags or ""))
  end

  for name, case in ordered.pairs(CASES) do
    it("repeats the failure of " .. name, function()
      local code, out, err = record(case[2], case[3])
      assert.matches("seed 1: " .. case[1], out .. err)
      local again, replayed = command:sim "again.lua --no-shrink"
      assert.same({ code, failure_in(out) }, { again, failure_in(replayed) })
    end)
  end

  it("replaces the file that has only a machine's seed", function()
    record(CASES["a machine's generator"][2], "--members 1")
    assert.matches("raft.drive.*seed = 1", command:read "again.lua")
    assert.equal(0, (record(scenario "run = function() end")))
  end)

  it("gives no verdict for a failure that takes two runs", function()
    local _, out = record(scenario [[
      run = function(cluster)
        local shared = require "raft.ordered" -- unlike the file, it stays
        shared.runs = (shared.runs or 0) + 1
        cluster:sleep(shared.runs .. "s")
      end]], "--twice")
    assert.matches("again.lua; it cannot repeat the failure", out)
    local code, replayed = command:sim "again.lua"
    assert.equal(3, code)
    assert.matches("did not pass %(determinism%)", replayed)
  end)

  it("says what a file of faults and requests does not check", function()
    command:write("old.lua", scenario [[schedule = {},
      sim_options = { duration_us = 1000 }]])
    local code, out = command:sim "old.lua"
    assert.equal(0, code)
    assert.matches("not checked in a replay: .* history of its clients", out)
  end)
end)
