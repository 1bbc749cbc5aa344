-- SPDX-License-Identifier: MIT
local helper = require "spec.support.helper"

describe("helper.random", function ()
  it("gives the same numbers on every Lua", function ()
    local random = helper.random(42)
    local seen = {}
    for i = 1, 6 do
      seen[i] = random:integer(1, 1000)
    end
    assert.same({ 498, 115, 5, 219, 716, 758 }, seen)
  end)

  it("stays inside its range, also beyond 2^31", function ()
    local random = helper.random(7)
    local lowest, highest = math.huge, 0
    for _ = 1, 1000 do
      local number = random:integer(5, 2 ^ 53 - 1)
      assert.is_true(number % 1 == 0)
      lowest = math.min(lowest, number)
      highest = math.max(highest, number)
    end
    assert.is_true(lowest >= 5)
    assert.is_true(highest > 2 ^ 52 and highest < 2 ^ 53)
    for _ = 1, 1000 do
      assert.is_true(random:integer(0, 2 ^ 40) <= 2 ^ 40)
    end
  end)

  it("reaches every value of a small range", function ()
    local random, seen, count = helper.random(3), {}, 0
    for _ = 1, 500 do
      local byte = random:integer(0, 9)
      count = count + (seen[byte] and 0 or 1)
      seen[byte] = true
    end
    assert.equal(10, count)
  end)
end)

describe("helper.check", function ()
  it("is silent when the property holds", function ()
    helper.check(50, function (random)
      assert.is_true(random:integer(1, 3) <= 3)
    end)
  end)

  it("names the seed and the smallest failing choices", function ()
    -- With some seeds, shrinking ends at a longer list that fails too.
    local seed = helper.seed
    helper.seed = 1
    finally(function () helper.seed = seed end)
    local ok, said = pcall(helper.check, 1000, function (random)
      local sum = 0
      for _, number in ipairs(random:indexes(0, 20)) do
        sum = sum + number
      end
      assert(sum < 17, "the sum is " .. sum)
    end)
    assert.is_false(ok)
    assert.matches("seed=%d+", said)
    -- The choices are the random numbers that random:indexes draws. They mean:
    -- return one index, use the second range (0 to 1000), and take 17 from it.
    assert.matches("smallest choices {1, 1, 17}", said)
    assert.matches("the sum is 17", said)
  end)
end)

describe("the counts of specs #once", function ()
  local function printed(variables, code)
    local pipe =
      require("raft.internal.support.shell").open("env %s lua5.4 -e %s",
      variables, "helper = require 'spec.support.helper' " .. code)
    local out = pipe:read "*a"
    pipe:close()
    return out
  end

  it("have the seeds 1 to N only for SPEC_SEED=1", function ()
    local code = "for seed in helper.seeds(2) do print(seed) end"
    assert.equal("1\n2\n", printed("SPEC_SEED=1", code))
    assert.equal("200001\n200002\n", printed("SPEC_SEED=3", code))
  end)

  it("leave no fault out with SPEC_STRIDE=1", function ()
    assert.equal("7\n", printed("-uSPEC_STRIDE", "print(helper.stride(7))"))
    assert.equal("1\n", printed("SPEC_STRIDE=1", "print(helper.stride(7))"))
  end)
end)
