-- SPDX-License-Identifier: MIT
--
-- A hostile peer greets as a cluster member, and then sends invalid messages.
-- The real member must close the connection, log one line and keep running.

local Cluster = require "spec.real.cluster"
local probe = require "raft.probe"

describe("a connection that greets as a member", function ()
  local cluster, socket

  before_each(function ()
    -- Member 2 never runs, so that the spec can impersonate it.
    cluster = Cluster.new { count = 2, member = { machine = "raft.kv" } }
    cluster:start(1)
    socket = cluster:greet(1, 2)
  end)

  after_each(function ()
    probe.socket_close(socket)
    cluster:close()
  end)

  local function pre_vote(group)
    return probe.message_encode({ kind = "message", now = 0, wall = 0,
      random = 0, message = { kind = "pre_vote", from = 2, to = 1, term = 9,
        last_index = 1, last_term = 1 } }, group, {})
  end

  -- Sends heartbeats of term 8 until the member adopts that term. The member
  -- ignores a peer until it has durably stored that peer's incarnation.
  local function await_acceptance()
    local bytes = probe.message_encode({ kind = "message", now = 0, wall = 0,
      random = 0, message = { kind = "append", from = 2, to = 1, term = 8,
        previous_index = 99, previous_term = 8 } }, 0, {})
    cluster:wait("a heartbeat to be accepted", function ()
      assert(probe.socket_send(socket, bytes))
      return cluster:status(1).term == 8
    end)
  end

  local function is_dropped(bytes, code)
    -- Send repeatedly, because the member ignores a peer's messages until it
    -- has durably stored the id of the peer's data directory (its incarnation).
    cluster:wait("the end of the connection", function ()
      probe.socket_send(socket, bytes)
      return probe.socket_receive(socket, 20) == ""
    end)
    local line = "replica.malformed peer=2 code=" .. code .. "\n"
    cluster:wait("the line", function ()
      return cluster:log_of(1):find(line, 1, true)
    end)
    local log = cluster:log_of(1)
    assert.equal(1, select(2, log:gsub("replica%.malformed", "")), log)
    assert.equal(1, cluster:status(1).messages_refused)
  end

  it("is accepted if its messages are valid", function ()
    assert(probe.socket_send(socket, pre_vote(0)))
    await_acceptance()
    assert.is_nil(probe.socket_receive(socket, 0))
    assert.equal(0, cluster:status(1).messages_refused)
  end)

  it("is not replaced by one that was meant for another member", function ()
    local to_3 = cluster:greeting(1, 2)
      :gsub("hello\145\138", "hello\145\139\162to\3")
    local other = assert(probe.socket_connect(cluster.host,
      tonumber(cluster.addresses[1]:match "%d+$")))
    finally(function () probe.socket_close(other) end)
    assert(probe.socket_send(other, to_3))
    assert.matches("hello", probe.socket_receive(other, Cluster.WAIT * 1000))
    await_acceptance()
    assert.is_nil(probe.socket_receive(socket, 0))
  end)

  it("names the member that it is meant for", function ()
    local listener = assert(probe.socket_listen(cluster.host,
      tonumber(cluster.addresses[2]:match "%d+$")))
    finally(function () probe.socket_close(listener) end)
    local dialled = assert(probe.socket_accept(listener, Cluster.WAIT * 1000))
    local greeting = probe.socket_receive(dialled, Cluster.WAIT * 1000)
    probe.socket_close(dialled)
    assert.matches("\162to\2", greeting)
  end)

  it("is closed after an invalid message", function ()
    is_dropped("\193", "malformed")
  end)

  it("is closed if a message announces an excessive size",
    function ()
      is_dropped("\147\2\164raft\198\255\255\255\255", "malformed")
    end)

  it("is ended when a damaged length swallows what follows", function ()
    is_dropped("\147\2\164raft\198\0\15\255\255" .. pre_vote(0),
      "malformed")
  end)

  it("is closed when a damaged length swallows larger messages", function ()
    is_dropped("\147\2\164raft\198\0\31\255\255"
      .. pre_vote(0):rep(18), "malformed")
  end)

  it("may send a large message in small segments", function ()
    await_acceptance()
    local payload = ("x"):rep(60000)
    local entry = probe.entry_encode({ kind = "command", group = 0, term = 9,
      index = 100, payload_checksum = probe.checksum(payload, 0) }, payload)
    local bytes = probe.message_encode({ kind = "message", now = 0, wall = 0,
      random = 0, message = { kind = "append", from = 2, to = 1, term = 9,
        previous_index = 99, previous_term = 9, entry_count = 1,
        entries = { { term = 9, kind = "command", size = #entry } } } }, 0,
      { entry })
    for first = 1, #bytes, 536 do
      assert(probe.socket_send(socket, bytes:sub(first, first + 535)))
      assert.is_nil(probe.socket_receive(socket, 2))
    end
    cluster:wait("its term", function ()
      return cluster:status(1).term == 9
    end)
  end)

  it("is closed if it sends a client request", function ()
    is_dropped("\148\0\1\166status\144", "malformed")
  end)

  it("is ended for a wrong checksum", function ()
    local bytes = pre_vote(0)
    is_dropped(bytes:sub(1, -2)
      .. string.char((bytes:byte(-1) + 1) % 128), "corrupt")
  end)

  it("is ended for a message of another group", function ()
    is_dropped(pre_vote(5), "malformed")
  end)
end)
