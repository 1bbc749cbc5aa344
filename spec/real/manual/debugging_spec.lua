-- SPDX-License-Identifier: MIT
--
-- Compares the reports in docs/debugging.md with those of luaraft test.

local sim_command = require "spec.support.sim_command"
local whole_file = require "spec.support.whole_file"

describe("docs/debugging.md #once #all", function()
  local page = whole_file.read "docs/debugging.md"
  local shop = whole_file.read "docs/examples/shop.lua"
  local folder

  before_each(function() folder = sim_command.open() end)
  after_each(function() folder:close() end)

  -- The page may leave out only numbers.
  local function pattern_of(lines)
    return (lines:gsub("%p", "%%%0"):gsub("…", "[%%d.]+"))
  end

  -- Runs the commands of the block that begins with 'first', and expects
  -- exactly its other lines.
  local function check_session(first, expected_code)
    local block = page:match("```\n(" .. pattern_of(first) .. ".-)```")
    local commands = {}
    local shown = block:gsub("%$ ([^\n]*)\n", function(command)
      table.insert(commands, command)
      return ""
    end)
    local last = table.remove(commands)
    table.insert(commands, "true")
    local code, out, err = folder:shell(("({ %s; } >/dev/null 2>&1 && %s 2>&1)")
      :format(table.concat(commands, " && "), last))
    assert.equal(expected_code, code, out .. err)
    assert.matches("^" .. pattern_of(shown) .. "$", out)
  end

  it("shows the report of a new project", function()
    check_session("$ luaraft new", 0)
  end)

  it("shows the steps that break the invariant", function()
    folder:write("shop.lua", (shop:gsub("[^\n]*self:cancel.-\n", "")))
    check_session("$ luaraft test shop.lua", 1)
  end)

  it("shows the warning about a misspelt field", function()
    folder:write("shop.lua",
      (shop:gsub("taken(%[order.seat%] = nil)", "takne%1")))
    local code, out, err = folder:shell "luaraft test shop.lua"
    assert.equal(1, code, out .. err)
    assert.matches(pattern_of(page:match "## Warnings.-```\n(.-)```"),
      out .. err)
  end)
end)
