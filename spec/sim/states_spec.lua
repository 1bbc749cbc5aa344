-- SPDX-License-Identifier: MIT
--
-- Tests that the simulator and lint compare machine states, and report where
-- the states differ.

local command_line = require "spec.support.command_line"
local lint = require "raft.lint"
local raft = require "raft"
local scenario_file = require "raft.internal.harness.scenario.file"
local workshop = require "spec.support.workshop"

local FOLDER = "spec/fixture/states/"

local function violation_of(name)
  return assert(scenario_file.load(FOLDER .. name)):run().violation
end

-- Writes the file of a machine whose snapshots contain its field 'held'. 'body'
-- and 'more' are Lua source: the body of apply, and further functions.
local function machine(body, more)
  local path = workshop.write((workshop.around(body):gsub("return M$",
    "function M:restore(held) self.held = held end " .. (more or "")
    .. " return M")))
  finally(function()
    os.remove(path)
  end)
  return path
end

local function propose(cluster, count)
  local client = cluster:client()
  for number = 1, count do
    client:try("propose", number)
  end
  return client
end

local function restart_from_snapshot(cluster)
  local other = cluster:others(cluster:leader())[1]
  cluster:settle()
  cluster:snapshot(other)
  cluster:sleep "1s"
  cluster:crash(other)
  cluster:restart(other)
  cluster:settle()
end

describe("states in the simulator", function()
  it("differ although all answers are equal", function()
    local violation = violation_of "chancy_story.lua"
    assert.equal("states_equal", violation.name)
    assert.matches('^chancy.lua:7: after entry %d+, %["a"%], the state of'
      .. " member %d differs from that of member %d: state%[1%] is .+, not",
      violation.text)
  end)

  it("differ by what a snapshot forgets", function()
    local violation = violation_of "snap.lua"
    assert.equal("restored_state", violation.name)
    assert.matches('^jobs.lua:%d+: .* the query %["dead"%] has another answer;'
      .. " dead%[1%] is nil, not 1$", violation.text)
  end)

  it("are compared at the end, with queries that came late", function()
    local result = raft.scenario { machine = FOLDER .. "forgets2.lua",
      members = 3, run = function(cluster)
        local client = cluster:client()
        client:propose { "put", 7 }
        restart_from_snapshot(cluster)
        client:query "all"
      end }:run()
    assert.matches("^forgets2.lua:16: .*dead%[1%] is", result.violation.text)
  end)

  it("name the first command also late in a long run", function()
    local result = raft.scenario { members = 3, sandbox = false,
      machine = machine [[self.held.dead = self.held.dead or {}
        self.held.dead[command] = { why = command == 150 and os.time() }]],
      run = function(cluster)
        propose(cluster, 200)
      end }:run()
    assert.matches("after entry %d+, 150, .*: dead%[150%].why is",
      result.violation.text)
  end)

  it("may have caches that no snapshot contains #slow", function()
    local path = machine("self.held[1], self.last = command, command",
      [[function M:query() self.asked = true return self.held end]])
    assert.is_nil(raft.scenario { members = 3, machine = path,
      run = function(cluster)
        propose(cluster, 3):query "held"
        restart_from_snapshot(cluster)
      end }:run().violation)
    assert.is_nil(lint.run { machine = path, commands = 20 }.finding)
  end)
end)

describe("states in lint", function()
  it("differ in the answers of a restored machine #slow", function()
    local finding = lint.run { machine = FOLDER .. "forgets2.lua",
      commands = 20 }.finding
    assert.matches("^a restored machine answers the query .* differently;"
      .. " dead%[1%] is nil, not %d; see snapshot%(%) at forgets2.lua:16$",
      finding.text)
    assert.equal(1, finding.index)
  end)

  it("differ between members #all", function()
    local finding = lint.run { machine = FOLDER .. "chancy.lua",
      sandbox = false }.finding
    assert.matches("state%[1%] is .+, not .+; see apply%(%) at chancy.lua:7$",
      finding.text)
  end)
end)

describe("failing commands", function()
  local FAILING = "assert(entry.index % 20 == 0, 'no')"

  it("are not fine for lint if nearly all fail", function()
    local code, out = command_line.run { "lint", machine(FAILING),
      "--commands", "40" }
    assert.equal(1, code)
    assert.matches("failed after 40 commands.*; 38 of 40 commands failed, 38"
      .. " with", out)
  end)

  it("are not called fine by lint if most fail", function()
    local code, out = command_line.run { "lint",
      machine "assert(entry.index % 5 == 0, 'no')", "--commands", "20" }
    assert.equal(0, code)
    assert.matches("little was tested, .*; 16 of 20 commands failed, 16", out)
  end)

  it("are counted in the summary of luaraft sim", function()
    local totals = require "raft.internal.cli.test.sim.totals"
    local total = totals.new()
    totals.add(total, raft.scenario { members = 3, machine = machine(FAILING),
      run = function(cluster)
        propose(cluster, 20)
      end }:run(), 0)
    assert.matches("commands: 20 applied, 0 refused, 19 with a Lua error",
      totals.summary(total, { label = "story" }, 1))
  end)
end)
