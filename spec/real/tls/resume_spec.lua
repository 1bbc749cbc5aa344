-- SPDX-License-Identifier: MIT
--
-- What raft.plain does with a handshake that a call's deadline has interrupted.

local Cluster = require "spec.real.cluster"
local socket = require "socket"

describe("raft.plain after a timeout in a handshake #all", function()
  local getaddrinfo = socket.dns.getaddrinfo
  local cluster, client, dials

  before_each(function()
    cluster = Cluster.new { count = 1, tls = true,
      member = { machine = "raft.kv" } }
    cluster:start_all()
    cluster:ready()
    client, dials = cluster:client({}, "raft.plain"), 0
    socket.dns.getaddrinfo = function(host)
      dials = dials + 1
      return getaddrinfo(host)
    end
    cluster:kill(1, "STOP")
    assert.is_nil((client:status(1, { timeout = "200ms" })))
  end)

  after_each(function()
    socket.dns.getaddrinfo = getaddrinfo
    cluster:kill(1, "CONT")
    client:close()
    cluster:close()
  end)

  it("finishes it in the next call", function()
    cluster:kill(1, "CONT")
    assert(client:status(1))
    assert.equal(1, dials)
  end)

  it("gives it no third chance", function()
    assert.is_nil((client:status(1, { timeout = "200ms" })))
    cluster:kill(1, "CONT")
    assert(client:status(1))
    assert.equal(2, dials)
  end)
end)
