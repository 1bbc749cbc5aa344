-- SPDX-License-Identifier: MIT
--
-- Follows the README: saves its files, and types its commands.

local input = require "raft.internal.support.input"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"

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

  local function check_session(section, expected_code)
    local commands, typed, shown = session_in(section)
    folder:write("typed", typed)
    local code, out, err = folder:shell(("cat typed | (%s)"):format(
      table.concat(commands, " && ")))
    assert.equal(expected_code, code, out .. err)
    assert.matches((typed == "" and "^" or "") .. shown, out)
    return out
  end

  it("runs as shown", function()
    folder:write(page:match "Save this as `(.-)`", SEATS)
    check_session(page, 0)
  end)

  it("passes its test without a remark", function()
    folder:write("seats.lua", SEATS)
    local out = check_session(page:match "## Catch a bug.*", 0)
    assert.matches("\nsearch +passed", out)
    assert.not_matches("remark", out)
  end)

  it("fails its test as shown, without the check for a taken seat", function()
    folder:write("seats.lua", SEATS)
    check_session(page:match "Delete the line.*", 1)
  end)

  it("answers alike in a new project, whose tests pass", function()
    local _, typed, shown = session_in(page)
    folder:write("typed", typed)
    folder:write("start", (page:match "```sh\n(luaraft new .-)```"
      :gsub("luaraft test", "%0 --time 200ms")))
    local code, out, err = folder:shell "cat typed | (set -e; . ./start)"
    assert.equal(0, code, out .. err)
    assert.matches(shown:match "^.*> quit" .. ".*\npassed after", out)
  end)

  it("refuses a booking without a name, and rolls a failure back", function()
    local source = SEATS:gsub("return true", 'self:refuse "late"')
    local seats = raft.unit(folder:write("seats.lua", source))
    finally(function() seats:close() end)
    assert.equal("invalid", (select(3, seats:propose { "book", "A3" })))
    assert.equal("late", (select(3, seats:propose { "book", "A3", "ann" })))
    assert.same({}, seats:state().owners)
  end)

  it("passes the scenario, simulated and on real processes", function()
    local section = page:match "## A chaos scenario.*"
    folder:write("seats.lua", SEATS)
    folder:write("partition.lua", section:match "```lua\n(.-)```")
    local out = check_session(section, 0)
    assert.matches("faults: one%-way cuts", out)
    assert.not_matches("remark", out)
  end)
end)
