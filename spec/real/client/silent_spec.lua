-- SPDX-License-Identifier: MIT
--
-- Tests raft.client against servers that accept connections but never respond,
-- like a stopped process or a crashed computer.

local Cluster = require "spec.real.cluster"
local probe = require "raft.probe"
local raft = require "raft"

describe("a client of a server that never answers", function ()
  local host, listener, client

  before_each(function ()
    host = Cluster.host()
    listener = probe.socket_listen(host, 7101)
  end)

  after_each(function ()
    client:close()
    probe.socket_close(listener)
  end)

  -- Returns the check of a call's results.
  local function ends_by_deadline(module)
    client = require(module) { host .. ":7101", timeout = "500ms" }
    local function silent(code, text, ok, message, got)
      assert.is_nil(ok)
      assert.equal(code, got)
      assert.truthy(message:find(text, 1, true), message)
      assert.truthy(message:find(host .. ":7101: no response", 1, true),
        message)
    end
    local read = "the deadline passed before a response arrived: "
    silent("timeout", read, client:query { "get", "x" })
    silent("unreachable", "nothing was sent: ", client:propose { "set", 1 })
    silent("timeout", read, client:status(1))
    return silent, read
  end

  it("tells of a cancelled command without running its loop", function ()
    client = require "raft.client" { host .. ":7101", session = false }
    local call, peer = client:send_propose "doomed", nil
    repeat
      assert.is_false(call:is_done())
      client:step "1ms"
      peer = peer or probe.socket_accept(listener, 0)
    until peer and (probe.socket_receive(peer, 0) or ""):find "doomed"
    call:cancel()
    local bytes = probe.socket_receive(peer, 5000)
    probe.socket_close(peer)
    assert.matches("cancel", bytes or "nothing")
  end)

  it("ends each call of raft.plain by its deadline #once", function ()
    ends_by_deadline "raft.plain"
  end)

  it("ends each call by its deadline, in all three calling styles", function ()
    local silent, read = ends_by_deadline "raft.client"
    local told = 0
    client:query({ "get", "x" }, function (...)
      told = told + 1
      silent("timeout", read, ...)
    end)
    client:go(function ()
      silent("timeout", read, client:query { "get", "x" })
      told = told + 1
    end)
    client:run()
    assert.equal(2, told)
  end)

  it("without a session reports a proposal's outcome as unknown", function ()
    client = raft.client { host .. ":7101", timeout = "1s",
      session = false }
    local ok, message, code = client:propose { "set", "x", 1 }
    assert.same({ "timeout", "the deadline passed, the outcome is unknown" },
      { code, message, ok })
  end)

  it("without a session still takes a late answer", function ()
    client = raft.client { host .. ":7101", timeout = "60s", session = false }
    local sockets, result = {}, nil
    client:propose("first", function (_, answer) result = answer end)
    while #sockets < 2 and not result do
      client:propose("later", function () end)
      client:step "20ms"
      sockets[#sockets + 1] = probe.socket_accept(listener, 0) or nil
    end
    probe.socket_send(sockets[1], "\148\1\1\192\7") -- [1, 1, nil, 7]
    while not result do
      client:step "20ms"
    end
    assert.equal(7, result)
    probe.socket_close(sockets[1])
    probe.socket_close(sockets[2])
  end)

  it("replaces the silent connection", function ()
    client = raft.client { host .. ":7101", timeout = "60s" }
    local call = client:send_query { "get", "x" }
    local first, second
    while not call:is_done() and not second do
      client:step "20ms"
      if not first then
        first = probe.socket_accept(listener, 0)
      else
        second = probe.socket_accept(listener, 0)
      end
    end
    assert.is_number(second)
    local bytes
    repeat
      bytes = probe.socket_receive(first, 60000)
    until not bytes or bytes == ""
    assert.equal("", bytes) -- the client has closed the connection
    probe.socket_close(first)
    probe.socket_close(second)
  end)
end)
