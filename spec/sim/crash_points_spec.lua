-- SPDX-License-Identifier: MIT
--
-- Cuts the power after each disk change that the scenario in
-- spec/support/crash_points.lua makes, in a separate run for each change.

local crash_points = require "spec.support.crash_points"
local helper = require "spec.support.helper"

local KEEPS = { "nothing", "everything", "some" }

local function each_point(ids_of, stride)
  local points, count = crash_points.list(), 0
  for at = 1, #points, stride do
    for _, keeps in ipairs(KEEPS) do
      crash_points.lose(points[at], ids_of(points[at]), keeps)
      count = count + 1
    end
  end
  print(("crash points: %d, runs: %d"):format(#points, count))
  assert.is_true(#points > 100)
end

describe("sim: power is lost after each change of a disk #long", function ()
  it("at that member", function ()
    each_point(function (point)
      return { point.id }
    end, 1)
  end)

  it("at all members", function ()
    each_point(function ()
      return { 1, 2, 3 }
    end, 1)
  end)

  it("and again after each change of the recovery", function ()
    local points, count = crash_points.list(), 0
    for at = 1, #points, helper.stride(10) do
      local nth = 1
      while crash_points.lose_twice(points[at], nth) do
        nth = nth + 1
      end
      count = count + nth
    end
    print(("second crashes: %d runs"):format(count))
    assert.is_true(count > 2 * #points / 10)
  end)
end)
