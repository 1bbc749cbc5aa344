-- SPDX-License-Identifier: MIT
--
-- A leader proposes version 1 of a new cluster, with other code than the
-- members' files have, and dies. A member whose machine has no sources then
-- leads, and applies commands without a version. The returning member must give
-- up the code of its uncommitted entry.

local sim = require "raft.sim"

local SECOND = 1000 * 1000
local OLD = 1 -- the first leader

describe("sim: a version 1 that is never committed", function ()
  local cluster

  local function add_sources(id)
    cluster:kill(id)
    cluster:start(id)
  end

  local function lead(id)
    cluster:transfer(cluster:await_leader(), id)
    cluster:run_for(2 * SECOND)
    assert.equal(id, cluster:leader())
  end

  -- Version 1 waits until a second member has sources.
  before_each(function ()
    cluster = sim.new { seed = 1, members = 3, editions = 1, sourceless = 1,
      calm_us = 0, limits = { retained_entries = 0, cached_bytes = 256 } }
    cluster:start(1)
    cluster:start(2)
    add_sources(OLD)
    cluster:run_for(2 * SECOND)
    lead(OLD)
  end)

  after_each(function ()
    cluster:close()
  end)

  local function propose_alone()
    local last = cluster:status(OLD).last
    cluster:start(3)
    add_sources(3)
    assert(cluster:run_until(function ()
      return cluster:status(OLD).last > last
    end, 5 * SECOND))
    cluster:partition({ OLD }, cluster:others(OLD))
    cluster:run_for(3 * SECOND)
    cluster:kill(OLD)
    lead(2)
  end

  local function write()
    local client = cluster:client()
    client:propose { "set", "x", 1 }
    assert(client:wait().ok)
    assert.equal(0, cluster:status(3).machine_version)
  end

  local function come_back()
    cluster:start(OLD)
    cluster:run_for(SECOND)
    cluster:heal()
    assert(cluster:settle(), (cluster:result().violation or {}).text)
  end

  it("leaves no code behind after a snapshot without commands", function ()
    cluster:snapshot(OLD)
    cluster:run_for(SECOND)
    assert.is_true(cluster:status(OLD).snapshot_index > 0)
    propose_alone()
    write()
    come_back()
  end)

  it("leaves no code behind when a snapshot replaces the log", function ()
    propose_alone()
    write()
    for _, id in ipairs(cluster:others(OLD)) do
      cluster:snapshot(id)
    end
    write()
    come_back()
    assert.equal(1, cluster:result().snapshots_installed)
  end)
end)
