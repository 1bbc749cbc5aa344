-- SPDX-License-Identifier: MIT
--
-- A leader proposes version 1 of a new cluster, with other code than the
-- members' files have, and dies. The others apply commands without a version.
-- The returning member must give up the code of its uncommitted entry.

local sim = require "raft.sim"

local SECOND = 1000 * 1000

describe("sim: a version 1 that is never committed", function ()
  local cluster, old

  -- The file name of member 3 holds version 1 back until that member restarts.
  before_each(function ()
    cluster = sim.new { seed = 1, members = 3, format = 2, editions = 1,
      renamed = 3, calm_us = 0,
      limits = { retained_entries = 0, cached_bytes = 256 } }
    cluster:start(1)
    cluster:start(2)
    old = cluster:await_leader()
    cluster:start(3)
    cluster:run_for(2 * SECOND)
  end)

  after_each(function ()
    cluster:close()
  end)

  local function propose_alone()
    local last = cluster:status(old).last
    cluster:kill(3)
    cluster:start(3)
    assert(cluster:run_until(function ()
      return cluster:status(old).last > last
    end, 5 * SECOND))
    cluster:partition({ old }, cluster:others(old))
    cluster:run_for(3 * SECOND)
    cluster:kill(old)
  end

  local function write()
    local client = cluster:client()
    client:propose { "set", "x", 1 }
    assert(client:wait().ok)
    assert.equal(0, cluster:status(3).machine_version)
  end

  local function come_back()
    cluster:start(old)
    cluster:run_for(SECOND)
    cluster:heal()
    assert(cluster:settle(), (cluster:result().violation or {}).text)
  end

  it("leaves no code behind after a snapshot without commands", function ()
    cluster:snapshot(old)
    cluster:run_for(SECOND)
    assert.is_true(cluster:status(old).snapshot_index > 0)
    propose_alone()
    write()
    come_back()
  end)

  it("leaves no code behind when a snapshot replaces the log", function ()
    propose_alone()
    write()
    for _, id in ipairs(cluster:others(old)) do
      cluster:snapshot(id)
    end
    write()
    come_back()
    assert.equal(1, cluster:result().snapshots_installed)
  end)
end)
