-- SPDX-License-Identifier: MIT
--
-- What defaults = "1.6" changes, and that a test without it keeps its verdict.

local defaults = require "raft.support.defaults"
local doubts = require "raft.check.doubts"
local drive = require "raft.drive"
local faults_file = require "raft.chaos.schedule.file"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"

local LINE = 'defaults = "1.6",'

-- It writes, and reads only if the condition holds.
local function writer(condition)
  return ([[duration = "500ms", concurrency = 1, workload = {
    model = "register", client = function(_, cluster)
      local client, history = cluster:client(), cluster:history()
      local write = history:invoke(1, "write", "x", 1)
      client:propose { "set", "x", 1 }
      history:ok(write, 1)
      if %s then
        local read = history:invoke(1, "read", "x")
        history:ok(read, (client:query { "get", "x" }))
      end
    end }]]):format(condition)
end

local COUNTS = "run = function() count = count + 1; assert(count == 1) end"

describe("the defaults of a release", function()
  it("never change", function()
    local names = { ["1.6"] = {}, ["1.7"] = {}, ["1.8"] = {}, ["1.9"] = {} }
    for _, row in ipairs(defaults.ROWS) do
      table.insert(names[row.since], row.rule or row.doubt)
    end
    assert.same({ "settings", "fresh_file", "strict_search", "refuses_unused",
      "turns", "prompt_end", "real_endings", "no_write", "no_read",
      "unanswered", "unheard_member", "missed_fault", "no_last_write",
      "refused_read", "idle_fault", "untested_cell", "failed_act",
      "judge_result", "blind_judge", "blind_model", "no_value", "no_check" },
      names["1.6"])
    assert.same({ "settings", "retypes", "has_all_parts" }, names["1.7"])
    assert.same({ "settings" }, names["1.8"])
    assert.same({ "settings", "short_log", "awaits_snapshot", "installs",
      "awaits_requests", "settles_again", "wide_faults", "tries_edges",
      "refused_step", "idle_step", "idle_undo" }, names["1.9"])
    assert.equal(5, defaults.get("1.6", "settings"))
    assert.equal(6, defaults.get("1.7", "settings"))
    assert.equal(7, defaults.get("1.8", "settings"))
    assert.equal(8, defaults.get("1.9", "settings"))
  end)
end)

