-- SPDX-License-Identifier: MIT
--
-- Tests how long serve --upgrade keeps clients waiting.

local core = require "raft.core"
local drift = require "raft.internal.member.upgrade.file.drift"

describe("a member that awaits its upgrade", function ()
  it("admits clients 10 s after its replay, if no leader comes", function ()
    local real_now, second, admitted_at = core.now, 0, nil
    finally(function () core.now = real_now end)
    function core.now() return second * 1e6 end
    local handle = {
      phase = function () return "open" end,
      status = function ()
        return { leader = 0, last = 30, applied = math.min(second, 30) }
      end,
      order = function (_, method)
        assert.equal("admit", method)
        admitted_at = second
        return 0
      end,
    }
    local task = drift.new { machine = "m.lua", awaits_upgrade = true }
    for passed = 1, 60 do
      second = passed
      assert.is_false(task:step(handle))
    end
    assert.equal(41, admitted_at)
  end)
end)
