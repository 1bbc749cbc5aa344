-- SPDX-License-Identifier: MIT
--
-- Tests the first call of a client whose connection has ended during a pause.

local Cluster = require "spec.real.cluster"

local function specs(module, tls)
  local cluster, client

  before_each(function ()
    cluster = Cluster.new { count = 1, tls = tls,
      member = { machine = "raft.kv" } }
    cluster:start_all()
    cluster:ready()
    client = cluster:client({ session = false }, module)
    assert(client:propose { "add", "x", 1 })
  end)

  after_each(function ()
    client:close()
    cluster:close()
  end)

  local function restart(signal)
    cluster:kill(1, signal)
    cluster:wait_end(1)
    cluster:start(1)
    cluster:ready()
  end

  -- Without a session, an attempt on the old connection could not be repeated.
  it("sends its next command on a new one", function ()
    for count, signal in ipairs { "TERM", "KILL" } do
      restart(signal)
      assert.same({ true, count + 1 }, { client:propose { "add", "x", 1 } })
    end
  end)

  if module == "raft.client" then
    it("does so if an unread answer precedes the end", function ()
      local call = client:send_query({ "get", "x" }, { wait = "1min" })
      cluster:kill(1, "STOP")
      client:step "1ms"
      cluster:kill(1, "CONT")
      cluster:wait("the answer", function ()
        return cluster:status(1).queries.ok
      end)
      restart "TERM"
      assert.same({ true, 2 }, { client:propose { "add", "x", 1 } })
      assert.same({ true, 1 }, { call:wait() })
    end)
  end
end

for _, module in ipairs(Cluster.CLIENTS) do
  describe(module .. " with a closed connection", function () specs(module) end)
end
describe("raft.client with a closed TLS connection", function ()
  specs("raft.client", true)
end)
