-- SPDX-License-Identifier: MIT
--
-- Tests a program that calls fork() while it runs an embedded member.

local Cluster = require "spec.real.cluster"

local LIBRARY = rawget(_G, "jit") and "libluajit-5.1.so.2"
  or "liblua" .. _VERSION:match "%d.%d" .. ".so.0"

local HOST = [[
import ctypes, os, sys
lua = ctypes.CDLL(sys.argv[1], ctypes.RTLD_GLOBAL)
call = getattr(lua, "lua_pcallk", None) or lua.lua_pcall
lua.luaL_newstate.restype = ctypes.c_void_p
state = ctypes.c_void_p(lua.luaL_newstate())
lua.luaL_openlibs(state)
def run(code):
    assert lua.luaL_loadstring(state, code.encode()) == 0
    assert call(state, 0, 0, 0, ctypes.c_void_p(0), None) == 0
run("""raft = require "raft"
  given = { dir = "%s/1", machine = "raft.kv" }
  assert(raft.init { id = 1, dir = given.dir, members = { "%s:7101" } })
  node = assert(raft.node(given))""")
read, write = os.pipe()
if os.fork() == 0:
    os.close(write)
    os.read(read, 1) # until the parent ends
    os._exit(0)
run("""assert(node:close())
  node, message = raft.node(given)
  print(node and "unlocked" or message)
  if node then node:close() end
  io.stdout:flush()""")
os._exit(0)
]]

describe("a member in a program that forks #once", function ()
  it("unlocks its directory when it is closed", function ()
    local dir = Cluster.folder()
    finally(function () Cluster.sh("rm -r " .. dir) end)
    local file = assert(io.open(dir .. "/host.py", "w"))
    file:write(HOST:format(dir, Cluster.host()))
    file:close()
    local _, out = Cluster.sh(("python3 %s/host.py %s")
      :format(dir, LIBRARY))
    assert.equal("unlocked\n", out)
  end)
end)
