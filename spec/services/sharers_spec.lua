-- SPDX-License-Identifier: MIT
--
-- Semaphores and periods under simulated faults, and the mistakes in the
-- service that the scenario sharers.lua finds.

local compiled = require "spec.services.compiled"
local helper = require "spec.support.helper"
local mistakes = require "spec.services.mistakes"

-- Returns the text of the first failure among some seeds.
local function first_failure(last)
  local sharers = dofile "spec/services/sharers.lua"
  return compiled.run(function()
    for seed = 1, last do
      local result = sharers:run { seed = seed, keep_traces = 0 }
      if not result.ok then
        return ("seed %d: %s"):format(seed, result.violation
          and result.violation.text or result.unknown or result.not_applicable)
      end
    end
  end)
end

local MORE = "more holders than a count"
local MISTAKES = {
  { "ignores the caller's count", "slots", "lock.holders < count and ", "",
    MORE },
  { "ignores the holders' counts", "slots",
    " and lock.holders < tonumber(least:sub(-DIGITS))", "", MORE },
  { "ends a slot early", "slots", "self:after(ttl,", 'self:after("20ms",',
    "a slot was lost", or_else = MORE },
  { "never ends a slot", "slots", "self:after(ttl, slots.TIMER, key)", "",
    "never gets free" },
  { "lists only the first holder", "listing",
    "name and slots.next(self, name, tonumber(number))", "nil", "not listed" },
  { "ignores the id of a claim", "periods", "old.id == id", "false",
    "a period is lost" },
  { "forgets a claim early", "periods", "begin + us - now + ", "",
    "two winners" },
  { "counts a period from the last claim", "periods", "old.time >= begin",
    "old.time >= begin - us", "a period is skipped" },
  { "keeps claims", "periods", "claims[name] = before", "", "left behind" },
}

describe("sharers of a lock in a storm #long", function()
  it("pass", function()
    assert.is_nil(first_failure(helper.full and 3 or 1))
  end)

  for _, row in ipairs(MISTAKES) do
    it("fail with a service that " .. row[1] .. " #full", function()
      local failure = mistakes.in_machine("services/lock/" .. row[2] .. ".lua",
        row[3], row[4], function() return first_failure(30) end)
      failure = failure or "none"
      if not (row.or_else and failure:find(row.or_else, 1, true)) then
        assert.matches(row[5], failure, 1, true)
      end
    end)
  end
end)
