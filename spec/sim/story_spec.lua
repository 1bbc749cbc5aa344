-- SPDX-License-Identifier: MIT
--
-- How luaraft sim and luaraft lint tell the failure of a service.

local json = require "raft.internal.support.json"
local sim_command = require "spec.support.sim_command"
local workshop = require "spec.support.workshop"

local COUNTER = [[
local service = require "raft.service"
local S = service.new()
function S:init() self.n = 0 end
function S.command:add(n) self.n = self.n + n; return self.n end
function S.commands() return { "add", 1 } end
service.invariant(S, "small", function(self) return self.n < %d end)
return S]]

local SCENARIO = [[
return require("raft").scenario { machine = "m.lua", run = function(cluster)
  local client = cluster:client { caller = "ann" }
  client:propose { "add", 1 }
  cluster:crash(2)
  client:propose { "add", 2 }
  %s
end }]]

describe("the story of a failure #slow", function()
  local command

  before_each(function() command = sim_command.open() end)
  after_each(function() command:close() end)

  local function calls_of(story)
    local calls = {}
    for i, row in ipairs(story.rows) do
      calls[i] = row.call
    end
    return calls
  end

  it("is that of the shrunk run, above the folded picture", function()
    command:write("m.lua", COUNTER:format(2))
    local code, out, err = command:sim "m.lua --json --view p.html"
    local story = select(2, json.decode(out)).story
    assert.equal(1, code, err)
    assert.same({ "add 1", "add 1" }, calls_of(story))
    assert.same({ "n: 1 -> 2" }, story.rows[2].changes)
    assert.matches('\n    add 1 %-%-> 2   n: 1 %-> 2\n    m.lua:6: "small" is'
      .. " broken: it returned false\n", err)
    assert.matches('shrunk run.*n: 1 %-&gt; 2.*<details id="raft"[^>]*"%s*>'
      .. '.*id="cluster%-view"', command:read "p.html")
  end)

  it("has the faults of a scenario between its calls", function()
    command:write("m.lua", COUNTER:format(3))
    command:write("s.lua", SCENARIO:format "")
    local _, out = command:sim "s.lua --json"
    local story = select(2, json.decode(out)).story
    assert.same({ "add 1", "crash 2", "add 2" }, calls_of(story))
    assert.same({ "ann", true }, { story.rows[3].caller, story.is_shrunk })
  end)

  it("ends with the entry that a lagging member applies otherwise", function()
    command:write("m.lua", workshop.NO_ROLLBACK .. "local calls = 0\n"
      .. COUNTER:format(99):gsub("return self.n end",
        "calls = calls + 1; return calls end"))
    command:write("s.lua", SCENARIO:format [[
      cluster:restart(2); cluster:sleep "1s"
      cluster:snapshot(2); cluster:sleep "1s"; cluster:crash(2)
      for n = 3, 5 do client:propose { "add", n } end
      cluster:restart(2)]])
    local _, out = command:sim "s.lua --json --no-shrink"
    local rows = select(2, json.decode(out)).story.rows
    assert.equal("add 3", rows[#rows].call)
  end)

  it("leaves the picture open if the service may be correct", function()
    command:write("m.lua", COUNTER:format(9))
    command:write("s.lua", SCENARIO:format 'error "wrong"')
    command:sim "s.lua --no-shrink --view p.html"
    assert.matches('<details id="raft"[^>]* open>', command:read "p.html")
  end)

  it("is not told if Raft is at fault", function()
    local collect =
      require("raft.internal.harness.scenario.result.story").collect
    assert.is_nil(collect({ violation = { name = "election_safety" } },
      { machine = {}, flat = {} }))
    assert.is_nil(collect({ violation = { name = "states_equal" } },
      { machine = {}, flat = { bug = "skip_checksum" } }))
  end)

  it("is in lint's JSON", function()
    command:write("m.lua", COUNTER:format(2))
    local _, out = command:shell "luaraft lint m.lua --json"
    local _, report = json.decode(out)
    assert.same({ "add 1", "add 1" }, calls_of(report.finding.story))
  end)
end)
