-- SPDX-License-Identifier: MIT
--
-- Follows "A first service" of README.md, with the project's file and with the
-- README's own. Then runs the README's other examples.

local Cluster = require "spec.real.cluster"
local helper = require "spec.support.helper"
local input = require "raft.support.input"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"

describe("the README's first service #once", function()
  local page = assert(input.read "README.md")
  local shell, typed, shown = {}, {}, {}
  for line in page:match "```console\n(.-)```":gmatch "[^\n]+" do
    if line:find "^%$ " then
      shell[#shell + 1] = line:sub(3)
    else
      shown[#shown + 1] = line:gsub("%p", "%%%0"):gsub("…", "%%d")
    end
    typed[#typed + 1] = line:match "^> (.*)"
  end

  local folder
  before_each(function()
    folder = sim_command.open()
    folder:write("typed", table.concat(typed, "\n") .. "\n")
  end)
  after_each(function() folder:close() end)

  local function check(commands)
    local code, out, err = folder:shell("cat typed | (" .. commands .. ")")
    assert.equal(0, code, out .. err)
    assert.matches(table.concat(shown, "\n"), out)
  end

  it("runs with three commands", function()
    assert.equal(3, #shell)
    check(table.concat(shell, " && "))
  end)

  it("has eleven lines, which answer alike and pass the simulator", function()
    local source = page:match "```lua\n(.-)```"
    assert.equal(11, select(2, source:gsub("\n", "")))
    folder:write("seats.lua", source)
    check "luaraft dev"
    local code, out, err = folder:shell(page:match "`(luaraft test)`"
      .. (helper.full and "" or " --time 200ms"))
    assert.equal(0, code, out .. err)
    assert.matches("\nseeds +passed.*\nsearch +passed", out)
  end)

  it("refuses a booking without a name, and rolls a failure back", function()
    local source = page:match "```lua\n(.-)```":gsub("return true",
      'self:refuse "late"')
    local seats = raft.unit(folder:write("seats.lua", source))
    finally(function() seats:close() end)
    assert.equal("invalid", (select(3, seats:propose { "book", "A3" })))
    assert.equal("late", (select(3, seats:propose { "book", "A3", "ann" })))
    assert.same({}, seats:state().owners)
  end)

  it("runs in two copies of the program that embeds a member", function()
    local section = page:match "## Embed a member.*"
    folder:write("seats.lua", page:match "```lua\n(.-)```")
    folder:write("app.lua", 'io.stdout:setvbuf "line"\n'
      .. section:match "```lua\n(.-)```":gsub("127%.0%.0%.1", Cluster.host()))
    local _, out, err = folder:shell(([[
      lua=%s
      await() {
        for i in $(seq 600); do [ -s $1 ] && break; sleep 0.1; done
      }
      $lua %s > 1.log 2>&1 & first=$!; await 1.log
      $lua %s > 2.log 2>&1 & await 2.log
      kill $first $!; wait; cat 1.log 2.log
    ]]):format(LUA, section:match "`lua5%.4 (.-)`.-`lua5%.4 (.-)`"))
    assert.matches("^true\ttrue.*\nnil\t.*A3 is taken", out .. err)
  end)

  local function check_session(section, expected_code)
    local commands, lines = {}, {}
    for line in section:match "```console\n(.-)```":gmatch "[^\n]+" do
      if line:find "^%$ " then
        commands[#commands + 1] = line:sub(3)
      else
        lines[#lines + 1] = line:gsub("%p", "%%%0"):gsub("…", ".-")
      end
    end
    local code, out, err = folder:shell(table.concat(commands, " && "))
    assert.equal(expected_code, code, out .. err)
    assert.matches("^" .. table.concat(lines, "\n"), out)
    return out
  end

  it("passes the scenario, simulated and on real processes", function()
    local section = page:match "## A chaos scenario.*"
    folder:write("seats.lua", page:match "```lua\n(.-)```")
    folder:write("partition.lua", section:match "```lua\n(.-)```")
    assert.matches("faults: one%-way cuts", check_session(section, 0))
  end)

  it("is followed by a failure that shrinks as shown", function()
    check_session(page:match "## A shrunk failure.*", 1)
  end)
end)
