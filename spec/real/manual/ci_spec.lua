-- SPDX-License-Identifier: MIT
--
-- Adds the spec of docs/scenarios.md to the project of luaraft new, and runs it
-- and the tests of the CI job in docs/debugging.md. Only the numbers of seeds
-- and the time are cut.

local sim_command = require "spec.support.sim_command"
local whole_file = require "spec.support.whole_file"

-- As for a user, only the PATH leads to luaraft.
local PATH = "PATH=$PWD/bin:$PATH; unset -f luaraft; unset LUA_PATH LUA_CPATH; "

local read = whole_file.read

describe("the manual's project with CI #once", function()
  local guide = read "docs/debugging.md"
  local page = read "docs/scenarios.md":match "## Run scenarios in busted.*"
  local project

  before_each(function()
    project = sim_command.open()
    assert.equal(0, (project:shell "luaraft new new && cp -r new/. ."))
    project:shell "rm -r new"
    local _, cpath = project:shell 'printf %s "$LUA_CPATH"'
    project:write("luaraft", ("#!/bin/sh\nLUA_CPATH='%s' exec %s \"$@\"\n")
      :format(cpath, project:words()))
    project:shell "mkdir bin; chmod +x luaraft; mv luaraft bin"
    for text, name in page:gmatch "```lua\n(%-%- (%S+)\n.-)```" do
      project:write(name, (text:gsub('"1%.%.%d+"', '"1..2"')))
    end
  end)
  after_each(function() project:close() end)

  it("passes its CI job", function()
    project:write("test.yml", guide:match "```yaml\n(.-)```")
    local _, job = project:shell [[/usr/bin/python3 -c 'import yaml
steps = yaml.safe_load(open("test.yml"))["jobs"]["test"]["steps"]
print(*[step["run"] for step in steps if step.get("name") == "Test"])']]
    local code, out, err = project:shell(PATH .. "( set -e\n"
      .. job:gsub("1min", "200ms") .. ")")
    assert.equal(0, code, out .. err)
    assert.matches("5 of 5 tests passed", out)
    assert.matches('tests="6" failures="0" errors="0"', project:read "test.xml")
  end)

  it("names the artifact of each job of a matrix differently", function()
    project:write("test.yml", guide:match "```yaml\n(.-)```")
    local _, name = project:shell [[/usr/bin/python3 -c 'import yaml
steps = yaml.safe_load(open("test.yml"))["jobs"]["test"]["steps"]
print(steps[-1]["with"]["name"])']]
    assert.matches("${{ strategy.job-index }}", name, 1, true)
  end)

  it("runs on real processes", function()
    local path = "scenarios/failover.lua"
    local code, out, err = project:shell(
      (guide:match "`(luaraft chaos [^`]*)`":gsub("FILE", path)))
    assert.equal(0, code, out .. err)
    assert.matches('name="scenarios/failover.lua, seed 1".*book: %d+ ok',
      project:read "chaos.xml")
  end)

  it("spreads its seeds with GNU parallel #all", function()
    local line = read "docs/reference/testing.md"
      :match "\n(seq 4 | parallel [^\n]*)":gsub("10000", "6")
      :gsub("luaraft", project:words())
    local code, out, err = project:shell(line)
    assert.equal(0, code, out .. err)
    local counts = {}
    for count in out:gmatch "(%d) seeds? ran; failures: none" do
      counts[#counts + 1] = count
    end
    table.sort(counts)
    assert.same({ "1", "1", "2", "2" }, counts)
  end)

  it("reports its bug as the page says, with commands that work", function()
    project:write("seats.lua", (project:read "seats.lua"
      :gsub('self:refuse%("taken"[^\n]*', "")))
    local code, out = project:shell(PATH .. page:match "```sh\n(.-)\n```")
    assert.equal(1, code)
    for line in page:match "reports:\n\n```\n(.-)```":gmatch "[^\n]+" do
      assert.matches((line:gsub("%p", "%%%0"):gsub("…", "[^\n]*")), out)
    end
    for _, command in ipairs { "luaraft sim failures/failover-1-small.lua",
      out:match "repeat it: (luaraft [^\n]*)" } do
      local again, text = project:shell(command .. " --no-shrink")
      assert.equal(1, again)
      assert.matches("booked twice", text)
    end
    local command = out:match "repeat it: LUARAFT_SEEDS=1 ([^\n]*)"
    code, out = project:shell(PATH .. "export LUARAFT_SEEDS=77; " .. command
      .. " --filter=power")
    assert.equal(1, code)
    assert.matches("power loss: seed 77: ", out)
  end)
end)
