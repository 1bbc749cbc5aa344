-- SPDX-License-Identifier: MIT
--
-- Tests the positions that reveal a directory that was
-- set back. They must cause few writes, and must never make the cluster refuse
-- a healthy member.

local harness = require "spec.support.harness"
local probe = require "raft.probe"

describe("replica: positions", function ()
  it("are written by an idle cluster for two seconds at most", function ()
    local cluster = harness.new { members = 3 }
    local leader = harness.leader(cluster, 3)
    harness.client(cluster, leader):apply "one"
    cluster:run(2e6)
    local before = {}
    for id = 1, 3 do before[id] = cluster:status(id).syncs end
    assert.is_number(before[1])
    cluster:run(2e7)
    for id = 1, 3 do assert.equal(before[id], cluster:status(id).syncs) end
  end)

  -- A link that died with the peer's host shows that only when it is used.
  it("are told again to a peer that connects, with the option peers",
    function ()
      local cluster = harness.new { members = 3, peers = true }
      local status = harness.client(cluster, 2):ask("status", {}).result
      local before = cluster:status(1).messages_sent
      assert(cluster:hear(1, probe.greeting_encode { role = "member",
        member = 2,
        protocol = 1, features = status.features, cluster = status.cluster,
        incarnation = status.incarnation_id, group = 0, machine_hash = 0,
        vm = "C" }))
      cluster:settle()
      assert.equal(before + 1, cluster:status(1).messages_sent)
    end)

  it("refuse no member that has lost nothing, through 100 restarts",
    function ()
      local cluster = harness.new { members = 3 }
      for round = 1, 100 do
        local leader = harness.leader(cluster, 3)
        harness.client(cluster, leader, round):apply "one"
        local id = round % 3 + 1
        cluster:crash(id)
        cluster:start(id)
        cluster:run(2e6)
        assert.equal("up", (cluster:state(id)))
      end
    end)
end)
