-- SPDX-License-Identifier: MIT
--
-- The examples of docs/reference/programs.md, run by the command as their
-- reader would.

local helper = require "spec.support.helper"
local scenario_file = require "raft.internal.harness.scenario.file"
local sim_command = require "spec.support.sim_command"
local whole_file = require "spec.support.whole_file"

local read = whole_file.read

-- The violation of each example, and the hash of seed 1 on every Lua.
local EXAMPLES = {
  gossip = { "liveness", "ff7bbbcf1c7dd061" },
  paxos = { "agreement", "577d8faf7fb25f1f" },
  two_phase = { "atomic", "ef5b43a41851595c" },
}

for name, expected in pairs(EXAMPLES) do
  describe("docs/examples/" .. name .. ".lua", function()
    local path, command = "docs/examples/" .. name .. ".lua", nil

    before_each(function() command = sim_command.open() end)
    after_each(function() command:close() end)

    it("has one hash for a run and its replay, on every Lua", function()
      local scenario = assert(scenario_file.load(path))
      local first = scenario:run { seed = 1, record = true }
      assert.equal(expected[2], first.trace_hash)
      assert.equal(expected[2],
        scenario:of_schedule(first.schedule):run().trace_hash)
    end)

    local tags = path:find "paxos" and "#once #full" or "#once"
    it("has a bug that is found and shrunk " .. tags, function()
      assert.is_true(#sim_command.lines(read(path):gsub("\n", " \n")) <= 80)
      command:write("it.lua", read(path))
      local code, out = command:sim "it.lua --seeds 1..100"
      assert.equal(1, code, out)
      local rows, small = out:match "shrunk to (%d+) of .- runs: ([^%s;]+)"
      assert.is_true(tonumber(rows) <= 25, out)
      code, out = command:sim(small .. " --no-shrink --trace text --view")
      assert.equal(1, code, out)
      assert.matches("VIOLATION " .. expected[1], out)
      assert.matches("to %d: %l+ %l+=", out)
    end)

    it("passes without the bug #once", function()
      command:write("it.lua", (read(path):gsub("HAS_BUG = true",
        "HAS_BUG = false")))
      local code, out = command:sim("it.lua --seeds 1.."
        .. (helper.full and 30 or 8))
      assert.equal(0, code, out)
    end)
  end)
end

describe("a program in a file #once", function()
  it("has fresh globals at each start, and no clock but its own", function()
    local command = sim_command.open()
    command:write("test.lua", [[return require "raft".scenario {
      members = 1, program = "mine.lua", run = function(cluster)
        cluster:sleep "10ms"
        cluster:crash(1)
      end }]])
    command:write("mine.lua", [[local node = ...
      assert(not survivor)
      survivor = node.stored.x and math.random() or true
      node:store("x", true)
      node:sync()]])
    local code, out = command:sim "test.lua --no-shrink"
    command:write("mine.lua", "local node = ...\nnode:on(")
    local broken, _, err = command:sim "test.lua"
    command:close()
    assert.same({ 1, 2 }, { code, broken })
    assert.matches("program: mine.lua:3: math.random .* use node:random", out)
    assert.matches("mine.lua:2: ", err)
  end)
end)
