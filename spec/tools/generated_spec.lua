-- SPDX-License-Identifier: MIT
--
-- The committed reference must be what scripts/reference writes today.

local generators = require "scripts.lib.reference.generators"
local ordered = require "raft.ordered"

describe("the generated reference #once", function ()
  for _, name in ipairs(generators.names()) do
    it("is not stale: " .. name, function ()
      assert.same({}, ordered.keys(generators.stale(name)),
        "run scripts/reference")
    end)

    it("has no page that is left over: " .. name, function ()
      local pipe = assert(io.popen(("grep -rlF '`scripts/reference %s`.'"
        .. " docs | LC_ALL=C sort"):format(name)))
      local marked = {}
      for path in pipe:lines() do
        marked[#marked + 1] = path
      end
      pipe:close()
      assert.is_true(#marked > 0)
      assert.same(ordered.keys(generators.pages(name)), marked)
    end)
  end
end)
