-- SPDX-License-Identifier: MIT
--
-- Compares the checker of transactions on registers with brute force.

local check = require "raft.check"
local helper = require "spec.support.helper"
local ideal_registers = require "spec.lua.checker.transactions.ideal_registers"
local levels = require "raft.internal.checker.transactions.levels"
local ordered = require "raft.ordered"
local toy_registers = require "spec.lua.checker.transactions.toy_registers"

local SEEDS = helper.full and 1000 or 150
local BUGS = { "none", "stale", "latest", "long fork", "no conflicts",
  "lost commit", "no rollback" }

-- Hides the outcomes of the transactions that an example does not show.
local function only_shown(history, example)
  local txns = {}
  for i, txn in ipairs(history.operations) do
    txns[i] = { input = txn.input, outcome = "info", call = 0 }
  end
  for _, shown in ipairs { example.transactions, example.others } do
    for _, txn in ipairs(shown) do
      txns[txn.number] = history:operation(txn.number)
    end
  end
  return txns
end

-- Returns the explanation, if the history fails.
local function compare(history, level, seed)
  local result = check.transactions(history, { isolation = level })
  assert.equal(ideal_registers.allow(history.operations, level),
    result.valid or result.reason == "untested", seed)
  if result.counterexample then
    for _, example in ipairs(result.counterexample.examples) do
      assert.is_false(ideal_registers.allow(only_shown(history, example),
        level), seed)
    end
    return result.counterexample.text
  end
end

describe("the checker of transactions on registers #long", function()
  for level in ordered.pairs(ideal_registers.LEVELS) do
    it("agrees with brute force, and shows a proof: " .. level, function()
      local failures = 0
      for seed = 1, SEEDS do
        local history = toy_registers.run({ seed = seed, count = 6 + seed % 3,
          level = levels.DESCENDING[seed % 5 + 1], bug = BUGS[seed % 7 + 1],
          keys = 2, clients = 2 + seed % 2 }, 3)
        if compare(history, level, seed) then
          failures = failures + 1
        end
      end
      assert.is_true(failures > SEEDS / 8 and failures < SEEDS * 0.8, failures)
    end)
  end

  for _, level in ipairs { "snapshot-isolation", "serializable" } do
    it("takes back wrong guesses: " .. level, function()
      local with_cases = 0
      for seed = 1, SEEDS / 5 do
        local text = compare(toy_registers.puzzle(seed, 3), level, seed)
        if text and text:find "each order of the other writes" then
          with_cases = with_cases + 1
        end
      end
      assert.is_true(with_cases > 2, with_cases)
    end)
  end

  for _, level in ipairs(levels.DESCENDING) do
    it("finds the level of a correct database: " .. level, function()
      assert.equal(level, check.transactions(toy_registers.run { level = level,
        seed = 1, count = 2000, has_final = true }).strongest)
    end)
  end
end)

describe("the schedule of transactions on registers", function()
  it("finds write skew between transactions with equal times", function()
    local history = require("raft.history").new()
    local function begin(process, steps)
      local call = history:invoke(process, "txn", nil, steps)
      return function() history:ok(call, steps) end
    end
    begin(1, { { "w", "x", 1 }, { "w", "y", 1 } })()
    local end_a = begin(2, { { "r", "x", 1 }, { "w", "y", 2 } })
    local end_b = begin(3, { { "r", "y", 1 }, { "w", "x", 2 } })
    -- This reader ends first, so both writers move to just before it.
    begin(4, { { "r", "x", 2 }, { "r", "y", 2 } })()
    end_a()
    end_b()
    assert.same({ "G2-item" },
      check.transactions(history, { isolation = "serializable" }).anomalies)
  end)
end)
