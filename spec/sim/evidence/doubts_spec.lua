-- SPDX-License-Identifier: MIT
--
-- Every test has the same rules, and the option accept is their only switch.

local doubts = require "raft.internal.checker.doubts"
local drive = require "raft.drive"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"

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

describe("a test", function()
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

  it("refuses an unknown doubt", function()
    for _, field in ipairs { 'accept = { "no_raed" }',
                             "accept = { no_read = true }" } do
      assert.error_matches(function() load(field .. "," .. COUNTS) end,
        "a.lua:2: .*option accept")
    end
  end)

  it("takes only the defaults that the manual of 1.10 teaches", function()
    assert.equal(load(COUNTS):run().trace_hash,
      load('defaults = "1.9",' .. COUNTS):run().trace_hash)
    for _, field in ipairs { 'defaults = "1.8",', "defaults = 1.9," } do
      assert.error_matches(function() load(field .. COUNTS) end,
        "a.lua:2: .*option defaults.*leave the option out")
    end
    assert.error_matches(function()
      drive.scenario { machine = "raft.kv", defaults = "1.8" }
    end, "option defaults.*leave the option out")
    write(COUNTS)
    expect(0, "failures: none", "sim a.lua --defaults 1.9")
    expect(2, "%-%-defaults.*leave the flag out", "chaos a.lua --defaults 1.8")
  end)

  it("refuses the option settings", function()
    local scenario = load(COUNTS)
    for _, call in ipairs {
      function() return scenario:run { settings = 9 } end,
      function() scenario:check { settings = 9 } end,
      function() drive.scenario { machine = "raft.kv", settings = 9 } end,
      function() load("sim_options = { settings = 9 }," .. COUNTS) end,
    } do
      assert.error_matches(call, 'unknown option "settings"')
    end
    expect(2, "unknown option.*%-%-settings", "sim a.lua --settings 9")
  end)

  it("is inconclusive with a doubt, unless it accepts that", function()
    local scenario = load(writer "false")
    assert.matches('accept = { "no_read" }', scenario:run().unknown)
    assert.error_matches(function() scenario:check {} end, "no_read")
    assert.is_true(
      load('accept = { "no_read" },' .. writer "false"):run().ok)
    assert.is_false(
      load('accept = { "no_write" },' .. writer "false"):run().ok)
  end)

  it("can accept a doubt that no other seed could dispel", function()
    local fields = [[duration = "300ms", workload = raft.workload.custom {
      model = "register", operations = {
        read = function() return { query = { "get", "x" } } end } }]]
    assert.matches("nothing was written", load(fields):run().unknown)
    assert.is_true(load('accept = { "no_write" },' .. fields):run().ok)
  end)

  it("lets one seed dispel the doubt of another", function()
    local scenario, seen = load(writer "cluster:random(2) == 1"), {}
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

  it("has its doubts under each command #once", function()
    write(writer "false")
    expect(3, "no_read.*\nluaraft sim a.lua %-%-seeds 1..2\n",
      "sim a.lua --seeds 1..2 --jobs 2")
    expect(3, "no_read", "chaos a.lua")
    expect(3, "no_read", "test a.lua")
  end)

  it("does not pass if it checks nothing #once", function()
    for doubt, fields in pairs {
      judge_result = [[workload = raft.workload.custom { operations = {
        write = function()
          return { value = 1, command = { "set", "k", 1 } }
        end,
        read = function() return { query = { "get", "k" } } end },
        judge = function() return "a write was lost" end }]],
      idle_fault = [[workload = raft.workload.register {},
        nemesis = raft.nemesis.crash { every = "1min" }]],
      no_check = [[workload = { client = function(_, cluster)
        cluster:client():propose { "set", "x", 1 }
      end }]],
    } do
      write('duration = "1s",' .. fields)
      expect(3, doubt, "sim a.lua --seeds 1..2")
    end
  end)

  it("restarts a member from its snapshot #once", function()
    command:write("forget.lua", [[local M = {}
      M.__index = M
      function M.new() return setmetatable({ n = 0 }, M) end
      function M:apply() self.n = self.n + 1 end
      function M:query() return self.n end
      function M.snapshot() return {} end
      function M.restore() end
      return M]])
    write [[machine = "forget.lua", run = function(cluster)
      cluster:client():propose "add"
      cluster:snapshot(1)
      cluster:kill(1)
      cluster:restart(1)
      assert(cluster:client():query "get" == 1, "the count is lost")
    end]]
    expect(1, "the count is lost", "sim a.lua --no-shrink")
    expect(1, "the count is lost", "test a.lua")
  end)

  it("gives each seed new variables, from the same source", function()
    local scenario = load(COUNTS)
    write "?"
    assert.equal(3, scenario:check { seeds = "1..3" })
  end)

  it("refuses an option without effect #once", function()
    local load_of = 'duration = "100ms", workload = raft.workload.register {},'
    write(load_of .. [[nemesis = raft.nemesis.mix {
      raft.nemesis.network { target = "leader" } }]])
    expect(2, "a.lua:3: .*target has no effect", "sim a.lua")
    assert.matches("left has no effect", load(load_of
      .. 'nemesis = raft.nemesis.disk { left = "1KiB" }'):run().violation.text)
    assert.is_nil(raft.nemesis.crash_all { on = "x", target = 1 }.unused)
  end)
end)
