-- SPDX-License-Identifier: MIT
--
-- What a verdict says of the end of a script: the final settling, code that
-- still waits, a schedule's open requests, and what came before a failure.

local doubts = require "raft.internal.checker.doubts"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"
local tables = require "raft.internal.support.tables"

local function run(script, more)
  return raft.scenario(tables.copy({ run = script }, more)):run()
end

local function beside_workload(nemesis, more)
  return raft.scenario(tables.copy({ duration = "1s",
    concurrency = 2, workload = raft.workload.register {}, nemesis = nemesis },
    more))
end

-- Returns the remarks of a run that must have passed.
local function remarks_of(result)
  assert(result.ok, tostring(result))
  local texts = {}
  for i, doubt in ipairs(doubts.list(result)) do
    texts[i] = doubt.text
  end
  return table.concat(texts, "\n")
end

describe("a script that has called cluster:settle", function()
  it("must settle again at its end, also in a replay", function()
    local command = sim_command.open()
    finally(function() command:close() end)
    command:write("forgets.lua", [[
      local Counter = {}
      Counter.__index = Counter
      function Counter.new() return setmetatable({ n = 0 }, Counter) end
      function Counter:apply() self.n = self.n + 1 end
      function Counter:snapshot() return { n = self.n } end
      function Counter:restore() self.n = 0 end
      return Counter]])
    local scenario = raft.scenario {
      machine = command.folder .. "/forgets.lua", run = function(cluster)
        cluster:client():propose { "count" }
        cluster:settle()
        cluster:snapshot(1)
        cluster:kill(1)
      end }
    local result = scenario:run { record = true }
    assert.equal("restored_state", result.violation.name)
    assert.equal("restored_state",
      scenario:of_schedule(result.schedule):run().violation.name)
  end)
end)

describe("a nemesis that still waits when the workload ends", function()
  local function custom(act, more)
    return beside_workload(raft.nemesis.custom { name = "own", every = "300ms",
      act = act }, more):run()
  end

  local function by_hand(fn)
    return beside_workload { run = function(_, cluster) fn(cluster) end }:run()
  end

  local function waits(cluster)
    cluster:await "never"
  end

  it("is inconclusive if it has caused no fault", function()
    assert.matches('endings_spec.lua:%d+: %S+ "own" never struck: it still',
      custom(waits).unknown)
    assert.matches("endings_spec.lua:%d+: the nemesis never struck",
      by_hand(waits).unknown)
    assert.is_string(by_hand(function(c) c:sleep "1h" end).unknown)
  end)

  it("passes if it has caused a fault, even in another process", function()
    local function strikes(cluster)
      cluster:spawn(function() cluster:kill(1) end)
      waits(cluster)
    end
    assert.equal("", remarks_of(custom(strikes)))
    assert.equal("", remarks_of(by_hand(strikes)))
  end)

  it("passes if it may have acted by its own means", function()
    local has_acted = false
    assert.equal("", remarks_of(custom(function(cluster)
      if has_acted then
        waits(cluster)
      end
      has_acted = true
    end)))
    assert.matches("never struck", remarks_of(by_hand(function(cluster)
      while cluster:is_running() do
        cluster:sleep "300ms"
      end
    end)))
  end)

  it("passes if it has run a custom fault to its end", function()
    local own = raft.nemesis.custom { name = "own", act = function() end }
    assert.equal("", remarks_of(by_hand(function(cluster)
      own:once(cluster)
      waits(cluster)
    end)))
  end)

  it("passes if it floods the cluster, but not if it then waits", function()
    local function floods(pause)
      return function(cluster)
        local client = cluster:client()
        cluster:sleep "1ms"
        while true do
          client:propose { "set", "junk", 1 }
          pause(cluster)
        end
      end
    end
    assert.matches("never struck", remarks_of(by_hand(floods(function() end))))
    assert.matches("never struck",
      remarks_of(custom(floods(function(c) c:sleep "1h" end))))
    assert.is_string(custom(floods(waits)).unknown)
  end)

  it("gets a remark if its moment never comes after a fault", function()
    assert.matches("await_moment has never returned",
      remarks_of(custom(function(cluster)
        cluster:kill(1)
        cluster:await_moment "snapshot_half_sent"
      end)))
  end)

  -- Lua 5.1 cannot wait inside pcall.
  if coroutine.wrap(function() return pcall(coroutine.yield, true) end)() then
    it("gets none if it has caught the timeout of that wait", function()
      assert.equal("", remarks_of(custom(function(cluster)
        cluster:kill(1)
        assert.is_false(pcall(function()
          cluster:await_moment("snapshot_half_sent", "1ms")
        end))
      end)))
    end)
  end
end)

