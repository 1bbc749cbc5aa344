-- SPDX-License-Identifier: MIT
--
-- Switches on the known bugs of core/replica (spec/bugs), to show that the
-- other replica specs would detect them. Needs the build of scripts/bugs.

local harness = require "spec.support.harness"
local probe = require "raft.probe"
local wal_harness = require "spec.support.wal_harness"

local describe_bugs = probe.bugs and describe
  or function () end

describe_bugs("replica: a member that has the bug", function ()
  after_each(function ()
    probe.set_bug(nil)
  end)

  it("no_deduplication applies a repeated command again", function ()
    probe.set_bug "no_deduplication"
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    local session = client:open_session()
    -- Send both attempts in one batch. Otherwise the leader would find the
    -- first in its log and not append the second.
    client:propose("once", session, 1, 1)
    client:propose("once", session, 1, 1)
    cluster:settle()
    assert.same({ "once", "once" }, harness.applied(cluster, 1))
  end)

  it("apply_proposes applies what nobody proposed", function ()
    probe.set_bug "apply_proposes"
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    local session = client:open_session()
    client:apply("once", session, 1, 1)
    cluster:run(1e5)
    assert.same({ "once", "once" }, harness.applied(cluster, 1))
  end)

  it("snapshot_ahead_of_index applies commands twice", function ()
    probe.set_bug "snapshot_ahead_of_index"
    local cluster = harness.new { limits = { snapshot_bytes = 2000,
      apply_entries = 4 } }
    cluster:bare_machine(1, true)
    harness.fill(cluster, 1, 40)
    cluster:bare_machine(1, false)
    for _, has_database in ipairs { true, false } do
      cluster:kill(1)
      cluster:keep_machine(1, has_database)
      cluster:start(1)
      cluster:run(3e6)
    end
    assert.is_true(#harness.applied(cluster, 1) > 40)
  end)

  -- With the bug, the peers accept the wiped member's greeting. The wipe is
  -- still detected, because the member's log lacks writes that the peers know
  -- it made.
  it("wiped_accepted greets a wiped member", function ()
    probe.set_bug "wiped_accepted"
    local cluster = harness.new { members = 3 }
    cluster:run(3e6)
    cluster:wipe(3)
    assert(cluster:init(3))
    cluster:start(3)
    cluster:run(3e6)
    assert.same({ "stopped", "rolled_back" }, { (select(1, cluster:state(3))),
      (select(2, cluster:state(3))) })
  end)

  it("position_not_stored forgets what it knew of others", function ()
    probe.set_bug "position_not_stored"
    local log, disk = wal_harness.fresh { start = 1 }
    log:persist_peer(1, 2, 1002)
    disk:drain()
    log:note(2, 90, 5)
    wal_harness.close(log, disk)
    assert.same({ 0, 0 }, { wal_harness.opened(disk, { start = 2 }):noted(2) })
  end)
end)
