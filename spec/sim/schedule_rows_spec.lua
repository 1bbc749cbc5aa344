-- SPDX-License-Identifier: MIT
--
-- The keywords of schedules are defined both in C and in Lua. The two
-- definitions must agree.

local schedule_rows = require("raft.internal.harness.schedule.rows")
local whole_file = require("spec.support.whole_file")

local source = whole_file.read

-- Returns the error if a row has an unknown keyword. Other errors give nil.
local function unknown(row)
  local ok, message = schedule_rows.check(row, 3)
  return not ok and (message:match("^expected an action or a decision.*")
    or message:match("^%a+: expected one of pre_vote.*")) or nil
end

describe("schedule: a row", function ()
  it("can express every action of the simulator", function ()
    local count = 0
    for word in source("bindings/sim/action.c"):gmatch(
      '%[SIM_ACTION_[%u_]+%] = { "([%l_]+)"') do
      count = count + 1
      assert.is_nil(unknown { at = 0, word })
    end
    assert.is_true(count >= 34) -- the pattern still finds them
    assert.is_not_nil(unknown { at = 0, "stumble" })
  end)

  it("can express every random decision and subject", function ()
    local text = source("core/sim/schedule/decision.h")
    local decisions, subjects = 0, 0
    for word in text:gmatch('X%([%u_]+, "([%l_]+)", "') do
      decisions = decisions + 1
      assert.is_nil(unknown { word, "append" })
    end
    for word in text:gmatch('X%([%u_]+, "([%l_]+)", %u') do
      subjects = subjects + 1
      assert.is_nil(unknown { "drop", word })
    end
    assert.same({ 12, 26 }, { decisions, subjects })
    assert.is_not_nil(unknown { "drop", "letter" })
  end)
end)
