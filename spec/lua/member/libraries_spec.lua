-- SPDX-License-Identifier: MIT

describe("the libraries of services in plain Lua", function ()
  for name in ("service atomic arguments records callers"):gmatch "%a+" do
    it("say how to test a file that requires raft." .. name, function ()
      -- Lua 5.1 remembers that a module has failed, and not why.
      for _, other in ipairs { "atomic", "semantics_5" } do
        package.loaded["raft." .. other] = nil
      end
      local ok, message = pcall(require, "raft." .. name)
      assert.is_false(ok)
      assert.matches('To test a file, use raft.unit "FILE"', message, 1, true)
    end)
  end
end)
