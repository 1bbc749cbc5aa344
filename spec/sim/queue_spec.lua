-- SPDX-License-Identifier: MIT
--
-- queue_spec.lua - tests the order in which the simulator's queue returns
-- events.

local probe = require "raft.probe"

describe("the event queue", function()
  -- A slot of the timing wheel covers 256 us, and the whole wheel 1,048,576 us.
  for _, delay_us in ipairs { 1, 100, 5000, 1048576, 1200000, 10000000 } do
    it(("keeps the order with delays below %d us"):format(delay_us), function()
      local popped, wrong = probe.queue(20000, delay_us)
      assert.is_true(popped > 4000)
      assert.are.equal(0, wrong)
    end)
  end
end)
