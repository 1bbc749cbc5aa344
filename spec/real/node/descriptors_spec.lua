-- SPDX-License-Identifier: MIT
--
-- The members of one program share its limit on file descriptors.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"
local probe = require "raft.probe"
local whole_file = require "spec.support.whole_file"

local LUA = Cluster.COMMAND:match "%S+"
local FILES = 512
local FIRST, SECOND = 7201, 7202

-- A third member comes and goes, and must leave the budget as it was.
local PROGRAM = [[
local raft, nodes = require "raft", {}
local dir, host = %q, %q
for i = 1, 3 do
  assert(raft.init { id = 1, dir = dir .. "/" .. i, name = "group" .. i,
    members = { host .. ":" .. 7200 + i } })
  nodes[i] = assert(raft.node { dir = dir .. "/" .. i, machine = "raft.kv" })
end
nodes[3]:close()
io.open(dir .. "/ready", "w"):close()
nodes[1]:run()
]]

describe("two members of one program", function ()
  local dir, host, pid, sockets

  local function wait(what, fn)
    local ends = Cluster.now() + Cluster.WAIT
    while not fn() do
      assert(Cluster.now() < ends, "waited in vain for " .. what)
      core.poll({}, {}, 20000)
    end
  end

  -- Returns whether the member has answered with its status.
  local function ask(socket)
    probe.socket_send(socket, select(2, core.encode { 0, 1, "status", {} }))
    local answer = probe.socket_receive(socket, 20000) or ""
    return answer:find "^\148\1\1\192" ~= nil
  end

  local function connect(port)
    sockets[#sockets + 1] = assert(probe.socket_connect(host, port))
    return sockets[#sockets]
  end

  -- Connects clients until one is refused, and returns how many were served.
  local function fill(port)
    local count = 0
    while ask(connect(port)) do
      count = count + 1
    end
    return count
  end

  local function disconnect()
    while #sockets > 0 do
      probe.socket_close(table.remove(sockets))
    end
  end

  local function open_files()
    return tonumber((select(2, Cluster.sh("ls /proc/" .. pid .. "/fd|wc -l"))))
  end

  before_each(function ()
    dir, host, sockets = Cluster.folder(), Cluster.host(), {}
    whole_file.write(dir .. "/main.lua", PROGRAM:format(dir, host))
    pid = select(2, Cluster.sh(("ulimit -n %d; %s %s/main.lua > %s/log 2>&1 & "
      .. "echo $!"):format(FILES, LUA, dir, dir))):match "%d+"
    wait("the members", function ()
      return Cluster.sh("test -e " .. dir .. "/ready") == 0
    end)
  end)

  after_each(function ()
    disconnect()
    Cluster.sh(("kill -9 %s; rm -rf %s"):format(pid, dir))
  end)

  it("share the places for clients, and keep their own for guests", function ()
    local idle = open_files()
    local most = fill(FIRST)
    assert.is_true(most >= 250, tostring(most))
    local guests = fill(SECOND)
    assert.is_true(guests > 0 and guests <= 32, tostring(guests))
    disconnect()
    wait("the sockets to close", function () return open_files() < idle + 4 end)
    assert.is_true(fill(SECOND) >= 250)
  end)

  it("leave descriptors free however many strangers connect", function ()
    local old = { connect(FIRST), connect(SECOND) }
    assert.is_true(ask(old[1]) and ask(old[2]))
    for _, port in ipairs { FIRST, SECOND } do
      for _ = 1, 400 do
        connect(port)
      end
      assert.is_true(ask(connect(port)))
    end
    assert.is_true(ask(old[1]) and ask(old[2]))
    assert.is_true(open_files() < FILES - 32)
  end)
end)
