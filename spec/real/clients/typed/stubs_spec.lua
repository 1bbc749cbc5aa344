-- SPDX-License-Identifier: MIT
--
-- Generates typed clients, checks their users with mypy and tsc, and runs them
-- against a member. The example of docs/clients/typed.md is one of them.

local Cluster = require "spec.real.cluster"
local needs = require "spec.support.needs"
local rig = require "spec.real.clients.rig"
local web = require "spec.real.http.web"

local PAGE = web.read "docs/clients/typed.md"

local function block(language)
  return (assert(PAGE:match("```" .. language .. "\n(.-)```")))
end

describe("a typed client #once #all", function ()
  local cluster, dir

  local function run(command)
    local code, printed = Cluster.sh(("root=$PWD; cd %s &&"
      .. " export LUARAFT_TO=%s && %s"):format(dir, cluster.addresses[1],
      command))
    assert(code == 0, printed)
    return printed
  end

  setup(function ()
    cluster = Cluster.new { count = 1 }
    dir = cluster.dir
    run [[mkdir node_modules && cp "$root"/spec/real/clients/typed/[ou]* . &&
      cp -r "$root"/bindings/python/luaraft_client . &&
      cp -r "$root"/bindings/javascript node_modules/luaraft-client]]
    web.write(dir .. "/menu.lua", block "lua")
    web.write(dir .. "/page.py", block "python")
    web.write(dir .. "/page.mts", block "ts")
    for line in block("sh"):gmatch "luaraft ([^\n]+)" do
      for _, name in ipairs { "/menu", "/odd" } do
        rig.sh("%s %s", Cluster.COMMAND, line:gsub("menu", dir .. name))
      end
    end
    cluster.member.machine = web.write(dir .. "/both.lua",
      'return require("raft.service").new((require "menu"), (require "odd"))')
    cluster:start_all()
    cluster:ready()
  end)

  teardown(function ()
    cluster:close()
  end)

  it("lets mypy find each wrong use, and no other", function ()
    assert.matches("^Success",
      run "mypy --strict --python-version 3.9 user.py page.py")
  end)

  it("calls a member from Python and asyncio", function ()
    local python = rig.LANGUAGES[1].command
    assert.equal("True\n250\n", run(python .. " page.py"))
    assert.equal("done\n", run(python .. " user.py"))
  end)

  local it_with_tsc = needs.download("build/javascript/node_modules/.bin/tsc",
    it, pending)

  it_with_tsc("lets tsc find each wrong use, and calls a member", function ()
    assert.equal("", run [[
      "$root"/build/javascript/node_modules/.bin/tsc --strict --noUnusedLocals \
        --skipLibCheck --target es2022 --lib es2022,webworker \
        --module node16 user.mts page.mts]])
    local node = rig.LANGUAGES[2].command
    assert.equal("true\n300\n", run(node .. " page.mjs"))
    assert.equal("done\n", run(node .. " user.mjs"))
  end)
end)
