-- SPDX-License-Identifier: MIT
--
-- Tests host names, including a name server that never answers and so blocks
-- the resolver for seconds. Needs root to create an isolated network namespace.

local Cluster = require "spec.real.cluster"
local whole_file = require "spec.support.whole_file"

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"
local LIBRARY = rawget(_G, "jit") and "libluajit-5.1.so.2"
  or "lib" .. LUA .. ".so.0"

local CLOSE = [[
  local raft = require "raft"
  local now = raft.core.now
  local dir = os.getenv "DIR" .. "/1"
  assert(raft.init { id = 1, dir = dir, members = { "127.0.0.1:7101",
    "nobody.example:7102" } })
  local node = assert(raft.node { dir = dir, machine = "raft.kv" })
  local client = raft.client { "nobody.example:7101", timeout = "300ms" }
  assert(not client:propose(1))
  local began = now()
  client:close()
  assert(node:close())
  print("closed in", now() - began)
]]

-- A program that closes its Lua state and then keeps running. It is also the
-- name server, and answers "no such name" only after the Lua state is closed.
local HOST = [[
import ctypes, os, select, socket, sys
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind(("127.0.0.1", 53))
lua = ctypes.CDLL(sys.argv[1], ctypes.RTLD_GLOBAL)
call = getattr(lua, "lua_pcallk", None) or lua.lua_pcall
lua.luaL_newstate.restype = ctypes.c_void_p
state = ctypes.c_void_p(lua.luaL_newstate())
lua.luaL_openlibs(state)
assert lua.luaL_loadstring(state, open(sys.argv[2], "rb").read()) == 0
assert call(state, 0, 0, 0, ctypes.c_void_p(0), None) == 0
lua.lua_close(state)
threads = lambda: len(os.listdir("/proc/self/task"))
print("still asked by", threads() - 1)
while threads() > 1:
    if select.select([server], [], [], 0.01)[0]:
        query, sender = server.recvfrom(512)
        server.sendto(query[:2] + b"\x81\x83" + query[4:], sender)
print("went on")
]]

local ALONE = [[cd %s && env DIR=$PWD \
  unshare -m -n sh -e -c '
    mount --bind names /etc/resolv.conf
    ip link set lo up
    ip link add here type veth peer name there
    ip link set there up
    ip link set here up
    ip addr add 10.0.0.1/24 dev here
    ip neigh add 10.0.0.2 lladdr 02:00:00:00:00:02 dev here
    cd "$OLDPWD"
    exec %s' 2>&1]]

-- In this script, the host name of member 1 resolves to three addresses, of
-- which only the last works. Member 2, a client and `join` must all connect.
local THREE = [[
  luaraft="%s scripts/luaraft" dir=%s members=1=three:7441,2=127.0.0.1:7442
  printf '::1 three\n127.9.9.9 three\n127.0.0.1 three\n' > $dir/hosts
  mount --bind $dir/hosts /etc/hosts
  ip link set lo up
  for id in 1 2; do
    $luaraft init --id $id --dir $dir/$id --members $members > /dev/null
  done
  $luaraft serve raft.kv --dir $dir/1 --listen 127.0.0.1:7441 2> $dir/log &
  one=$!
  $luaraft serve raft.kv --dir $dir/2 2> $dir/log & two=$!
  $luaraft propose --to three:7441 --timeout 20s '["add","x",2]'
  $luaraft join --id 3 --dir $dir/3 --to three:7441 > /dev/null; echo $?
  kill $one $two; wait]]

-- In this script, the member's own host name resolves to two addresses. The
-- script sets gai.conf so that the address that is not local comes first.
local OWN = [[
  luaraft="%s scripts/luaraft" dir=%s
  printf '10.0.0.2 two\n127.0.0.1 two\n' > $dir/hosts
  echo 'precedence ::ffff:10.0.0.2/128 100' > $dir/gai.conf
  mount --bind $dir/hosts /etc/hosts
  mount --bind $dir/gai.conf /etc/gai.conf
  ip link set lo up
  ip link add here type veth peer name there
  ip link set there up
  ip link set here up
  ip addr add 10.0.0.1/24 dev here
  getent ahostsv4 two | sed -n 's/ .*STREAM.*//p'
  $luaraft init --id 1 --dir $dir/1 --members 1=two:7441 > /dev/null
  $luaraft serve raft.kv --dir $dir/1 2> $dir/log & one=$!
  $luaraft propose --to 127.0.0.1:7441 --timeout 20s '["add","x",2]'
  kill $one; wait]]

describe("a name that is being looked up", function ()
  local dir

  local function write(name, text)
    whole_file.write(dir .. "/" .. name, text)
  end

  -- Returns the output of 'command' in a private network. DNS lookups go to
  -- the address 'server', and time out after 30 s.
  local function run(command, server)
    dir = Cluster.folder()
    finally(function () Cluster.sh("rm -r " .. dir) end)
    write("close.lua", CLOSE)
    write("host.py", HOST)
    write("names", ("nameserver %s\noptions attempts:1 timeout:30\n")
      :format(server))
    local _, out = Cluster.sh(ALONE:format(dir, command))
    return out
  end

  local function it_alone(name, body)
    it(name, function ()
      if Cluster.sh "unshare -m -n ip link" ~= 0 then
        pending "there is no way here to make a network"
        return
      end
      body()
    end)
  end

  it_alone("keeps neither a member nor a client from ending", function ()
    local out = run(LUA .. " $DIR/close.lua", "10.0.0.2")
    local us = tonumber(out:match "closed in%s+(%d+)")
    assert.is_true(us ~= nil and us < 15e6, out)
  end)

  it_alone("may have several addresses, of which one works", function ()
    dir = Cluster.folder()
    finally(function () Cluster.sh("rm -r " .. dir) end)
    write("run.sh", THREE:format(LUA, dir))
    local code, out = Cluster.sh(("unshare -m -n sh %s/run.sh"):format(dir))
    assert.same({ 0, "2\n0\n" }, { code, out })
  end)

  it_alone("may have addresses of other computers, too", function ()
    dir = Cluster.folder()
    finally(function () Cluster.sh("rm -r " .. dir) end)
    write("run.sh", OWN:format(LUA, dir))
    local code, out = Cluster.sh(("unshare -m -n sh %s/run.sh"):format(dir))
    assert.same({ 0, "10.0.0.2\n127.0.0.1\n2\n" }, { code, out })
  end)

  it_alone("may end after Lua was closed #once", function ()
    local out = run(("/usr/bin/python3 $DIR/host.py %s $DIR/close.lua")
      :format(LIBRARY), "127.0.0.1")
    assert.matches("closed in.*still asked by [12]\nwent on", out)
  end)
end)

describe("a lookup that takes longer than a dial may #slow", function ()
  it("still lets a client connect", function ()
    local cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
    finally(function () cluster:close() end)
    cluster:start(1)
    local file = cluster.dir .. "/addresses"
    whole_file.write(file, cluster.host)
    cluster:preload("one_name", "SPEC_SLOW_NAME=1 SPEC_ADDRESSES=" .. file)
    local code, out = Cluster.sh(
      ([[%s %s propose --to raft.test:%s --timeout 30s '["set","x",1]']])
        :format(cluster.environment, Cluster.COMMAND,
          cluster.addresses[1]:match "%d+$"))
    assert.equal(0, code, out)
  end)
end)
