-- SPDX-License-Identifier: MIT
--
-- Tests the sessions of clients that write rarely or that exit.

local Cluster = require "spec.real.cluster"

local function specs(module)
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
    local client = cluster:client(nil, module)
    local replaced = 0
    local function count()
      return select(2, assert(client:query { "get", "n" })) or 0
    end
    -- Adds 1. This may fail if the member stalls: the client then resends the
    -- command, finds its session expired, and must report an unknown outcome.
    local function add()
      local before = count()
      local ok, result = client:propose { "add", "n", 1 }
      assert.equal(ok and before + 1 or "the session has expired; the command"
        .. " may have been applied before", result)
      return ok
    end
    cluster:wait("two sessions to be replaced", function ()
      cluster:wait("a command that leaves a session open", add)
      local expired = Cluster.now() + 0.3
      cluster:wait("the session to expire", function ()
        return Cluster.now() > expired
      end)
      replaced = replaced + (add() and 1 or 0)
      return replaced == 2
    end)
    client:close()
  end)

  it("ends with the client", function ()
    start "1h"
    local client, other = cluster:client(nil, module), cluster:client()
    assert(client:propose { "set", "x", 1 })
    -- The number of sessions is not known in advance. If the member was slow,
    -- the client has repeated open_session, and so opened a second session.
    local before = select(2, assert(other:status(1))).sessions
    client:close()
    cluster:wait("the session to end", function ()
      return select(2, assert(other:status(1))).sessions == before - 1
    end)
    other:close()
  end)
end

for _, module in ipairs(Cluster.CLIENTS) do
  describe("the session of " .. module, function () specs(module) end)
end
