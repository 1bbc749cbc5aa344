-- SPDX-License-Identifier: MIT
--
-- luaraft new: the project works as its README says.

local Cluster = require "spec.real.cluster"
local command_line = require "spec.support.command_line"
local core = require "raft.core"
local helper = require "spec.support.helper"
local input = require "raft.internal.support.input"
local json = require "raft.internal.support.json"
local shell = require "raft.internal.support.shell"

-- Runs shell commands in a project, with this build of luaraft on the PATH.
local function run_in(dir, commands)
  return shell.finish([[
    RAFT_BUILD=$(cd "$RAFT_BUILD" && pwd); export RAFT_LUA=%s
    PATH=$PWD/scripts:$PATH; unset LUA_PATH LUA_CPATH
    cd %s; sh -ec %s < /dev/null]],
    rawget(_G, "jit") and "jit" or _VERSION:match "%d.%d", dir, commands)
end

describe("luaraft new", function ()
  local top

  before_each(function ()
    top = Cluster.folder()
  end)

  after_each(function ()
    shell.run("rm -rf -- %s", top)
  end)

  it("makes a project whose README's commands all work #long", function ()
    local dir = top .. "/my project"
    assert.equal(0, (command_line.run { "new", dir }))
    local readme = assert(input.read(dir .. "/README.md"))
    assert.equal(8, select(2, readme:gsub("\n", "")))
    local commands = readme:match "```sh\n(.*)```":gsub("luaraft dev[^\n]*", "")
      :gsub("chaos seats.lua", "%0 scenarios/failover.lua --time 1ms")
    if not helper.full then
      commands = commands:gsub("luaraft test", "%0 --time 200ms")
    end
    local rocks = dir .. "/lua_modules/share/lua/" .. _VERSION:match "%d%.%d"
    assert(shell.run("mkdir -p %s", rocks))
    assert(core.file_store(rocks .. "/rock.lua", "return 7", false))
    assert(core.file_store(dir .. "/spec/rock_spec.lua",
      'it("finds a rock", function() assert.equal(7, (require "rock")) end)',
      false))
    local ok, out = run_in(dir, commands)
    assert.is_true(ok, out)
    assert.matches("4 of 4 tests passed", out)
    assert.not_matches("warning", out)
    assert.not_matches('"/[%w_]+/', input.read(dir .. "/.busted"))
    local _, editor = assert(json.decode(input.read(dir .. "/.luarc.json")))
    assert.equal("directory", (core.file_look(editor["workspace.library"][1])))
    assert.matches("^lua_modules/share/lua/5", editor["workspace.library"][2])
  end)

  it("makes a project where busted gets its arguments unchanged", function ()
    assert.equal(0, (command_line.run { "new", top }))
    assert(core.file_store(top .. "/a b_spec.lua", [[
      it("isn't $split; at all", function () require "raft" end)
      it("isn't chosen", function () error "ran" end)]], false))
    local ok, out = run_in(top,
      [[busted --filter "isn't \$split; at" 'a b_spec.lua']])
    assert.is_true(ok, out)
    assert.matches("1 success / 0 failures / 0 errors", out)
    assert.is_false((run_in(top, "busted 'a b_spec.lua'")))
  end)

  it("writes nothing if one of its files exists", function ()
    assert(core.file_store(top .. "/.busted", "mine", false))
    local code, _, err = command_line.run { "new", top }
    assert.equal(1, code)
    assert.matches("busted exists", err)
    assert.is_nil(core.file_look(top .. "/seats.lua"))
    assert.equal("mine", input.read(top .. "/.busted"))
  end)
end)
