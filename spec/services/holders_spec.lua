-- SPDX-License-Identifier: MIT
--
-- The real client's locks, watches and keys under simulated faults, and the
-- mistakes in the client that the scenario holders.lua finds.

local compiled = require "spec.services.compiled"
local helper = require "spec.support.helper"
local mistakes = require "spec.services.mistakes"

local holders = dofile "spec/services/holders.lua"

-- Returns the text of the first failure among some seeds.
local function first_failure(first, last)
  return compiled.run(function()
    for seed = first, last do
      local result = holders:run { seed = seed, keep_traces = 0,
        keeps_doubts = true } -- a fault need not strike in every seed
      if not result.ok then
        return ("seed %d: %s"):format(seed, result.violation
          and result.violation.text or result.unknown or result.not_applicable)
      end
    end
  end)
end

local TWO = "two clients hold the lock"
local MISTAKES = {
  { "counts a new lease from the answer", "renewal", " - more.age_us", "",
    TWO },
  { "counts a renewal from the answer", "renewal",
    "answer and renewal.end_of(held, sent)",
    "answer and renewal.end_of(held, task:now())", TWO },
  { "leaves no margin for drift", "renewal", "TRUSTED = 0.99", "TRUSTED = 1",
    TWO },
  { "takes a renewal after the lease", "renewal",
    "if ok and renewal.is_held(held) then", "if ok then",
    "a lost lock is held again" },
  { "renews too late", "renewal", "held.ends - 2 * third", "held.ends",
    "a lock was lost on a healthy cluster" },
  { "hands out a lease that is nearly spent", "renewal", ">= held.ttl / 3",
    "> 0", "a lock arrived nearly spent" },
}

describe("holders of locks in a storm #long", function()
  it("pass", function()
    assert.is_nil(first_failure(1, helper.full and 4 or 1))
  end)

  for _, row in ipairs(MISTAKES) do
    it("fail with a lock that " .. row[1] .. " #full", function()
      local failure = mistakes.in_client(row[2], row[3], row[4], function()
        return first_failure(1, 150)
      end)
      assert.matches(row[5], failure or "none", 1, true)
    end)
  end
end)
