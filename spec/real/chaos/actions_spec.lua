-- SPDX-License-Identifier: MIT
--
-- Tests a driver's actions and a user's own faults on real processes.

local Runs = require "spec.real.chaos_runs"

-- The action "spoil" makes the workload fail.
local PRELUDE = [[
local n, is_spoiled = raft.nemesis, false
local driver = { name = "mine", call = function() end,
  start = function()
    is_spoiled = false
    return { "sh", "-c", "while echo tick; do sleep 0.1; done" }
  end,
  ready = function() return true end,
  actions = { tidy = function(conn) conn:run { "true" } end,
    spoil = function() is_spoiled = true end,
    broken = function(conn, place) conn:fail("no room on " .. place.id) end } }
local workload = { client = function(_, cluster)
  while cluster:is_running() do
    assert(not is_spoiled, "spoiled")
    cluster:sleep "1ms"
  end
end }
]]

describe("luaraft chaos #once", function()
  local runs

  before_each(function()
    runs = Runs.new()
  end)

  after_each(function()
    runs:close()
  end)

  local function run(text, flags)
    return runs:run(runs:scenario("own", PRELUDE .. text) .. (flags or ""))
  end

  it("shows, replays and shrinks actions", function()
    local code, said = run([[
return raft.scenario { driver = driver, members = 1, duration = "1900ms",
  workload = workload,
  nemesis = n.sequence { n.action { name = "tidy", every = "1ms" },
    n.action { name = "spoil", every = "1ms" }, n.kill { every = "1min" } } }
]], " --shrink 7")
    assert.equal(1, code, said)
    assert.matches("nemeses: spoil 1, tidy 1\n", said)
    assert.matches("succeeded: spoil: 1 of 1, tidy: 1 of 1\n", said)
    assert.matches("shrunk to 1 of 2 faults", said)
    assert.matches('"name":"tidy"', runs:read "own-1-chaos/page.html")
    code, said = runs:run "own-1-chaos/replay-small.lua"
    assert.equal(1, code, said)
    assert.matches("spoiled.*nemeses: spoil 1\n", said)
  end)

  it("calls a custom fault again in a replay, and shrinks it", function()
    local code, said = run([[
local function own(act, on)
  return n.custom { name = "own", act = act, on = on, every = "1ms" }
end
return raft.scenario { driver = driver, members = 1, duration = "1900ms",
  workload = workload, nemesis = n.sequence { own(function() end),
    own(function(cluster, id)
      cluster:pause(id)
      error(("drew %d for %d"):format(cluster:random(1e9), id))
    end, "tick") } }
]], " --shrink 7")
    assert.equal(1, code, said)
    assert.matches("nemeses: own 2\n.*shrunk to 1 of 2 faults", said)
    assert.matches("took = ", runs:read "own-1-chaos/replay.lua")
    assert.not_matches("pause", runs:read "own-1-chaos/replay.lua")
    local drawn = assert(said:match "drew %d+ for 1")
    code, said = runs:run "own-1-chaos/replay-small.lua"
    assert.equal(1, code, said)
    assert.matches(drawn .. ".*nemeses: own 1\n", said)
  end)

  it("begins no fault if an election outlasts the workload", function()
    local code, said = run [[
local leads, asked = true, 0
function driver.leads()
  asked = asked + 1
  return leads
end
function workload:finish(cluster)
  leads = true
  cluster:await_leader()
end
local depose = n.custom { name = "depose", every = "1ms",
  act = function(cluster)
    leads, asked = false, 0
    assert(cluster:wait_until(function() return asked > 1 end))
  end }
return raft.scenario { driver = driver, members = 1, duration = "1s",
  workload = workload,
  nemesis = n.all { n.sequence { depose, n.all { n.kill { every = "1ms" },
    n.schedule { { name = "kill", leader = 1, { at = "0s", "kill", 1 } } },
  } } } }
]]
    assert.equal(3, code, said)
    assert.matches("nemesis.kill never struck", said)
    assert.matches("nemeses: depose 1\n", said)
  end)

  it("refuses a schedule with an unknown custom fault", function()
    local code, said = run [[
return raft.scenario { driver = driver, members = 1, workload = workload,
  nemesis = n.schedule { { at = "0s", "custom", 1, "gone" } } }
]]
    assert.equal(2, code, said)
    assert.matches('has no nemesis.custom named "gone"', said)
  end)

  it("is inconclusive if an action never succeeds", function()
    local code, said = run([[
return raft.scenario { driver = driver, members = 1, run = function(cluster)
  assert(cluster:action(1, "tidy"))
  assert(select(2, cluster:action(1, "broken")) == "no room on 1")
  cluster:kill(1)
  assert(select(2, cluster:action(1, "tidy")):find "not running")
end }
]], " --strict")
    assert.equal(3, code, said)
    assert.matches("action broken has never succeeded %(no room on 1%)", said)
  end)

  it("waits for an action before the service counts as settled", function()
    local code, said = run [[
local state
function driver.actions.slow(conn)
  state = "begun"
  conn:run { "sleep", "0.5" }
  state = "ended"
end
return raft.scenario { driver = driver, members = 1, run = function(cluster)
  cluster:spawn(function() cluster:action(1, "slow") end)
  assert(cluster:wait_until(function() return state end))
  cluster:settle()
  assert(state == "ended")
end }
]]
    assert.equal(0, code, said)
  end)

  it("names an action that the driver lacks", function()
    local _, said = run [[
return raft.scenario { driver = driver, workload = workload,
  nemesis = n.action { name = "tidi" } }
]]
    assert.matches("needs a driver with the function 'actions.tidi'", said)
  end)

  it("leaves a driver its own field 'actions'", function()
    local code, said = run [[
driver.actions = "get set"
return raft.scenario { driver = driver, members = 1, run = function() end }
]]
    assert.equal(0, code, said)
    assert.not_matches("actions", said)
  end)
end)
