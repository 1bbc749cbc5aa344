-- SPDX-License-Identifier: MIT
--
-- Tests scenario:check, and what the result of a run can do.

local raft = require "raft"
local sim_command = require "spec.support.sim_command"

local function failing_at(seed)
  return raft.scenario { name = "third/try", run = function(cluster)
    cluster:client():propose { "set", "x", 1 }
    assert(require("raft.internal.support.user_code.user_line").unwrap(cluster)
      .handle
      :result().seed ~= seed, "bad luck")
  end }
end

describe("scenario:check", function()
  local folder

  before_each(function() folder = sim_command.open() end)
  after_each(function() folder:close() end)

  local function error_of(scenario, given)
    given.dir = folder.folder .. "/new dir"
    local ok, message = pcall(function()
      scenario:check(given)
    end)
    assert.is_false(ok)
    return message
  end

  it("runs all seeds", function()
    assert.equal(3, failing_at(4):check { seeds = "1..3" })
    assert.equal(1, failing_at(4):check { seeds = 5 })
  end)

  it("names the seed, the command, the small file and the page", function()
    local scenario = failing_at(3)
    local message = error_of(scenario, { seeds = "1..9" })
    assert.matches("^[^\n]*check_spec.lua:%d+: third/try: seed 3: scenario: "
      .. "[^\n]*bad luck", message)
    assert.matches("\n  repeat it: LUARAFT_SEEDS=3 busted %S*check_spec.lua\n",
      message)
    assert.matches("\n  page: [^\n]*/new dir/try%-3.html", message)
    assert.matches("bad luck", folder:read "new dir/try-3.html")
    local small = { replay = message:match 'replay = "(.-)"' }
    assert.matches("bad luck", error_of(scenario, small))
    assert.equal(1, failing_at(0):check(small))
  end)

  it("runs without a table too, and refuses a number", function()
    assert.equal(1, failing_at(4):check())
    assert.error_matches(function() failing_at(4):check(3) end,
      "scenario:check: expected a table")
  end)

  it("does not pass a run without a verdict", function()
    local undecided = raft.workload.list_append {}
    function undecided.judge()
      return nil, "undecided", { verdict = "unknown" }
    end
    local message = error_of(raft.scenario { machine = "raft.machines.lists",
      duration = "1s", workload = undecided }, {})
    assert.matches("seed 1: inconclusive: .*history: [^\n]*scenario%-1.edn",
      message)
    assert.matches("^{:index 0, ", folder:read "new dir/scenario-1.edn")
    assert.matches("not applicable", error_of(raft.scenario { driver = "etcd",
      run = function() end }, {}))
  end)

  it("refuses wrong options at the caller's line", function()
    for text, given in pairs { ["the first is above"] = { seeds = "9..1" },
      ["got 1.5"] = { seeds = 1.5 }, ['"seeds"%?'] = { seed = 1 },
      ["option replay"] = { replay = "no such file" } } do
      assert.matches("^[^\n]*check_spec.lua:%d+: scenario:check: .*" .. text,
        error_of(failing_at(0), given))
    end
    assert.matches("check_spec.lua:%d+: raft.scenario.load: no such file",
      select(2, pcall(raft.scenario.load, "no such file")))
  end)
end)

describe("the result of a scenario", function()
  it("prints its verdict, faults and calls", function()
    local result = raft.scenario { name = "calm", duration = "2s",
      workload = raft.workload.register {}, nemesis = raft.nemesis.pause {},
    }:run { seed = 7 }
    assert.matches("^calm: seed 7: ok\n  nemeses: pause %d\n  operations: %d+"
      .. " ok, 0 failed, 0 unknown$", tostring(result))
  end)

  it("draws the same run, with its options", function()
    local result = failing_at(2):run { seed = 2, members = 5 }
    local ok, page = result:page()
    assert.is_true(ok)
    assert.matches('"nodes":5,.*"time":' .. result.violation.time, page)
    assert.matches("cannot write", select(2, result:page "no/such/dir.html"))
  end)
end)
