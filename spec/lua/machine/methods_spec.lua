-- SPDX-License-Identifier: MIT
--
-- The manual names exactly the methods that a member calls.

local whole_file = require "spec.support.whole_file"

local read = whole_file.read

describe("the methods of a machine", function()
  it("are the same in the manual and in the list of the bindings", function()
    local listed, documented = { new = true }, {}
    local header = read "bindings/machine/call/methods.h"
    for name in header:gmatch 'X%([%u_]+, "(.-)"' do
      listed[name] = true
    end
    local rows = read "docs/reference/machines.md"
      :match "\n| method |(.-)\n\n"
    for cell in rows:gmatch "\n|([^|]*)|" do
      for name in cell:gmatch "`([%w_]+)%(" do
        documented[name] = true
      end
    end
    assert.is_true(listed.apply)
    assert.same(listed, documented)
  end)
end)
