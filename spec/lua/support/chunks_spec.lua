-- SPDX-License-Identifier: MIT
--
-- The loops with which the shrinkers remove items from a list.

local chunks = require "raft.internal.support.chunks"

for _, direction in ipairs { "forward", "backward" } do
  describe("chunks." .. direction, function()
    it("leaves only the items that are needed", function()
      local text = "abCdefgHijk"
      chunks.halve(chunks[direction], function() return #text end,
        function(first, last)
          local rest = text:sub(1, math.max(first - 1, 0)) .. text:sub(last + 1)
          if rest:find "C.*H" then
            text = rest
            return true
          end
        end)
      assert.equal("CH", text)
    end)

    it("tries nothing more once the count is 0", function()
      local tries = 0
      chunks.halve(chunks[direction],
        function() return tries < 3 and 100 or 0 end,
        function() tries = tries + 1 end)
      assert.equal(3, tries)
    end)
  end)
end
