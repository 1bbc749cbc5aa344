-- SPDX-License-Identifier: MIT
--
-- Tests the sessions of clients that exit.

local Cluster = require "spec.real.cluster"

local function specs(module)
  local cluster

  before_each(function ()
    cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
    cluster:start_all()
    cluster:ready()
  end)

  after_each(function ()
    cluster:close()
  end)

  it("ends with the client", function ()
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
