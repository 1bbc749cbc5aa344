-- SPDX-License-Identifier: MIT
--
-- The third snapshot and the log files that a member keeps for luaraft state.

local harness = require "spec.support.harness"
local probe = require "raft.probe"

local SECOND = 1e6

describe("replica: the history", function ()
  local cluster, first

  local function restart()
    cluster:crash(1)
    cluster:start(1)
    cluster:run(2 * SECOND)
  end

  local function status()
    return harness.client(cluster, 1):ask("status", {}).result
  end

  local function kept()
    local list = {}
    for i, name in ipairs(harness.snapshots(cluster, 1)) do
      list[i] = tonumber(name:match "%d+")
    end
    return list
  end

  local function has_entry(index)
    return harness.client(cluster, 1):order("read_log", { index }).code == nil
  end

  local function by_operator(commands)
    harness.fill(cluster, 1, commands)
    return harness.client(cluster, 1):order("snapshot", {}).result.index
  end

  -- As a backup or an upgrade asks for it.
  local function by_product(commands)
    harness.fill(cluster, 1, commands)
    cluster:snapshot(1, true)
    return cluster:status(1).snapshot
  end

  before_each(function ()
    cluster = probe.cluster { members = 1, limits = { snapshot_bytes = 30000,
      retained_entries = 5, segment_bytes = 4096, batch_bytes = 1024 } }
    assert(cluster:init())
    cluster:start(1)
    cluster:run(2 * SECOND)
    first = by_operator(30)
    by_product(10)
    by_product(10)
    assert.equal(first, kept()[1])
  end)

  it("outlasts backups and restarts, with three snapshots", function ()
    restart()
    by_product(10)
    local previous, newest = by_product(1), by_product(1)
    assert.same({ first, previous, newest }, kept())
    assert.is_true(has_entry(first + 1))
    assert.equal(first, harness.client(cluster, 1):order("open_snapshot",
      { previous - 1 }).result.index)
  end)

  it("ends with its log, which an operator's snapshot cuts", function ()
    by_operator(1)
    assert.same({ 2, false }, { #kept(), has_entry(first + 1) })
  end)

  it("is cut by a snapshot that the log's size causes", function ()
    harness.fill(cluster, 1, 1, ("x"):rep(31000))
    assert.is_false(has_entry(first + 1))
  end)

  it("stays bounded if only backups take snapshots", function ()
    for _ = 1, 40 do
      restart()
      by_product(10)
      assert.is_true(status().log_bytes < 2 * 30000 + 5 * 4096)
      assert.is_true(#kept() <= 3)
    end
  end)

  it("never has a snapshot from before version 1", function ()
    cluster:set_source(1, "one")
    local last = cluster:status(1).last
    restart()
    by_product(1)
    by_product(1)
    assert.is_true(kept()[1] > last)
  end)

  it("serves a start if both newer snapshots are damaged", function ()
    local names = harness.snapshots(cluster, 1)
    cluster:crash(1)
    cluster:write(1, names[2], "rot")
    cluster:write(1, names[3], "rot")
    cluster:start(1)
    cluster:run(2 * SECOND)
    assert.equal(50, #cluster:applied(1))
  end)

  it("goes when little space is free, and begins anew later", function ()
    cluster:report_space(1, 1e6)
    cluster:settle()
    assert.equal(3, #kept())
    cluster:report_space(1, 4 * 4096)
    cluster:settle()
    assert.same({ 2, false }, { #kept(), has_entry(first + 1) })
    cluster:run(61 * SECOND)
    by_product(10)
    by_product(10)
    assert.equal(3, #kept())
  end)

  it("goes when the log has no room", function ()
    cluster:set_capacity(1, 1)
    harness.fill(cluster, 1, 8)
    assert.equal(2, #kept())
  end)

  it("gives its room to a snapshot, which then succeeds", function ()
    harness.fill(cluster, 1, 1)
    cluster:set_capacity(1, status().log_bytes)
    assert.equal(cluster:status(1).applied, by_product(0))
    assert.same({ 2, 0 }, { #kept(), status().snapshots_failed })
  end)
end)