describe("a request in a schedule", function()
  local SHRINK = { { at = "0s", "set_members", { 1, 2 } } }

  local function play(rows, more)
    return beside_workload(raft.nemesis.schedule(rows), more):run()
  end

  it("is retried while the leader is missing or busy", function()
    local result = play({ { at = "0s", "set_members", { 1, 2, 3, 4 } },
      { at = "0s", "set_members", { 1, 2, 3 } } },
      { members = 5, duration = "3s" })
    assert.equal("", remarks_of(result))
    assert.same({ membership_changes = 2 }, result.step_counts)
  end)

  it("waits for an earlier one of the same method", function()
    local result = play({ { at = "0s", "kill", 5 },
      { at = "600ms", "transfer", 5 }, { at = "700ms", "transfer" } },
      { members = 5, duration = "2s" })
    assert.same({}, result.step_counts)
  end)

  it("may find nothing to change", function()
    assert.matches("transfer at 600ms has found nothing to change", remarks_of(
      play { { at = "300ms", "transfer", 2 }, { at = "600ms", "transfer", 2 } }
    ))
  end)

  it("delays no later row, and gives up with the workload", function()
    local result = play({ { at = "0s", "kill", 5 },
      { at = "600ms", "transfer", 5 }, { at = "700ms", "kill", 4 } },
      { members = 5 })
    assert.equal(2, result.kills)
    assert.matches("transfer at 600ms was refused: when the workload ended",
      result.unknown)
  end)

  it("counts if it happens after its last attempt", function()
    local result = play { { at = "900ms", "set_members", { 1, 2 } },
      { at = "904ms", "kill", 1 }, { at = "904ms", "kill", 2 },
      { at = "904ms", "kill", 3 } }
    assert.equal("", remarks_of(result))
    assert.same({ membership_changes = 1 }, result.step_counts)
  end)

  it("is sent once in a saved schedule", function()
    local saved = raft.scenario { of = "original",
      nemesis = raft.nemesis.schedule(SHRINK) }
    saved.base = beside_workload()
    assert.same({}, saved:run().step_counts)
    local recording = raft.scenario { of = "saved",
      live = true, schedule = {} }
    recording.base = saved
    assert.same({}, recording:run().step_counts)
  end)
end)

describe("a failed run", function()
  local function fails(cluster)
    cluster:kill(1)
    cluster:snapshot(1)
    error "boom"
  end

  it("names a refused step, unless the script accepts that", function()
    assert.matches("boom[^\n]*\n  before that: %S+ cluster:snapshot was ref",
      tostring(run(fails)))
    assert.not_matches("before that",
      tostring(run(fails, { accept = { "refused_step" } })))
  end)

  it("names no line beside a workload that has also succeeded", function()
    local result = beside_workload { run = function(_, cluster)
      cluster:kill(1)
      for id = 1, 2 do
        cluster:snapshot(id)
      end
      error "boom"
    end }:run()
    assert.matches("boom", result.violation.text)
    assert.is_nil(result.violation.refusals)
  end)
end)

describe("a remark", function()
  it("names cluster:events once records are gone", function()
    local function remarks(more)
      return remarks_of(raft.scenario { sim_options = more, run = function(c)
        c:client():propose { "set", "x", 1 }
        c:events()
      end }:run { keep_traces = 10 })
    end
    assert.matches("endings_spec.lua:%d+: cluster:events lacks", remarks())
    assert.equal("", remarks { keep_traces = 10000 })
  end)

  it("names a slow link without a delay, unless that ends one", function()
    assert.matches("^%S+ cluster:slow_link got no delay[^\n]*$",
      remarks_of(run(function(cluster)
        cluster:slow_link(1, 2)
        cluster:slow_link(1, { 2, 3 }, "1ms")
        cluster:slow_link({ 2, 3 }, 1, "1ms")
        cluster:client():propose { "set", "x", 1 }
        cluster:slow_link(1, 2)
      end)))
  end)

  it("names a pause without a length", function()
    assert.matches("^%S+ cluster:pause had no length[^\n]*$",
      remarks_of(run(function(cluster)
        cluster:pause(1)
        cluster:sleep "1ms"
        cluster:pause(2)
        cluster:pause(3)
        cluster:kill(3)
        cluster:heal_all()
      end)))
  end)
end)
