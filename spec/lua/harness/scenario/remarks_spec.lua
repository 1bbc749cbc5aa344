-- SPDX-License-Identifier: MIT
--
-- Tests the doubts about a script that ends without doing what it says.

local doubts = require "raft.internal.checker.doubts"
local raft = require "raft"

-- Runs each script as one seed of a test, and returns the test's doubts.
local function remarks_of(...)
  local doubted, texts = nil, {}
  for seed, run in ipairs { ... } do
    local result = raft.scenario { run = run }
      :run { seed = seed, keeps_doubts = true }
    assert.is_true(result.ok, tostring(result))
    doubted = doubts.merge(doubted, result)
  end
  for i, doubt in ipairs(doubts.list(doubted)) do
    texts[i] = doubt.text
  end
  return table.concat(texts, "\n")
end

local function restart_all(cluster)
  for _, id in ipairs(cluster:members()) do
    cluster:restart(id)
    cluster:sleep "100ms"
  end
end

local function revive(cluster)
  cluster:await_leader()
  cluster:crash(2)
  restart_all(cluster)
end

local function never() return false end

describe("cluster:sometimes", function()
  local function with(condition)
    return function(cluster) cluster:sometimes("rare", condition) end
  end

  it("leaves a doubt if its condition has held in no seed", function()
    assert.matches('remarks_spec.lua:%d+: cluster:sometimes "rare" was never',
      remarks_of(function() end, with(false), with(nil), function() end))
    assert.matches('accept = { "never_held" }',
      raft.scenario { run = with(false) }:run().unknown)
  end)

  it("is satisfied by one call with its name, in any seed", function()
    assert.equal("", remarks_of(with(false), function(cluster)
      cluster:sometimes("rare", true)
      cluster:sometimes("rare", false)
    end, with(false)))
  end)

  it("refuses a function, which would always count as true", function()
    assert.matches("got a function",
      raft.scenario { run = with(never) }:run().violation.text)
  end)
end)

describe("a script", function()
  it("gets one doubt if it restarts only running members", function()
    assert.matches("^%S*remarks_spec.lua:25: cluster:restart [^\n]*first$",
      remarks_of(restart_all, restart_all))
  end)

  it("may restart all members to revive one, in any seed", function()
    assert.equal("", remarks_of(revive))
    assert.equal("", remarks_of(restart_all, revive, restart_all))
  end)

  it("may revive a member that has stopped by itself", function()
    assert.equal("", remarks_of(function(cluster)
      cluster:disk(2, { fail = 1 })
      cluster:sleep "3s"
      cluster:restart(cluster:members())
    end))
  end)

  it("gets a doubt if one seed reaches a wait's default timeout", function()
    assert.matches("^%S*remarks_spec.lua:%d+: cluster:wait_until returned",
      remarks_of(revive, function(cluster)
        assert.is_false(cluster:wait_until(function() cluster:sleep "10s" end))
      end))
  end)

  it("may reach its own timeout", function()
    assert.equal("", remarks_of(function(cluster)
      assert.is_false(cluster:wait_until(never, "10ms"))
    end))
  end)
end)
