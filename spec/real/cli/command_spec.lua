-- SPDX-License-Identifier: MIT
--
-- If a dependency is missing, luaraft prints one line that says what to run.

local Cluster = require "spec.real.cluster"

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"

describe("luaraft #once", function ()
  local function told(environment)
    local code, text = Cluster.sh(("env %s %s scripts/luaraft --version 2>&1")
      :format(environment, LUA))
    assert.equal(1, code)
    assert.truthy(text:find "^luaraft: cannot load [^\n]+\n$", text)
    return text
  end

  it("in a checkout that was not built says how to build it", function ()
    local text = told("RAFT_BUILD=build/never LUA_CPATH=nowhere "
      .. "LUA_CPATH_5_3=nowhere LUA_CPATH_5_4=nowhere")
    local version = rawget(_G, "jit") and "jit" or _VERSION:match "%d.%d"
    assert.equal(("luaraft: cannot load raft.core: not found for Lua %s; run"
      .. " ./scripts/build %s\n"):format(version, version), text)
  end)

  it("without argparse says how to install it", function ()
    assert.equal("luaraft: cannot load argparse: not found for Lua "
      .. (rawget(_G, "jit") and "jit" or _VERSION:match "%d.%d")
      .. "; run ./scripts/setup demo\n", told("LUA_PATH=nowhere "
      .. "LUA_PATH_5_4=nowhere LUA_PATH_5_3=nowhere"))
  end)

  it("says why a library does not load, also if it is installed", function ()
    local dir = Cluster.folder()
    finally(function () Cluster.sh("rm -r " .. dir) end)
    assert.equal(0, (Cluster.sh(("cp scripts/luaraft %s && echo broken >"
      .. " %s/libmicrohttpd.so.12"):format(dir, dir))))
    local reason = "libmicrohttpd.so.12: file too short; run "
    assert.matches(reason, told("LD_LIBRARY_PATH=" .. dir), 1, true)
    local code, text = Cluster.sh(("LD_LIBRARY_PATH=%s sh %s/luaraft 2>&1")
      :format(dir, dir))
    assert.equal(1, code)
    assert.matches(reason, text, 1, true)
  end)

  it("disables the JIT on LuaJIT versions that may crash #all", function ()
    local _, out = Cluster.sh("luajit -e 'local leave = os.exit; "
      .. "function os.exit(code) print(jit.version, (jit.status())) "
      .. "leave(code) end' scripts/luaraft --version")
    local version, compiles = out:match "(LuaJIT[^\t]+)\t(%a+)"
    assert.equal(tostring(version ~= "LuaJIT 2.1.0-beta3"), compiles, out)
  end)

  it("works without standard input, output and error", function ()
    local dir, to = Cluster.folder(), Cluster.host() .. ":7101"
    local code, out = Cluster.sh(([[
      luaraft="%s scripts/luaraft" dir=%s to=%s
      $luaraft init --id 1 --dir $dir/1 --members 1=$to > /dev/null
      $luaraft serve raft.kv --dir $dir/1 <&- >&- 2>&- & pid=$!
      $luaraft propose --to $to --timeout 20s '["add","n",1]' <&- >&- 2>&-
      echo "propose $?"
      $luaraft query --to $to '["get","n"]'
      kill $pid; wait $pid; echo "serve $?"; rm -r $dir
    ]]):format(LUA, dir, to))
    assert.equal("propose 0\n1\nserve 0\n", out)
    assert.equal(0, code)
  end)
end)
