-- SPDX-License-Identifier: MIT
--
-- An installed command uses the modules of its own tree, and so do the specs
-- that it runs. The rock gets the C module that is already built.

local Cluster = require "spec.real.cluster"
local modules = require "spec.support.modules"
local shell = require "raft.internal.support.shell"
local whole_file = require "spec.support.whole_file"

local ROCKSPEC = [[
package, version, source = "luaraft", "scm-1", { url = "file://." }
build = { type = "command", install_command = "cp -R lua/raft '$(LUADIR)'",
  install = { bin = { luaraft = "scripts/luaraft" },
    lib = { ["raft.core"] = %q } } }
]]

local SHIM = [[
#!/bin/sh
[ -z "$ONCE" ] || { echo "started again"; exit 1; }
tree=%q
export ONCE=yes LUA_CPATH_5_4="$tree/lib/lua/5.4/?.so"
exec "$tree/lib/luarocks/rocks-5.4/luaraft/scm-1/bin/luaraft" "$@"
]]

local SPEC = [[
it("has the luaraft of the tree", function()
  require "raft.cli"
  local files = require "raft.internal.support.files"
  assert.equal(%q .. "/share/lua/" .. _VERSION:match "%%d.%%d",
    (files.path "library"))
  assert.matches("/lua_modules/lib/lua/", (files.path "core"))
end)
]]

describe("a luaraft in lua_modules #once", function ()
  local dir, tree

  -- Runs a command in the project. The luaraft on the PATH is another one.
  local function run(command, variables)
    local ok, out = shell.finish("cd %s/shop; env -i HOME=%s PATH=%s/other:%s"
      .. " %s sh -c %s", dir, dir, dir, "/usr/bin:/bin", variables or {},
      command)
    assert.is_true(ok, out)
    return out
  end

  lazy_setup(function ()
    dir = Cluster.folder()
    tree = dir .. "/shop/lua_modules"
    assert(shell.run("cd %s; mkdir -p shop/spec other/raft", dir))
    whole_file.write(dir .. "/other/luaraft", "#!/bin/sh\necho /absent\n")
    whole_file.write(dir .. "/other/raft/cli.lua", "error 'another luaraft'")
    whole_file.write(dir .. "/other/raft/init.lua", "error 'another luaraft'")
    whole_file.write(dir .. "/shop/spec/tree_spec.lua", SPEC:format(tree))
    whole_file.write(dir .. "/luaraft-scm-1.rockspec",
      ROCKSPEC:format(modules.core()))
    assert(shell.finish("chmod +x %s/other/luaraft; env -u LUA_PATH"
      .. " -u LUA_CPATH LUAROCKS_CONFIG=scripts/luarocks-offline.lua luarocks"
      .. " --lua-version 5.4 make --deps-mode none --tree %s %s/*.rockspec",
      dir, tree, dir))
  end)

  lazy_teardown(function ()
    shell.run("rm -r %s", dir)
  end)

  it("loads its own modules beside those of another", function ()
    local own, other = tree .. "/share/lua/5.4", dir .. "/other"
    for _, path in ipairs { other .. "/?.lua;",
      other .. "/?.lua;" .. own .. "/?/init.lua;",
      other .. "/?/init.lua;" .. own .. "/?.lua;" } do
      assert.equal(own, run("lua_modules/bin/luaraft files library",
        { "LUA_PATH=" .. path .. ";" }):match "[^\n]*")
    end
  end)

  it("leaves the order of paths that already lead to it", function ()
    local modules_dir = tree .. "/share/lua/5.4"
    finally(function () os.remove(modules_dir .. "/argparse.lua") end)
    whole_file.write(modules_dir .. "/argparse.lua", "error 'hides the first'")
    assert.equal(modules_dir, run("lua_modules/bin/luaraft files library",
      { ("LUA_PATH=;;%s/?.lua;%s/?/init.lua"):format(modules_dir, modules_dir) }
    ):match "[^\n]*")
  end)

  it("starts through a script that has replaced the wrapper", function ()
    local wrapper = tree .. "/bin/luaraft"
    local original = whole_file.read(wrapper)
    finally(function () whole_file.write(wrapper, original) end)
    whole_file.write(wrapper, SHIM:format(tree))
    assert.equal(tree .. "/share/lua/5.4",
      run "lua_modules/bin/luaraft files library":match "[^\n]*")
  end)

  it("runs specs, although the PATH leads to another", function ()
    assert.matches("1 of 1 tests passed",
      run "lua_modules/bin/luaraft test spec")
  end)

  it("finds a busted that only the tree has", function ()
    finally(function () os.remove(tree .. "/bin/busted") end)
    run("mkdir ../few; ln -s /usr/bin/* ../few; rm ../few/busted;"
      .. " ln -s /usr/bin/busted lua_modules/bin")
    assert.matches("1 of 1 tests passed",
      run "PATH=$HOME/few lua_modules/bin/luaraft test spec")
  end)

  it("runs specs whose .busted names no paths", function ()
    finally(function () os.remove(dir .. "/shop/.busted") end)
    whole_file.write(dir .. "/shop/.busted",
      "return { _all = { lua = 'lua5.4' } }")
    local path = ("LUA_PATH=%s/other/?.lua;;%s/share/lua/5.4/?.lua")
      :format(dir, tree)
    assert.matches("1 of 1 tests passed",
      run("lua_modules/bin/luaraft test spec", { path }))
  end)
end)
