-- SPDX-License-Identifier: MIT
--
-- An old name of an option or a flag gives an error, and is never ignored.

local arguments = require "raft.internal.cli.arguments"
local command_line = require "spec.support.command_line"
local core = require "raft.core"
local driver = require "raft.chaos.driver"
local raft = require "raft"

local NOBODY = "127.0.0.1:1"

local function nothing() end

-- Each function passes options to the function of that name.
local TAKERS = {
  ["raft.node"] = function(given)
    given.dir = "absent"
    raft.node(given)
  end,
  ["raft.init"] = raft.init,
  ["admin:upgrade"] = function(given) raft.admin("absent"):upgrade(given) end,
  ["raft.client"] = function(given)
    given[1] = NOBODY
    raft.client(given)
  end,
  ["raft.plain"] = function(given)
    given[1] = NOBODY
    raft.plain(given)
  end,
  ["raft.workload"] = raft.workload.register,
  ["raft.scenario"] = raft.scenario.new,
  ["scenario:run"] = function(given)
    return raft.scenario { run = nothing }:run(given)
  end,
  ["cluster:client"] = function(given)
    error(raft.scenario { run = function(cluster)
      cluster:client(given)
    end }:run().violation.text)
  end,
  ["chaos.run"] = function(given)
    require("raft.chaos").run(raft.scenario { run = nothing }, given)
  end,
  ["sim.run"] = raft.sim.run,
  ["lint.run"] = require("raft.lint").run,
}

local OPTIONS = {
  { "raft.node", "options" },
  { "raft.node", "founding" },
  { "raft.node", "format" },
  { "raft.init", "nodes" },
  { "admin:upgrade", "options" },
  { "raft.client", "deadline" },
  { "raft.plain", "deadline" },
  { "raft.workload", "deadline" },
  { "raft.scenario", "nodes" },
  { "raft.scenario", "options" },
  { "scenario:run", "nodes" },
  { "scenario:run", "world" },
  { "cluster:client", "deadline" },
  { "chaos.run", "nodes" },
  { "sim.run", "nodes" },
  { "lint.run", "search" },
}

local COMMAND_LINES = {
  ["serve m --dir d --options 1"] = "unknown option '--options'",
  ["serve m --dir d --no-founding"] = "unknown option '--no-founding'",
  ['serve m --dir d --limits {"close_us":5}'] = 'unknown option "close_us"',
  ["upgrade m --dir d --options=1"] = "unknown option '--options'",
  ["lint m --options 1"] = "unknown option '--options'",
  ["lint m --time 1s"] = "unknown option '--time'",
  ["check f --time 1s"] = "unknown option '--time'",
  ["sim f --nodes 5"] = "unknown option '--nodes'",
  ["chaos f --nodes 5"] = "unknown option '--nodes'",
  ["cert authority --dir d"] = "unknown option '--dir'",
  ["transfer --dir d --to 2"] = "write --member 2",
  ["snapshot d"] = "expected --dir",
  ["wal d"] = "--dir DIR",
  ["wal d verify"] = "expected --dir",
}

local function refuses(text, fn, given)
  assert.error_matches(function() fn(given) end, text, 1, true)
end

local function unknown(name)
  return ('unknown option "%s"'):format(name)
end

local function advice(old, new)
  return ("%s was removed in 2.0: write %s"):format(old, new)
end

describe("an old name gives an error:", function()
  for _, row in ipairs(OPTIONS) do
    it(row[2] .. " of " .. row[1], function()
      refuses(unknown(row[2]), TAKERS[row[1]], { [row[2]] = 1 })
    end)
  end

  for line, text in pairs(COMMAND_LINES) do
    it("luaraft " .. line, function()
      local words = {}
      for word in line:gmatch "%S+" do
        words[#words + 1] = word
      end
      local given, message = arguments.read("1", words)
      assert.is_nil(given)
      assert.matches(text, message, 1, true)
    end)
  end

  it("a member's limits in microseconds", function()
    for _, limit in ipairs(core.limits) do
      if limit.name:find "_us$" then
        refuses(unknown(limit.name), TAKERS["raft.node"],
          { limits = { [limit.name] = 1000 } })
      end
    end
  end)

  it("profiles", function()
    for old, new in pairs { handovers = "transfers", format_1 = "everything",
      format_switch = "rolling_update", replays = "everything",
      resumes = "everything" } do
      refuses(advice(old, new), function() return raft.sim.profiles[old] end)
      local _, _, err = command_line.run { "sim", "--profile", old }
      assert.matches('there is no "' .. old, err, 1, true)
      assert.is_table(raft.sim.profiles[new])
    end
  end)

  it("the doors of a driver", function()
    refuses(advice("doors", '"shared_ports"'), driver.load,
      { "redis", cuts = "doors" })
  end)

  it("the positional arguments of a simulated client", function()
    local simulation = raft.sim.new {}
    finally(function() simulation:close() end)
    local client = simulation:client()
    refuses("table of options", function() client:propose(1, 5000) end)
    refuses("table of options", function() client:query(1, "stale") end)
    refuses("among the options", function() client:query(1, nil, 5000) end)
  end)
end)

describe("the old fields of a schedule", function()
  local result
  setup(function()
    result = raft.sim.run { members = 4, seed = 2, clients = 1,
      duration = "1s", record = 1 }
  end)

  for old, new in pairs { nodes = "members", options = "sim_options",
                          weather = "fault_rates" } do
    it("give an error in a recording: " .. old, function()
      refuses(advice(old, new), function() return result.schedule[old] end)
      refuses(advice(old, new), function() result.schedule[old] = 1 end)
      refuses(advice(old, new), raft.sim.replay,
        { schedule = {}, [old] = {}, [new] = {} })
    end)
  end

  it("replay from a saved file", function()
    local made = result.schedule
    assert.equal(result.trace_hash, raft.sim.replay { nodes = made.members,
      options = made.sim_options, weather = made.fault_rates, seed = made.seed,
      schedule = made.schedule }.trace_hash)
  end)
end)
