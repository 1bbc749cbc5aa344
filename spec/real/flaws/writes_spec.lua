-- SPDX-License-Identifier: MIT
--
-- Tests that a service does not pass if it stops writing or lacks an operation,
-- and that its correct twin does.

local Runs = require "spec.real.chaos_runs"
local service = require "spec.real.flaws.service"

-- Kills the member once a write has succeeded.
local KILL = [[{ run = function(_, cluster)
  assert(cluster:wait_until(function()
    for _, one in cluster:history():each() do
      if one.f == "write" and one.outcome == "ok" then return true end
    end
  end, "60s"))
  cluster:kill(1)
  cluster:restart(1)
  %s
end }]]

-- Shortens the wait for the last write, but not the wait for a member.
local IMPATIENT = [[
local last_write = require "raft.internal.chaos.evidence.last_write"
local try = last_write.try
function last_write.try(service, writer) return try(service, writer, 0) end
]]

describe("the writes of another service #once #slow", function()
  local runs

  before_each(function()
    runs = Runs.new()
  end)

  after_each(function()
    runs:close()
  end)

  local function check(expected, given)
    given.members = 1
    given.wanted = given.wanted or { played = given.nemesis ~= nil, calls = 30 }
    local code, said = runs:run(service.scenario(runs, given))
    assert.equal(expected, code, said)
    return said
  end

  it("are tested after a custom workload too", function()
    assert.matches("no write succeeds after the faults", check(1, {
      flaw = "stays_locked", nemesis = KILL:format "", driver = IMPATIENT,
      workload = [[raft.workload.custom { model = "register", operations = {
        read = function(key) return { query = { "get", key } } end,
        write = function(key, _, random)
          local value = random { 5, 7 }
          return { value = value, command = { "set", key, value } }
        end } }]] }))
  end)

  it("are tested whatever a custom workload calls them", function()
    assert.matches("no write succeeds after the faults", check(3, {
      flaw = "stays_locked", nemesis = KILL:gsub("write", "sell"):format "",
      driver = IMPATIENT, workload = [[raft.workload.custom {
        judge = function() return true end, operations = {
        count = function(key) return { query = { "get", key } } end,
        sell = function(key, n) return { command = { "set", key, n } } end,
      } }]] }))
  end)

  it("must succeed again after the faults", function()
    assert.matches("liveness: no write succeeds after the faults have ended"
      .. " (member 1: error locked)", check(1, { flaw = "stays_locked",
        nemesis = KILL:format "", driver = IMPATIENT }), 1, true)
    assert.not_matches("warning", check(0, { nemesis = KILL:format "" }))
  end)

  it("may take some attempts to succeed again", function()
    check(0, { driver = [[
      local call, failures = driver.call, 0
      function driver.call(conn, command)
        if conn.client > 6 and command[1] == "set" and failures < 2 then
          failures = failures + 1
          conn:fail "not yet"
        end
        return call(conn, command)
      end]] })
  end)

  it("need not in a scenario that does not settle", function()
    check(0, { flaw = "stays_locked",
      nemesis = KILL:format "" .. ", settle = false" })
  end)

  it("need not after a full disk", function()
    assert.matches("warning: no write succeeds", check(0, {
      flaw = "stays_locked", driver = "driver.faults = { disk = true }",
      wanted = { played = true },
      nemesis = KILL:format 'cluster:disk(1, { full = true })' }))
  end)

  it("are not made for a workload that only reads", function()
    assert.matches("inconclusive: nothing was written", check(3, {
      driver = "function driver.call(_, c) assert(c[1] == 'get') end",
      workload = "raft.workload.register { mix = { read = 1 } }" }))
  end)

  it("raise a doubt if those of the user's workload keep failing", function()
    assert.matches("inconclusive: the last 24 writes have failed", check(3, {
      flaw = "errs", wanted = {}, workload = [[{ client = function() end,
        finish = function(_, cluster)
          local client = cluster:client()
          for i = 1, 24 do client:try("propose", { "set", "x", i }) end
        end }]] }))
  end)

  it("must include a cas, if the workload has them", function()
    local given = { concurrency = 1, wanted = { calls = 120 },
      workload = [[raft.workload.cas_register { pause = "1ms",
        timeout = "1min" }]] }
    check(0, given)
    given.flaw = "lacks_cas"
    assert.matches("no cas succeeded.*unknown command", check(3, given))
  end)

  it("are lost from a mapped file that has grown, unless synced", function()
    local given = { flaw = "maps", driver = "driver.faults = { disk = true }",
      run = [[
      client_of(cluster, 1):propose { "set", "x", 1 }
      cluster:crash(1)
      cluster:restart(1)
      assert(client_of(cluster, 1):query { "get", "x" } == 1, "x is lost")]] }
    check(0, given)
    given.flaw = "maps_unsynced"
    assert.matches("x is lost", check(1, given))
  end)

  it("have a scripted kill in the summary, beside named faults", function()
    check(1, { run = [[
      local active = require("raft.internal.harness.nemesis.active").of(cluster)
      active:open(cluster, "other", {}).to = cluster:now()
      cluster:sleep "10ms"
      cluster:kill(1)
      error "enough"]] })
    assert.matches("\n    kill 1, ", runs:read "registers-1-chaos/summary.txt")
  end)
end)
