-- SPDX-License-Identifier: MIT
--
-- Tests the replay of a run's faults, --shrink and --faults of luaraft chaos.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local json = require "raft.internal.support.json"

describe("luaraft chaos #once", function()
  local runs

  before_each(function()
    runs = Runs.new()
  end)

  after_each(function()
    runs:close()
  end)

  it("saves the faults of a failure, and finds the one that matters", function()
    runs:until_enough({ played = true }, "down", [[
local n = raft.nemesis
return raft.scenario { members = 1, duration = "1s", concurrency = 1,
  nemesis = n.sequence { n.pause { every = "1ms", lasts = "1ms" },
                         n.kill { every = "1ms", lasts = "1min" } },
  workload = { client = function(_, cluster)
    while cluster:is_running() do
      assert(cluster:leader(), "down")
      cluster:sleep "1ms"
    end
    error "another failure"
  end } }
]])
    local code, said = runs:run "down.lua --shrink 8 --tls"
    assert.equal(1, code, said)
    assert.matches("same faults: luaraft chaos down-1-chaos/replay.lua --tls\n"
      .. "  shrunk to 1 of 2 faults", said, 1, true)
    assert.matches("runs: down-1-chaos/replay-small.lua; it fails again in 2 of"
      .. " 2 runs", said, 1, true)
    code, said = runs:run "down-1-chaos/replay-small.lua"
    assert.equal(1, code, said)
    assert.matches("down.lua:8: down.*nemeses: kill 1\n", said)
    assert.equal("", (runs:left()))
  end)

  it("saves a request for which the nemesis has waited", function()
    local code, said = runs:run(runs:scenario("moved", [[
return raft.scenario { duration = "20s",
  workload = raft.workload.register {},
  nemesis = { run = function(_, cluster) assert(not cluster:transfer()) end } }
]]))
    assert.equal(1, code, said)
    assert.matches('"transfer" }', runs:read "moved-1-chaos/replay.lua")
  end)

  it("reports a failure whose shrinking is interrupted", function()
    local pid = runs:start(runs:scenario("fails", [[
return raft.scenario { members = 1, duration = "100ms",
  nemesis = raft.nemesis.pause {}, workload = { client = error } }
]]) .. " --shrink 1000 --tap out.tap --json")
    Runs.wait("the replay", function()
      return runs:read "fails-1-chaos/replay.lua"
    end)
    Cluster.sh("kill -TERM " .. pid)
    local code, said = runs:finish()
    assert.equal(3, code, said)
    assert.matches('"kept":"fails-1-chaos"', said, 1, true)
    assert.matches("\nnot ok 1 %- [^\n]*fails.lua, seed 1\n.*\nnot ok 2 %- the",
      runs:read "out.tap")
  end)

  it("counts cut links among the faults of a run", function()
    local code, said = runs:run(runs:scenario("cut", [[
return raft.scenario { members = 1, run = function(cluster)
  cluster:cut("clients", 1)
  await_faults(cluster)
  cluster:client():try("query", { "get", "x" }, { timeout = "1s" })
end }
]]))
    assert.equal(0, code, said)
    assert.matches("  faults: one-way cuts 1\n", said, 1, true)
  end)

  it("lists the faults of a driver, and starts nothing", function()
    local path = runs:scenario("listed", [[
return raft.scenario { run = error, driver = { start = error, encode = error,
  decode = error, cuts = true, faults = { network = false } } }
]])
    local code, said = runs:run(path .. " --faults")
    assert.equal(0, code, said)
    assert.matches("\n  partition +yes +yes +halves, ", said)
    assert.matches("\n  partition +no +no +ring: needs at least 4 ", said)
    assert.matches("\n  clock +no +no +drift: needs members of luaraft\n", said)
    assert.matches("\n  network +no +no +loss, .*bandwidth: needs a driver"
      .. " without faults = { network = false }\n", said)
    assert.matches("\n  snapshot +no +no +needs members of luaraft\n", said)
    assert.matches("\n  on leader +no +no +needs a driver that finds", said)
    code, said = runs:run(path .. " --faults --json")
    assert.equal(0, code, said)
    assert.same({ nemesis = "kill", possible = true, in_mix = true },
      select(2, json.decode(said)).faults[1])
  end)
end)
