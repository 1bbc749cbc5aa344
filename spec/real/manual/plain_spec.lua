-- SPDX-License-Identifier: MIT
--
-- Follows docs/machines.md, and makes the mistakes that it warns of. Also gives
-- each complete machine of the guides to the lint that luaraft test runs.

local shell = require "raft.internal.support.shell"
local shell_page = require "spec.real.page"
local sim_command = require "spec.support.sim_command"
local whole_file = require "spec.support.whole_file"

local GUIDE = "docs/machines.md"

local function lua_blocks(path)
  return whole_file.read(path):gmatch "```lua\n(.-)```"
end

describe("the manual #once #all", function()
  local folder

  before_each(function() folder = sim_command.open() end)
  after_each(function() folder:close() end)

  local function lint(source)
    folder:write("machine.lua", source)
    local code, out, err =
      folder:shell "luaraft lint machine.lua --strict"
    return code, out .. err
  end

  describe("on plain machines", function()
    local next_block = lua_blocks(GUIDE)
    local first, invariant, spec = next_block(), next_block(), next_block()
    local counter = first:gsub("return Counter\n", invariant .. "%0")

    it("passes luaraft test", function()
      folder:write("counter.lua", counter)
      folder:write("counter_spec.lua", spec)
      local code, out, err = folder:shell "luaraft test"
      assert.equal(0, code, out .. err)
      assert.matches("specs +passed.*seeds +passed.*\npassed after", out)
      local shown = whole_file.read(GUIDE)
        :match "%$ luaraft test counter.lua\n(.-)```"
      assert.matches(shown:gsub("%p", "%%%0"):gsub("…", ".-") .. "$", out)
    end)

    for _, mistake in ipairs {
      { "[^\n]*not enough left[^\n]*", "", finds = "never negative" },
      { 'left", 0', 'left"', finds = "Lua error" },
    } do
      it("warns of a mistake: " .. mistake.finds, function()
        local code, out = lint((counter:gsub(mistake[1], mistake[2])))
        assert.equal(1, code, out)
        assert.matches(mistake.finds, out, 1, true)
      end)
    end

    it("takes an invariant without a result for true, but not nil", function()
      local function with(body)
        return (lint((counter:gsub("return self.n >= 0", body))))
      end
      assert.equal(0, with "assert(self.n >= 0)")
      assert.equal(1, with "return nil")
    end)

    it("answers the lines that the guide types into dev", function()
      local command, query = whole_file.read(GUIDE)
        :match "Type `(.-)` for a command, and `(.-)` for a query"
      folder:write("counter.lua", counter)
      folder:write("lines", command .. "\n" .. query .. "\n")
      local code, out, err = folder:shell "luaraft dev counter.lua < lines"
      assert.equal(0, code, out .. err)
      assert.matches('\n5\n> %? "count"\n5\n', out)
    end)

    it("serves the counter", function()
      local code, out = shell_page.run(
        shell_page.after_start(GUIDE, folder:write("counter.lua", counter)))
      assert.equal(0, code, out)
      assert.matches("\n5\n5\n$", out)
    end)
  end)

  local _, paths =
    assert(shell.finish "ls docs/*.md docs/reference/machines.md")
  for path in paths:gmatch "[^\n]+" do
    for source in lua_blocks(path) do
      local name = source:match "\nreturn (%u%w*)\n$"
      -- The machines of that page need other files.
      if name and path ~= "docs/libraries.md" then
        it(("passes lint with %s of %s"):format(name, path), function()
          assert.equal(0, lint(source))
        end)
      end
    end
  end
end)
