-- SPDX-License-Identifier: MIT
--
-- Tests how the findings of the stages make a verdict.

local raft = require "raft"
local whole_file = require "spec.support.whole_file"

-- Runs an empty script, whose stages of real processes return given findings.
local function run(findings, accept)
  local checks = {}
  for name, found in pairs(findings) do
    checks[name] = function() return found end
  end
  return raft.scenario { members = 1, accept = accept, run = function() end }
    :run { new_runtime = function(given)
      local handle, initial = given.simulate()
      return handle, initial, checks
    end }
end

local function finding(name, is_final)
  return { name = name, text = "about " .. name, is_final = is_final }
end

describe("a verdict", function()
  it("is the first failure, whatever was inconclusive before", function()
    local result = run { log = finding "unchecked_log",
      service = { finding("missed_fault", true), finding "liveness" },
      output = finding "exit" }
    assert.same({ false, "liveness", result.now },
      { result.ok, result.violation.name, result.violation.time })
    assert.is_nil(result.unknown)
  end)

  it("stays a failure, whatever a later stage finds", function()
    local result = run { log = finding "invariant",
      service = { finding "liveness", finding("missed_fault", true) } }
    assert.equal("invariant", result.violation.name)
    assert.is_nil(result.unknown)
  end)

  it("is otherwise the first inconclusive finding", function()
    assert.equal("about unchecked_log", run { log = finding "unchecked_log",
      service = finding("missed_fault", true) }.unknown)
  end)

  it("looks at a doubt that seeds may dispel only after all else", function()
    local doubt = finding "missed_fault"
    assert.matches("about missed_fault.*accept", run { apps = doubt }.unknown)
    assert.equal("about no_operation",
      run { apps = doubt, calls = finding "no_operation" }.unknown)
  end)

  it("ignores the doubts that the scenario accepts", function()
    assert.is_true(run({ apps = finding "missed_fault",
      service = finding("missed_fault", true) }, { "missed_fault" }).ok)
  end)

  it("takes only the findings that a stage has declared", function()
    assert.error_matches(function() run { apps = finding "other" } end,
      "the stage application has no code other")
  end)

  it("is assigned in one file #once", function()
    local paths = assert(io.popen("cd lua/raft; find scenario.lua chaos*"
      .. " nemesis.lua program.lua internal/harness/scenario internal/chaos"
      .. " internal/harness/tour internal/harness/nemesis internal/fuzz/drive"
      .. " internal/harness/program internal/cli/test/sim"
      .. " internal/cli/test/chaos -name '*.lua'"))
    local found = {}
    for path in paths:lines() do
      local text = whole_file.read("lua/raft/" .. path)
      for _, field in ipairs { "ok", "unknown", "violation" } do
        if text:find("\n *[%w_., ]*result%." .. field .. "%f[, ][%w_., ]*= ")
        then
          found[path] = true
        end
      end
    end
    paths:close()
    assert.same({ ["internal/harness/scenario/verdict.lua"] = true }, found)
  end)
end)
