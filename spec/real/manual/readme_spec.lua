-- SPDX-License-Identifier: MIT
--
-- Follows the README: saves its files, and types its commands.

local Cluster = require "spec.real.cluster"
local helper = require "spec.support.helper"
local input = require "raft.support.input"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"

describe("the README's first service #once", function()
  local page = assert(input.read "README.md")
  local SEATS = page:match "```lua\n(.-)```"

  local folder
  before_each(function() folder = sim_command.open() end)
  after_each(function() folder:close() end)

  -- Returns the commands of a section's first session, the lines that are typed
  -- at a prompt, and a pattern for the output, which repeats those lines.
  local function session_in(section)
    local commands, typed, shown = {}, {}, {}
    for line in section:match "```console\n(.-)```":gmatch "[^\n]+" do
      if line:find "^%$ " then
        table.insert(commands, (line:sub(3):gsub("%s+#.*", "")))
      else
        table.insert(shown, (line:gsub("%p", "%%%0"):gsub("…", ".-")))
      end
      if line:find "^> " then
        table.insert(typed, line:sub(3) .. "\n")
      end
    end
    return commands, table.concat(typed), table.concat(shown, "\n")
  end

  local function check_session(section, expected_code, suffix)
    local commands, typed, shown = session_in(section)
    folder:write("typed", typed)
    local code, out, err = folder:shell(("cat typed | (%s%s)"):format(
      table.concat(commands, " && "), suffix or ""))
    assert.equal(expected_code, code, out .. err)
    assert.matches((typed == "" and "^" or "") .. shown, out)
    return out
  end

  it("runs and passes its test as shown", function()
    folder:write(page:match "Save this as `(.-)`", SEATS)
    assert.matches("\nseeds +passed.*\nsearch +passed",
      check_session(page, 0, helper.full and "" or " --time 200ms"))
  end)

  it("answers alike in a new project", function()
    local _, typed, shown = session_in(page)
    folder:write("typed", typed)
    local code, out, err = folder:shell(page:match "`(luaraft new .-)`"
      .. " && cd seats && cat ../typed | luaraft dev")
    assert.equal(0, code, out .. err)
    assert.matches(shown:match "^.*> quit", out)
  end)

  it("refuses a booking without a name, and rolls a failure back", function()
    local source = SEATS:gsub("return true", 'self:refuse "late"')
    local seats = raft.unit(folder:write("seats.lua", source))
    finally(function() seats:close() end)
    assert.equal("invalid", (select(3, seats:propose { "book", "A3" })))
    assert.equal("late", (select(3, seats:propose { "book", "A3", "ann" })))
    assert.same({}, seats:state().owners)
  end)

  it("runs in two copies of the program that embeds a member", function()
    local section = page:match "## Embed a member.*"
    folder:write("seats.lua", SEATS)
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

  it("passes the scenario, simulated and on real processes", function()
    local section = page:match "## A chaos scenario.*"
    folder:write("seats.lua", SEATS)
    folder:write("partition.lua", section:match "```lua\n(.-)```")
    assert.matches("faults: one%-way cuts", check_session(section, 0))
  end)

  it("is followed by a failure that shrinks as shown", function()
    check_session(page:match "## A shrunk failure.*", 1)
  end)
end)
