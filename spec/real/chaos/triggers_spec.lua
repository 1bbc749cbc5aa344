-- SPDX-License-Identifier: MIT
--
-- Faults that wait for a line of a process's output.

local Runs = require "spec.real.chaos_runs"

-- Only the member that the file 'talker.lua' names runs the shell script.
local SCENARIO = [[
local nemesis = raft.nemesis
local driver = { name = "worker", ready = function() return true end,
  call = function() end }
function driver.start(place)
  return { "sh", "-c", place.id == require "talker" and %q or "exec sleep 999" }
end
local idle = { client = function() end }
return raft.scenario { driver = driver, members = 3,
  accept = { "no_check" }, -- only the time of the faults matters
  %s }]]

local CHARGES = "while :; do echo charging; sleep 0.05; done"

describe("the report of an application #once", function ()
  it("shows its HTTP requests", function ()
    local runs = Runs.new()
    finally(function () runs:close() end)
    local code, said = runs:run("--keep kept " .. runs:scenario("s", [[
      return raft.scenario { members = 1, apps = { api = { "sleep", "999" } },
        run = function(cluster)
          cluster:http("api", "PUT", "/letters", "a", { timeout = "1ms" })
        end }]]))
    assert.equal(0, code, said)
    assert.truthy(runs:read "kept/page.html":find "/letters")
  end)
end)

describe("a fault at a log line #once", function ()
  local runs

  before_each(function ()
    runs = Runs.new()
    runs:write("talker", "return 2")
  end)

  after_each(function ()
    runs:close()
  end)

  local function expect(wanted, arguments)
    local code, said = runs:run(arguments)
    assert.equal(wanted, code, said)
    return said
  end

  local function run(wanted, script, fields)
    return expect(wanted, "--keep kept "
      .. runs:scenario("s", SCENARIO:format(script, fields)))
  end

  local function calls_in(dir)
    local calls = {}
    for verb, id in runs:read(dir .. "/replay.lua"):gmatch '"(%a+)", (%d)' do
      calls[#calls + 1] = verb .. id
    end
    return table.concat(calls, " ")
  end

  it("strikes the process that prints, also in a replay", function ()
    run(0, CHARGES, [[workload = idle, strikes = 3, nemesis = nemesis.sequence {
      nemesis.pause { on = "^charging$", lasts = "20ms", every = "0s" },
      nemesis.kill { on = "charg", lasts = "20ms" } }]])
    assert.equal("pause2 resume2 kill2 restart2 pause2 resume2",
      calls_in "kept")
    runs:write("talker", "return 3")
    expect(0, "kept/replay.lua --keep again")
    assert.equal("pause3 resume3 kill3 restart3 pause3 resume3",
      calls_in "again")
  end)

  it("is inconclusive if no target prints the line", function ()
    assert.matches("output is buffered", run(3, CHARGES, [[workload = idle,
      duration = "300ms",
      nemesis = nemesis.kill { on = "charging", target = 1 }]]))
  end)

  it("is inconclusive if its turn never comes", function ()
    for _, late in ipairs {
      'sequence { nemesis.kill { every = "1h" }, nemesis.kill { on = "c" } }',
      'schedule { { on = "c", { at = "1h", "kill", 2 } } }',
    } do
      assert.matches("before the turn", expect(3, runs:scenario("s",
        SCENARIO:format(CHARGES,
          'workload = idle, duration = "50ms", nemesis = nemesis.' .. late))))
    end
  end)

  it("strikes the store if it cannot hit the application", function ()
    expect(0, runs:scenario("s", ([[local nemesis = raft.nemesis
      return raft.scenario { apps = { app = { "sh", "-c", %q } },
      run = function(cluster)
        nemesis.crash { on = "charging", lasts = "1ms" }:once(cluster)
        assert(nemesis.bands(cluster)[1].targets[1] <= 3)
      end }]]):format(CHARGES)))
  end)

  it("is inconclusive with too few strikes", function ()
    assert.matches("expected 2 strikes .* got 1", run(3, CHARGES, [[strikes = 2,
      run = function(cluster)
        nemesis.pause { on = "charging", lasts = "1ms" }:once(cluster)
        assert(nemesis.strikes(cluster) == 1)
      end]]))
  end)

  it("stops waiting at the end of nemesis.during", function ()
    run(3, CHARGES, [[timeout = "20s", run = function(cluster)
      nemesis.during("0s", "500ms",
        nemesis.limit(1, nemesis.kill { on = "never" })):run(cluster)
    end]])
  end)

  it("stops waiting there also in nested nemeses", function ()
    run(3, CHARGES, [[timeout = "20s", run = function(cluster)
      nemesis.during("0s", "500ms", nemesis.sequence {
        nemesis.stagger("1ms", nemesis.kill { on = "never" }) }):run(cluster)
    end]])
  end)

  it("sees lines that the report skips, as cluster:await does", function ()
    run(0, "while :; do seq 300000; echo charging; seq 9; sleep 0.2; done",
      [[run = function(cluster)
        local line, id = cluster:await "^charging"
        assert(line:find "charging$" and id == 2)
        nemesis.pause { on = "charging", lasts = "1ms" }:once(cluster)
      end]])
    assert.matches("too much output", runs:read "kept/all.log")
  end)

  it("comes after the duration if the nemesis must finish", function ()
    run(0, CHARGES, [[workload = idle, duration = "1ms",
      nemesis = { must_finish = true, run = function(_, cluster)
        cluster:sleep "50ms"
        cluster:kill((select(2, cluster:await "charging")))
      end }]])
    expect(0, "kept/replay.lua --keep again")
    assert.equal("kill2", calls_in "again")
  end)

  it("strikes a member of luaraft, but no simulated one", function ()
    local path = runs:scenario("s", [[return raft.scenario {
      run = function(cluster)
        raft.nemesis.kill { on = "^raft%.role .*to=leader", target = "leader",
          lasts = "1ms" }:once(cluster)
        local id = cluster:events "to=leader"[1]:match "ms  (%d)"
        assert(raft.nemesis.bands(cluster)[1].targets[1] == tonumber(id))
      end }]])
    expect(0, path)
    assert.matches("needs luaraft chaos", dofile(path):run {}.not_applicable)
  end)
end)
