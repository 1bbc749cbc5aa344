-- SPDX-License-Identifier: MIT
--
-- Runs the commands and the programs of docs/built-in.md on a real member.

local input = require "raft.support.input"
local page = require "spec.real.page"

local PATH = "docs/built-in.md"

local RUN = [[
cat > example.lua <<'END'
%sEND
(dir=$PWD; cd "$CHECKOUT"; $LUA "$dir/example.lua" $LUARAFT_TO)
]]

describe(PATH .. " #once", function()
  it("prints what it says", function()
    local commands, promised = page.blocks(PATH), {}
    for program in assert(input.read(PATH)):gmatch "```lua\n(.-)```" do
      commands[#commands + 1] = RUN:format(program)
      for text in program:gmatch "%-%-> ([^\n]*\n)" do
        promised[#promised + 1] = text
      end
    end
    local code, out = page.run(table.concat(commands))
    assert.equal(0, code, out)
    assert.equal(table.concat(promised), out:match('\nonly one host at a time\n'
      .. '9\n%d+\n{"revision":%d+,"value":"red"}\n%d+\n(.*)'), out)
  end)
end)
