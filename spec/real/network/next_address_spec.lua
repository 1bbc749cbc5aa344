-- SPDX-License-Identifier: MIT
--
-- Tests which address of a peer a member tries next after a failed connection.

local Cluster = require "spec.real.cluster"
local probe = require "raft.probe"

describe("a member that greeted with another address", function ()
  local cluster, hello

  before_each(function ()
    cluster = Cluster.new { count = 2, member = { machine = "raft.kv" } }
    cluster:start(1)
    hello = cluster:greeting(1, 2)
    -- Append the field 'address' to the map that ends the encoded greeting, and
    -- increment the map's element count.
    local other = cluster.host .. ":7103"
    hello = hello:gsub("(hello\145)(.)", function (head, map)
      return head .. string.char(map:byte() + 1)
    end, 1) .. "\167address" .. string.char(160 + #other) .. other
  end)

  after_each(function () cluster:close() end)

  it("is tried there although an attempt was in progress", function ()
    local sockets = { old = probe.socket_listen(cluster.host, 7102),
      new = probe.socket_listen(cluster.host, 7103) }
    finally(function ()
      for _, socket in pairs(sockets) do
        probe.socket_close(socket)
      end
    end)
    local attempt = assert(probe.socket_accept(sockets.old, 30000))
    sockets.own = assert(probe.socket_connect(cluster.host, 7101))
    assert(probe.socket_send(sockets.own, hello))
    assert.matches("hello", probe.socket_receive(sockets.own, 30000))
    probe.socket_close(attempt)
    sockets.next = assert(probe.socket_accept(sockets.new, 30000), "no attempt")
  end)

  it("is tried there and at its configured address in turns", function ()
    local code, out = Cluster.sh(("/usr/bin/python3 "
      .. "spec/fixture/two_listeners.py %s %s"):format(cluster.host,
        (hello:gsub(".", function (c) return ("%02x"):format(c:byte()) end))))
    assert.same({ 0, "7103 7102 7103\n" }, { code, out })
  end)
end)
