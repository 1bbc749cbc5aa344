-- SPDX-License-Identifier: MIT
--
-- Compares the sandbox's calendar with that of this host.

local helper = require "spec.support.helper"
local workshop = require "spec.support.workshop"

describe("os.date and os.time in the sandbox", function()
  local ALL = ("aAbBcCdDeFgGhHIjmMnprRStTuUVwWxXyYz%"):gsub(".", "%%%0|")

  it("agree with the C library in UTC", function()
    local machine = workshop.open(workshop.around [[
      local t = os.date("*t", command[2])
      return { os.date(command[1], command[2]), t, os.time(t) }]])
    local function compare(seconds)
      assert.same({ os.date("!" .. ALL, seconds), os.date("!*t", seconds),
        seconds }, machine:apply { { command = { ALL, seconds } } }[1].value)
    end
    local random = helper.random(1)
    for _ = 1, 300 do
      compare(random:integer(-2e4, 6e4) * 86400 + random:integer(0, 86399))
    end
    for year = 0, 28 do -- each way in which weeks can meet a new year
      for day = -4, 4 do
        compare((math.floor(year * 365.25) + day) * 86400)
      end
    end
  end)
end)
