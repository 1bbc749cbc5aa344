-- SPDX-License-Identifier: MIT
--
-- Sends hostile input to a running member while a normal client keeps writing.

local Cluster = require "spec.real.cluster"
local helper = require "spec.support.helper"
local probe = require "raft.probe"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"

local PORT = 7101

-- The MessagePack-RPC request [0, 1, "status", []].
local ASK = "\148\0\1\166status\144"

describe("a live port", function ()
  local cluster, sockets

  before_each(function ()
    sockets = {}
  end)

  after_each(function ()
    for _, socket in ipairs(sockets) do
      probe.socket_close(socket)
    end
    cluster:close()
  end)

  local function start(given, environment)
    given.machine = "raft.kv"
    cluster = Cluster.new { count = 1, member = given }
    cluster.environment = environment or cluster.environment
    cluster:start_all()
    cluster:ready()
  end

  local function memory_kib()
    local text = whole_file.read("/proc/" .. cluster.pids[1] .. "/status")
    return tonumber(text:match "VmRSS:%s+(%d+)")
  end

  -- Sends the generated inputs with the numbers 'first' to 'last', reconnecting
  -- when necessary.
  local function attack(first, last)
    local socket, said
    for i = first, last do
      if socket == nil then
        socket = assert(probe.socket_connect(cluster.host, PORT))
        said = 0
      end
      -- hostile_input(seed, n) must generate n - 1 other inputs before the one
      -- that it returns, so a large n would be slow.
      local taken = probe.socket_send(socket,
        probe.hostile_input(helper.seed * 1000003 + i, 1 + i % 20))
      said = said + 1
      if not taken or said == 8 or probe.socket_receive(socket, 0) == "" then
        probe.socket_close(socket)
        socket = nil
      end
    end
    if socket then
      probe.socket_close(socket)
    end
  end

  it("survives hostile input without disturbing clients", function ()
    local count = helper.full and 100000 or 5000
    start {}
    local client = cluster:client()
    local term = cluster:status(1).term
    attack(1, 1000) -- warm up, so that reused buffers reach their final size
    local before = memory_kib()
    for i = 1001, count, 50 do
      attack(i, i + 49)
      assert.is_true((client:propose { "set", "i", i }))
    end
    client:close()
    local status = cluster:status(1)
    assert.equal(term, status.term)
    assert.equal("leader", status.role)
    assert.is_true(cluster:is_running(1))
    if not probe.is_sanitized() then
      assert.is_true(memory_kib() - before < 8 * 1024,
        ("from %d to %d KiB"):format(before, memory_kib()))
    end
  end)

  it("lets a client in though others hold connections and say nothing",
    function ()
      start { limits = { connections = 4 } }
      for i = 1, 200 do
        sockets[i] = assert(probe.socket_connect(cluster.host, PORT))
      end
      local client = cluster:client()
      assert.is_true((client:propose { "set", "a", 1 }))
      client:close()
      local status = cluster:status(1)
      assert.is_true(status.sockets <= 4 + 64)
      assert.is_true(status.sockets_refused > 100)
    end)

  it("admits an operator when clients use all connection slots", function ()
    start { limits = { connections = 4 } }
    for i = 1, 100 do
      sockets[i] = assert(probe.socket_connect(cluster.host, PORT))
      assert(probe.socket_send(sockets[i], ASK))
      probe.socket_receive(sockets[i], 60000)
    end
    local ok, members = raft.admin(cluster:dir_of(1)):members()
    assert.is_true(ok, members)
  end)

  it("reserves descriptors for its log under too many connections",
    function ()
      start({ limits = { entry_bytes = 4096, segment_bytes = "64KiB" } },
        "ulimit -n 256; ")
      local client = cluster:client()
      finally(function () client:close() end)
      assert.is_true((client:propose { "set", "a", 1 }))
      for i = 1, 400 do
        sockets[i] = assert(probe.socket_connect(cluster.host, PORT))
        if i > 300 then
          local ok, message = client:propose { "set", "a", ("a"):rep(3000) }
          assert.is_true(ok, message)
        end
      end
    end)

  it("accepts connections again after running out of memory #once", function ()
    cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
    local trigger = cluster.dir .. "/no-memory"
    cluster:preload("no_memory", "SPEC_NO_MEMORY=" .. trigger)
    cluster:start_all()
    cluster:ready()
    assert(io.open(trigger, "w")):close()
    for i = 1, 2 do
      sockets[i] = assert(probe.socket_connect(cluster.host, PORT))
      assert(probe.socket_send(sockets[i], ASK))
      assert.matches("leader", probe.socket_receive(sockets[i], 60000))
    end
    assert.is_nil((io.open(trigger)), "no allocation has failed")
    assert.is_true((raft.admin(cluster:dir_of(1)):members()))
  end)

  it("disconnects a client that never reads its answers", function ()
    start { limits = { connection_bytes = 4096, entry_bytes = 4096 } }
    local socket = assert(probe.socket_connect(cluster.host, PORT))
    local ends = Cluster.now() + Cluster.WAIT
    local is_open = true
    while is_open and Cluster.now() < ends do
      is_open = probe.socket_send(socket, ASK:rep(100))
    end
    probe.socket_close(socket)
    assert.is_false(is_open)
    cluster:await_log(1, "which does not read its answers")
    local client = cluster:client()
    assert.is_true((client:propose { "set", "a", 1 }))
    client:close()
  end)

  it("ends a connection that begins with a member's greeting of another "
    .. "cluster", function ()
    start {}
    local socket = assert(probe.socket_connect(cluster.host, PORT))
    -- Send a member's "hello" notification that lacks the cluster id.
    assert(probe.socket_send(socket, "\147\2\165hello\145\130\164role"
      .. "\166member\168protocol\1"))
    local got = probe.socket_receive(socket, 60000)
    probe.socket_close(socket)
    assert.equal("", got)
  end)
end)