describe("the option defaults", function()
  local command

  before_each(function() command = sim_command.open() end)
  after_each(function() command:close() end)

  local function write(fields)
    return command:write("a.lua", 'local raft, count = require "raft", 0\n'
      .. "return raft.scenario { members = 1, " .. fields .. " }")
  end

  local function load(fields)
    return raft.scenario.load(write(fields))
  end

  local function expect(code, pattern, words)
    local got, out, err = command:shell("luaraft " .. words)
    assert.equal(code, got, out .. err)
    assert.matches(pattern, out .. err)
  end

  it("refuses an unknown version or doubt", function()
    for _, field in ipairs { 'defaults = "1.5"', "defaults = 1.6",
      'accept = { "no_raed" }', "accept = { no_read = true }" } do
      assert.error_matches(function() load(field .. "," .. COUNTS) end,
        "a.lua:2: .*option " .. field:match "%a+")
    end
    expect(2, "%-%-defaults.*1%.6", "sim a.lua --defaults 2")
  end)

  it("selects settings, unless the test does", function()
    local function settings(scenario)
      return scenario:run { record = true }.schedule.options.settings
    end
    assert.equal(5, settings(load(LINE .. COUNTS)))
    assert.equal(3,
      settings(load(LINE .. "sim_options = { settings = 3 }," .. COUNTS)))
    local given = { machine = "docs/examples/shop.lua", steps = {} }
    assert.equal(2, settings(drive.scenario(given)))
    given.defaults = "1.6"
    assert.equal(5, settings(drive.scenario(given)))
  end)

  it("makes a doubt inconclusive, unless it is accepted", function()
    assert.is_true(load(writer "false"):run { strict = true }.ok)
    local scenario = load(LINE .. writer "false")
    assert.matches('accept = { "no_read" }', scenario:run().unknown)
    assert.error_matches(function() scenario:check {} end, "no_read")
    assert.is_true(
      load(LINE .. 'accept = { "no_read" },' .. writer "false"):run().ok)
    assert.is_false(
      load(LINE .. 'accept = { "no_write" },' .. writer "false"):run().ok)
  end)

  it("can accept a doubt that is inconclusive without it", function()
    local fields = [[duration = "300ms", workload = raft.workload.custom {
      model = "register", operations = {
        read = function() return { query = { "get", "x" } } end } }]]
    assert.matches("nothing was written", load(fields):run().unknown)
    assert.is_true(load('accept = { "no_write" },' .. fields):run().ok)
  end)

  it("lets one seed dispel the doubt of another", function()
    local scenario, seen = load(LINE .. writer "cluster:random(2) == 1"), {}
    for seed = 1, 6 do
      seen[scenario:run { seed = seed }.ok] = true
    end
    assert.is_true(seen[true] and seen[false])
    assert.equal(6, scenario:check { seeds = "1..6" })
  end)

  it("keeps the doubts that all seeds have, and the certain ones", function()
    local both, sure = { name = "a" }, { name = "b", is_certain = true }
    local first = doubts.merge(nil, { doubts = { { name = "a", key = "x" },
      { name = "a", is_remark = true } } })
    local sum = doubts.merge(first, { doubts = { both, sure, { name = "c" } } })
    assert.same({ both, sure }, doubts.list(sum))
    assert.same({ sure }, doubts.list(doubts.merge(sum, {})))
    local none = { doubts = { { name = "no_write", proved = 0 } } }
    local some = { doubts = { { name = "no_read", proved = 1 } } }
    assert.same(some, doubts.merge(none, some))
    assert.same(some, doubts.merge(some, none))
  end)

  it("is a flag of sim and chaos #once", function()
    write(writer "false")
    expect(0, "remark: a.lua", "sim a.lua --strict")
    expect(3, "no_read.*\nluaraft sim a.lua %-%-seeds 1..2 %-%-defaults 1.6",
      "sim a.lua --seeds 1..2 --jobs 2 --defaults 1.6")
    expect(3, "no_read", "chaos a.lua --defaults 1.6")
  end)

  it("gives each seed new variables, from the same source", function()
    local scenario = load(LINE .. COUNTS)
    write "?"
    assert.equal(3, scenario:check { seeds = "1..3" })
  end)

  it("is recommended if a seed passes alone #once", function()
    assert.error_matches(function()
      load(COUNTS):check { seeds = "1..2", dir = command.folder }
    end, "passes alone")
    expect(1, "passes alone", "sim a.lua --seeds 1..2 --no-shrink")
    local once = [[name = (function(shared)
      assert(not shared.seen)
      shared.seen = true
    end)(require "raft.ordered"),]]
    write(once .. COUNTS)
    expect(1, "failures: scenario 1", "sim a.lua --seeds 1..2 --no-shrink")
    expect(0, "failures: none", "sim a.lua --defaults 1.6")
  end)

  it("refuses an option without effect #once", function()
    local load_of = 'duration = "100ms", workload = raft.workload.register {},'
    write(load_of .. [[nemesis = raft.nemesis.mix {
      raft.nemesis.network { target = "leader" } }]])
    expect(0, "remark: a.lua:3: .*target has no effect", "sim a.lua --strict")
    expect(2, "a.lua:3: .*target has no effect", "sim a.lua --defaults 1.6")
    assert.matches("left has no effect", load(LINE .. load_of
      .. 'nemesis = raft.nemesis.disk { left = "1KiB" }'):run().violation.text)
    assert.is_nil(raft.nemesis.crash_all { on = "x", target = 1 }.unused)
  end)

  it("stays with a failure that is shrunk to its calls #once", function()
    write [[duration = "100ms", workload = raft.workload.custom {
      model = "register", independent = true, operations = {
        read = function() return { query = { "get", "x" } } end,
        write = function()
          return { command = { "set", "y", 1 }, value = 1 }
        end } }]]
    expect(1, "rows in %d+ runs: a%-1%-small.lua\n", "sim a.lua --defaults 1.6")
    local small = raft.scenario.load(command.folder .. "/a-1-small.lua")
    assert.equal("1.6", small.options.defaults)
  end)

  it("stays with a saved failure #once", function()
    local run = [[run = function(cluster)
      raft.nemesis.crash_all { target = 1 }:run(cluster, nil, 0)
      error "old"
    end]]
    write(run)
    expect(1, "a%-1%-small", "sim a.lua --defaults 1.6 --record whole.lua")
    expect(1, "scenario: %S+ nemesis", "sim a-1-small.lua --no-shrink")
    expect(1, "scenario: %S+ nemesis", "sim whole.lua --no-shrink")
    expect(1, "a%-2%-small", "sim a.lua --seed 2")
    write(LINE .. run)
    expect(1, ": old", "sim a-2-small.lua --no-shrink --defaults 1.6")
    assert.matches(LINE, faults_file.text(
      { faults = {}, duration_us = 1, defaults = "1.6" }, "a.lua", ""))
  end)
end)
