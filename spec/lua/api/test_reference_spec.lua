-- SPDX-License-Identifier: MIT
--
-- The pages of the Lua functions for tests and for learning must list every
-- public function and option of the running product, and no others.

local cluster = require "raft.internal.harness.scenario.cluster"
local faults = require "raft.internal.harness.scenario.cluster.faults"
local kinds = require "raft.internal.harness.nemesis.kinds"
local ordered = require "raft.ordered"
local raft = require "raft"
local reference = require "spec.support.lua_reference"
local scenario_client = require "raft.internal.harness.scenario.client"

local local_of = reference.local_of

-- By the prefix of their headings: the functions, and the names of those that
-- only luaraft itself uses.
local FUNCTIONS = {
  ["raft.scenario."] = { raft.scenario, "is new resolve" },
  ["scenario:"] = { raft.scenario.Scenario,
    "is_plain of_schedule open resolved validate" },
  ["cluster:"] = { local_of(local_of(cluster.new, "meta").__index, "Cluster") },
  ["cluster_client:"] = { scenario_client.Client },
  ["cluster_call:"] = { scenario_client.Call },
  ["raft.workload."] = { raft.workload, "parts" },
  ["raft.nemesis."] = { raft.nemesis },
  ["simulation:"] = { require "raft.internal.harness.sim.simulation", "of" },
  ["sim_client:"] = { require "raft.internal.harness.sim.client", "new" },
  ["raft.history."] = { raft.history,
    "begin client_of conclude next_process" },
  ["history:"] = { raft.history.History },
  ["raft.check."] = { require "raft.check", "is_model known model try" },
  ["raft.check_report."] = { raft.check_report },
  ["raft.schedule."] = { raft.schedule, "of read show time_text" },
  ["raft.shrink."] = { raft.shrink },
  ["raft.trace."] = { raft.trace, "logs messages numbers span" },
  ["raft.report."] = { raft.report },
  ["raft.textbook."] = { raft.textbook },
  ["raft.chaos."] = { (require "raft.chaos") },
  ["raft.drive."] = { (require "raft.drive") },
  ["raft.saved."] = { (require "raft.saved") },
  ["raft.lab."] = { (require "raft.lab") },
  ["raft.lint."] = { (require "raft.lint") },
  ["raft.coverage."] = { require "raft.coverage", "caveats discount lines" },
}

-- By heading: a function, and the name of its schema.
local OPTIONS = {
  ["raft.scenario"] = { require("raft.internal.harness.scenario.options").read,
    "SCHEMA" },
  ["scenario:run"] = { raft.scenario.Scenario.run, "RUN" },
  ["scenario:check"] =
    { require("raft.internal.harness.scenario.result.check").run, "CHECK" },
  Expectations = { require("raft.internal.harness.scenario.result.expect").read,
    "SCHEMA" },
  ["cluster:upgrade"] =
    { require("raft.internal.harness.scenario.cluster.upgrade").run, "SCHEMA" },
  ["cluster:rot"] =
    { require("raft.internal.harness.scenario.cluster.devices").rot, "ROT" },
  ["Options of built-in workloads"] = { raft.workload.register, "SCHEMA" },
  ["Options of workloads for services"] = {
    require("raft.internal.harness.workload.services").new, "SCHEMA" },
  ["raft.history.new"] = { raft.history.new, "SCHEMA" },
  ["history:check"] = { require("raft.check").run, "SCHEMA" },
  ["raft.lint.run"] = { require("raft.lint").run, "SCHEMA" },
  ["raft.drive.scenario"] = { require("raft.drive").scenario, "SCHEMA" },
  ["raft.chaos.run"] = { require("raft.chaos").run, "RUN" },
  ["raft.chaos.driver.command"] = { require "raft.chaos.driver.command",
    "SCHEMA" },
}

describe("the Lua reference for tests #once", function ()
  for prefix, row in ordered.pairs(FUNCTIONS) do
    it("has the functions " .. prefix, function ()
      reference.check_functions(prefix, row[1], row[2])
    end)
  end

  for heading, row in ordered.pairs(OPTIONS) do
    it("has the options and defaults of " .. heading, function ()
      reference.check_options(heading, local_of(row[1], row[2]))
    end)
  end

  it("has the options and defaults of each fault", function ()
    for name, kind in pairs(kinds) do
      if type(kind) == "table" then
        reference.check_options("raft.nemesis." .. name, kind.schema,
          "Options of every fault")
      end
    end
  end)

  it("has the options of cluster:network", function ()
    local schema = {}
    for _, name in ipairs(local_of(faults.network, "NETWORK")) do
      schema[name] = {}
    end
    reference.check_options("cluster:network", schema)
  end)

  it("has the functions and tables of raft.sim and raft.program", function ()
    local names = reference.names "raft.sim."
    for name in ("check members_of of open read_options"):gmatch "%S+" do
      names[name] = true
    end
    assert.same(ordered.keys(raft.sim), ordered.keys(names))
    assert.same(ordered.keys(raft.program),
      ordered.keys(reference.names "raft.program."))
  end)
end)
