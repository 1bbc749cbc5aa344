-- SPDX-License-Identifier: MIT
--
-- Runs nemesis.tour on real processes. spec/lua/harness/tour/tour_spec.lua
-- tests its decisions in simulated time.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local json = require "raft.internal.support.json"
local process = require "spec.real.process"

local it_with_links = require("raft.internal.chaos.hosts").obstacle()
  and pending or it

local TEST = [[
local PYTHON, JOBS = "/usr/bin/python3", %q
return raft.scenario { members = 1, concurrency = 1,
  apps = { queue = { PYTHON, JOBS, "queue", ready = "/list/" },
           worker = { PYTHON, JOBS, "worker" } },
  workload = raft.workload.exactly_once { quiet = "200ms",
    call = function(_, id, cluster)
      return cluster:http("queue", "GET", "/put/" .. id) == 200
    end,
    effects = function(_, cluster)
      local status, state = cluster:http("queue", "GET", "/list/")
      if status then return state.effects, math.max(#state.jobs - 1, 0) end
    end },
  nemesis = raft.nemesis.tour { keeps = { "queue" }, only = { "stop" } } }]]

describe("a tour #once", function()
  local runs, program, test

  before_each(function()
    runs = Runs.new()
    program = runs.dir .. "/jobs.py"
    Cluster.sh("cp spec/real/apps/jobs.py " .. program)
    test = runs:scenario("test", TEST:format(program))
  end)

  after_each(function() runs:close() end)

  it_with_links("finds a repeated job, and reports its cell", function()
    local code, said = runs:run(test .. " --json --junit j.xml --keep kept")
    assert.equal(1, code, said)
    assert.matches("tour: 2 of 2, worker>queue stop", said)
    local cell = select(2, assert(json.decode(said:match "\n({.-})\n"))).tour[1]
    assert.matches("\n  worker +REPEATED " .. cell.operation, said)
    assert.matches("^worker got SIGTERM just after an effect; oper", cell.text)
    assert.matches('worker stop"[^>]*>%s*<failure type="repeated"',
      runs:read "j.xml")
    assert.matches('tour {%s*only = { "worker stop"',
      runs:read "kept/replay.lua")
    assert.is_nil(runs:read "kept/all.log":match "raft%.append") -- no debug log
    assert.same({}, process.find(program))
  end)

  it_with_links("replays a cell that 1.6.0 has saved #full", function()
    Cluster.sh("cp spec/fixture/runs_1.6.0/tour* " .. runs.dir)
    local code, said = runs:run(runs:write("run", runs:read "tour-replay.txt"))
    assert.equal(1, code, said)
    assert.matches("\n  worker +REPEATED", said)
  end)

  it_with_links("leaves no process after Ctrl-C #full", function()
    local pid = runs:start(test)
    Runs.wait("a cell", function() return runs:read "run.out":find "1 of" end)
    Cluster.sh("kill -INT " .. pid)
    assert.matches("interrupted", (select(2, runs:finish())))
    assert.same({}, process.find(program))
    assert.same({ "", 0 }, { runs:left() })
  end)
end)
