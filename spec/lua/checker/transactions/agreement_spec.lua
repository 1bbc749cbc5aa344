-- SPDX-License-Identifier: MIT
--
-- Compares the checker of transactions with a search through all serial orders,
-- and with databases whose level or bug is known.

local check = require "raft.check"
local helper = require "spec.support.helper"
local levels = require "raft.internal.checker.transactions.levels"
local serial_search = require "spec.lua.checker.transactions.serial_search"
local toy_database = require "spec.lua.checker.transactions.toy_database"

local RU, RC, SI = "read-uncommitted", "read-committed", "snapshot-isolation"
local SERIAL, STRICT = "serializable", "strict-serializable"

-- A level, a bug, what it must cause there, and a level that it keeps.
local BUGS = {
  { RU, "dirty write", "G0" },
  { RU, "garbage", "unwritten-element" },
  { RU, "twice", "duplicate-elements" },
  { RU, "own appends", "internal" },
  { RU, "reverse", "torn-appends" },
  { RU, "lost commit", "lost-append" },
  { RC, "no rollback", "G1a", RU },
  { RC, "dirty read", "G1b", RU },
  { RC, "dirty read", "G1c", RU },
  { SI, "no conflicts", "lost-update" },
  { SI, "latest", "fuzzy-read", RC },
  { SI, "latest", "G-single", RC },
  { SI, "long fork", "G-single", RC },
  { "repeatable-read", "write skew", "G2-item", SI },
  { SERIAL, "write skew", "G2-item", SI },
  { SERIAL, "lost commit", "lost-append" },
  { "strong-session-serializable", "stale", "G-single-process", SERIAL },
  { STRICT, "stale", "G-single-realtime", SERIAL },
}

local SEEDS = helper.full and 5000 or 450

local function checked(history, level)
  return check.transactions(history, { isolation = level })
end

describe("the checker of transactions", function()
  for _, level in ipairs { SERIAL, "strong-session-serializable", STRICT } do
    it("agrees with a search through all orders #slow: " .. level, function()
      local counts = { [true] = 0, [false] = 0 }
      for seed in helper.seeds(SEEDS) do
        local row = BUGS[seed % #BUGS + 1]
        local history = toy_database.run { level = row[1], bug = row[2],
          seed = seed, count = 4 + seed % 5, keys = 2, clients = 3 }
        local exists = serial_search.exists(history, level)
        assert.equal(exists, checked(history, level).valid ~= false, seed)
        counts[exists] = counts[exists] + 1
      end
      assert.is_true(counts[true] > SEEDS / 5, counts[true])
      assert.is_true(counts[false] > SEEDS / 8, counts[false])
    end)
  end

  for _, level in ipairs(levels.DESCENDING) do
    it("finds the level of a correct database: " .. level, function()
      local exact = 0
      for seed = 1, 20 do
        local history = toy_database.run { level = level, seed = seed,
          count = 150, has_final = seed % 2 == 0 }
        assert.is_true(checked(history, level).valid, seed)
        if checked(history).strongest == level then
          exact = exact + 1
        end
      end
      assert.is_true(exact >= 10, exact)
    end)
  end

  for _, row in ipairs(BUGS) do
    local level, bug, anomaly, kept = row[1], row[2], row[3], row[4]
    it(("finds %s at %s, from the bug %s"):format(anomaly, level, bug),
      function()
      local found = {}
      for seed = 1, 10 do
        local history = toy_database.run { level = level, bug = bug,
          seed = seed, count = 150, has_final = true }
        for _, name in ipairs(checked(history, level).anomalies) do
          found[name] = true
        end
        if kept then
          assert.is_true(checked(history, kept).valid, seed)
        end
      end
      assert.is_true(found[anomaly])
    end)
  end
end)
