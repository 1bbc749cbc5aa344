-- SPDX-License-Identifier: MIT
--
-- The build refuses a Lua whose integers would have only 32 bits.

local shell = require "raft.internal.support.shell"

-- Runs only the preprocessor, which needs no headers of a 32-bit system.
local CHECK = [[
  gcc -E -o /dev/null -U__SIZEOF_POINTER__ -D__SIZEOF_POINTER__=4 \
    -D_GNU_SOURCE -Icore -I. $(pkg-config --cflags %s) bindings/module.c 2>&1]]

describe("a build for 32 bits #once #all", function ()
  it("refuses Lua 5.1 and LuaJIT, but not Lua 5.4", function ()
    for _, lua in ipairs { "lua5.1", "luajit" } do
      assert.matches("build luaraft for Lua 5.4",
        (select(2, shell.finish(CHECK, lua))))
    end
    assert.same({ true, "" }, { shell.finish(CHECK, "lua5.4") })
  end)
end)
