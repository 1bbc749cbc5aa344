-- SPDX-License-Identifier: MIT
--
-- Tests the sessions of clients that write rarely or that exit.

local Cluster = require "spec.real.cluster"

describe("the session of a client", function ()
  local cluster

  local function start(expire)
    cluster = Cluster.new { count = 1, member = { machine = "raft.kv",
      limits = { session_expire_us = expire } } }
    cluster:start_all()
    cluster:ready()
  end

  after_each(function ()
    cluster:close()
  end)

  it("is replaced when it has expired between two commands", function ()
    start "200ms"
    local client = cluster:client()
    for i = 1, 3 do
      assert.same({ true, i }, { client:propose { "add", "n", 1 } })
      Cluster.sh "sleep 0.3"
    end
    client:close()
  end)

  it("ends with the client", function ()
    start "1h"
    local client, other = cluster:client(), cluster:client()
    assert(client:propose { "set", "x", 1 })
    assert.equal(1, select(2, assert(other:status(1))).sessions)
    client:close()
    cluster:wait("the session to end", function ()
      return select(2, assert(other:status(1))).sessions == 0
    end)
    other:close()
  end)
end)
