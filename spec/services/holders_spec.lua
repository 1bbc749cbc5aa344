-- SPDX-License-Identifier: MIT
--
-- The real client's locks, watches and keys under simulated faults, and the
-- mistakes in client/lock.lua that the scenario holders.lua finds.

local compiled = require "spec.services.compiled"
local lock = require "raft.client.lock"

local holders = dofile "spec/services/holders.lua"

-- Returns the text of the first failure among some seeds.
local function first_failure(first, last)
  return compiled.run(function()
    for seed = first, last do
      local result = holders:run { seed = seed, keep_traces = 0 }
      if not result.ok then
        return ("seed %d: %s"):format(seed, result.violation
          and result.violation.text or result.unknown or result.not_applicable)
      end
    end
  end)
end

-- Returns client/lock.lua with one piece of its text replaced.
local function mutant(right, wrong)
  local file = assert(io.open "lua/raft/client/lock.lua")
  local text = file:read "*a"
  file:close()
  local from, to = text:find(right, 1, true)
  assert(from, "client/lock.lua no longer has: " .. right)
  return assert((rawget(_G, "loadstring") or load)(
    text:sub(1, from - 1) .. wrong .. text:sub(to + 1)))()
end

local TWO = "two clients hold the lock"
local MISTAKES = {
  { "counts a new lease from the answer", " - more.age_us", "", TWO },
  { "counts a renewal from the answer", "answer and sent +",
    "answer and task:now() +", TWO },
  { "leaves no margin for drift", "TRUSTED = 0.99", "TRUSTED = 1", TWO },
  { "takes a renewal after the lease", "if ok and self:held() then",
    "if ok then", "a lost lock is held again" },
  { "renews too late", "self.ends - 2 * third", "self.ends",
    "a lock was lost on a healthy cluster" },
  { "hands out a lease that is nearly spent", ">= self.ttl / 3 then",
    "> 0 then", "a lock arrived nearly spent" },
}

describe("holders of locks in a storm #long", function()
  local start = lock.start

  after_each(function() lock.start = start end)

  it("pass", function()
    assert.is_nil(first_failure(1, 4))
  end)

  for _, row in ipairs(MISTAKES) do
    it("fail with a lock that " .. row[1] .. " #full", function()
      lock.start = mutant(row[2], row[3]).start
      assert.matches(row[4], first_failure(1, 150) or "none", 1, true)
    end)
  end
end)
