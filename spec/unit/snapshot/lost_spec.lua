-- SPDX-License-Identifier: MIT
--
-- A snapshot can show that its sender lacks committed entries.

local false_leader = require "spec.support.false_leader"
local harness = require "spec.support.harness"

-- Sends a follower a snapshot that ends after its log, with a term that is
-- 'older' terms before that of its committed entries. Returns the cluster, the
-- follower and its commit index.
local function receive(older)
  local cluster = harness.new { members = 3 }
  local leader = harness.leader(cluster, 3)
  local follower = leader % 3 + 1
  local other = 6 - leader - follower
  harness.fill(cluster, leader, 5)
  cluster:run(1e6)
  cluster:snapshot(other)
  cluster:cut(leader, follower, true)
  cluster:cut(leader, other, true)
  local before = cluster:status(follower)
  false_leader.new(cluster, other, follower):send_snapshot(before.commit + 10,
    before.term - older)
  return cluster, follower, before.commit
end

describe("replica: a snapshot that ends after the log", function ()
  it("is installed if it can contain the committed entries", function ()
    local cluster, follower, commit = receive(0)
    assert.equal(commit + 10, cluster:status(follower).applied)
  end)

  it("stops the member if its term is older than theirs", function ()
    local cluster, follower = receive(1)
    cluster:run(2e6)
    local state, code, text = cluster:state(follower)
    assert.same({ "stopped", "lost_commits" }, { state, code }, text)
    assert.same({}, harness.snapshots(cluster, follower))
  end)
end)
