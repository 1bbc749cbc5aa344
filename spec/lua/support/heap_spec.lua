-- SPDX-License-Identifier: MIT
--
-- Tests the heap of things that are due at some time.

local heap = require "raft.internal.support.heap"

describe("raft.internal.support.heap", function()
  it("gives what is due by time, and equal times in their order", function()
    local all, wanted, taken = heap.new(), {}, {}
    for name = 1, 100 do
      all:add { due = name * 7 % 10, name = name }
    end
    for due = 0, 9 do
      for name = 1, 100 do
        if name * 7 % 10 == due then
          wanted[#wanted + 1] = name
        end
      end
      for item in function() return all:take(due) end do
        taken[#taken + 1] = item.name
      end
      assert.same(wanted, taken)
    end
    assert.equal(0, #all)
  end)
end)
