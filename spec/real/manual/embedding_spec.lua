-- SPDX-License-Identifier: MIT
--
-- Runs the examples of docs/clients/hosts.md, which embed a member in
-- another event loop. Each example must exit and print the expected output.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"
local BUILD = os.getenv "RAFT_BUILD" or "build/gcc"

describe("a member in the loop of #once", function ()
  local dir

  before_each(function ()
    dir = Cluster.folder()
    assert(raft.init { id = 1, dir = dir .. "/1",
      members = { Cluster.host() .. ":7101" } })
  end)

  after_each(function ()
    Cluster.sh("rm -rf " .. dir)
  end)

  -- Runs an example twice. The second run must see the first run's write.
  local function adds(format, ...)
    local command = format:format(...)
    for visits = 1, 2 do
      local code, out = Cluster.sh("export ASAN_OPTIONS=detect_leaks=0;"
        .. "out=$(timeout 60 sh -c '" .. command:gsub("'", "'\\''")
        .. "' 2>&1); code=$?; echo \"$out\" | tr -d '\\r'; (exit $code)")
      assert.equal(0, code, out)
      assert.matches("^wal%.recovered\n", out)
      assert.matches("\nraft%.role\n", out)
      assert.equal(visits, tonumber(out:match "\nvisits:%s+(%d+)\n$"), out)
    end
  end

  it("luv logs, proposes and exits", function ()
    adds("env -u LUA_PATH -u LUA_CPATH RAFT_LUA=%s scripts/lua"
      .. " docs/examples/loop_luv.lua %s/1", LUA:match "5.%d$" or "jit", dir)
  end)

  it("a program with two groups hears where it leads", function ()
    assert.same({ 0, "users: leads\nusers: does not lead\n"
      .. "orders: leads\norders: does not lead\n" },
      { Cluster.sh(("%s docs/examples/groups.lua %s %s"):format(LUA, dir,
        Cluster.host())) })
  end)

  it("cqueues logs, proposes and exits", function ()
    adds("%s docs/examples/loop_cqueues.lua %s/1", LUA, dir)
  end)

  it("Neovim logs, proposes and exits #all", function ()
    local file = io.open(BUILD .. "/lua-jit/raft/core.so")
    if not file then
      pending(BUILD .. " has no modules for LuaJIT")
      return
    end
    file:close()
    if Cluster.sh "command -v nvim" ~= 0 then
      pending "nvim is not installed"
      return
    end
    adds("export LUA_PATH='lua/?.lua;lua/?/init.lua' LUA_CPATH='%s/lua-jit/"
      .. "?.so' DIR=%s/1; nvim --headless -u NONE"
      .. " -c 'luafile docs/examples/loop_nvim.lua' -c 'RaftAdd 1'"
      .. " -c 'lua vim.wait(30000, function() return vim.g.visits end)'"
      .. " -c qa", BUILD, dir)
  end)

  it("both clients know the null and the empty map of Neovim #all", function ()
    if Cluster.sh(("command -v nvim && test -e %s/lua-jit/raft/core.so")
        :format(BUILD)) ~= 0 then
      pending "needs nvim, and a build for LuaJIT"
      return
    end
    local file = assert(io.open(dir .. "/values.lua", "w"))
    file:write [=[
      local value = vim.json.decode '[null, {}, []]'
      local bytes = "\147\192\128\144"
      io.write(tostring(
        require "raft.internal.client.pure.encode"(value) == bytes), " ",
        tostring(select(2, require "raft.core".encode(value)) == bytes))]=]
    file:close()
    assert.same({ 0, "true true" }, { Cluster.sh(("LUA_PATH='lua/?.lua'"
      .. " LUA_CPATH='%s/lua-jit/?.so' nvim --headless -u NONE -c 'luafile"
      .. " %s/values.lua' -c qa"):format(BUILD, dir)) })
  end)

  it("a C program compiles without warnings #all", function ()
    assert.same({ 0, "" }, { Cluster.sh(("cc -Wall -Wextra -c -o /dev/null"
      .. " docs/examples/loop_poll.c $(pkg-config --cflags %s)"):format(LUA)) })
  end)

  it("a C program logs, proposes and exits", function ()
    local code, out = Cluster.sh(("cc docs/examples/loop_poll.c"
      .. " $(pkg-config --cflags --libs %s || pkg-config --cflags --libs lua)"
      .. " -o %s/loop_poll"):format(LUA, dir))
    assert.equal(0, code, out)
    -- Keep the example's stdin open until it has answered.
    adds("touch %s/out; (echo 1; until grep -q visits %s/out; do sleep 0.05;"
      .. " done) | %s/loop_poll %s/1 > %s/out; cat %s/out; rm %s/out", dir,
      dir, dir, dir, dir, dir, dir)
  end)
end)
