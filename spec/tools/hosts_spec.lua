-- SPDX-License-Identifier: MIT
--
-- The commands of the README on hosts that are unlike Debian 12.

local Cluster = require "spec.real.cluster"
local whole_file = require "spec.support.whole_file"

describe("a checkout on a host without apt #once", function ()
  local dir

  -- Runs commands in a copy of the scripts, where Lua 5.4 is named "lua".
  local function run(commands)
    return Cluster.sh(("cd %s; PATH=$PWD/bin; unset RAFT_BUILD; %s"):format(dir,
      commands))
  end

  before_each(function ()
    dir = Cluster.folder()
    assert.same({ 0, "" }, { Cluster.sh(([[
      root=$PWD; cd %s; mkdir bin
      cp -r "$root/scripts" "$root/CMakeLists.txt" .
      for name in lua core bindings spec; do ln -s "$root/$name" .; done
      ln -s /usr/bin/* bin; rm -f bin/apt-get bin/lua*
      ln -s "$(command -v lua5.4)" bin/lua]]):format(dir)) })
  end)

  after_each(function () Cluster.sh("rm -r " .. dir) end)

  it("finds Lua, and skips the stage setup", function ()
    local code, out = run "scripts/test setup"
    assert.equal(0, code, out)
    assert.matches("\nskipped setup: no apt; scripts/setup test lists", out)
  end)

  it("finds Lua for the members of the demo", function ()
    whole_file.write(dir .. "/scripts/build", "")
    whole_file.write(dir .. "/scripts/lib/demo.lua", "os.execute 'lua5.4 -v'")
    assert.matches("\nLua 5.4", (select(2, run "scripts/demo")))
  end)

  it("lists the packages if one is missing", function ()
    run "rm bin/lua bin/cmake"
    for _, script in ipairs { "scripts/demo", "scripts/test" } do
      local code, out = run(script)
      assert.equal(1, code, out)
      assert.matches("install these packages.*cmake.*lua5.4", out)
    end
  end)

  it("fails for a compiler's warning only with --quick", function ()
    assert(os.remove(dir .. "/bin/ninja"))
    whole_file.write(dir .. "/bin/ninja", [[#!/bin/sh
      case $* in
        *core_5.4*) ! grep -q -e -Werror build/gcc/build.ninja ;;
        *) exec /usr/bin/ninja "$@" ;;
      esac]])
    assert.equal(0, (run "chmod +x bin/ninja; scripts/build"))
    assert.equal(1, (run "scripts/test --quick build-gcc"))
    assert.equal(0, (run "scripts/test build-gcc"))
  end)
end)
