-- SPDX-License-Identifier: MIT
--
-- Tests the request read_log, which returns log entries
-- so that the dry run of an upgrade can replay them.

local harness = require "spec.support.harness"

describe("replica: read_log", function ()
  it("sends no entry that may still be replaced", function ()
    local cluster = harness.new { members = 3 }
    local leader = harness.leader(cluster, 3)
    local client = harness.client(cluster, leader)
    client:apply "applied"
    local applied = cluster:status(leader).applied
    harness.cut_off(cluster, leader, true)
    client:propose "open"
    client:propose "open"
    cluster:settle()
    assert.equal(applied + 2, cluster:status(leader).last)
    local entries = client:order("read_log", { applied }).result
    assert.equal(1, #entries)
    assert.matches("applied$", entries[1])
    assert.equal("not_found", client:order("read_log", { applied + 2 }).code)
  end)

  it("serves one request at a time, and lets the member close", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    client:apply "applied"
    cluster:hold_disk(1, true)
    assert.is_nil(client:order("read_log", { 1 }))
    assert.equal("overloaded", client:order("read_log", { 1 }).code)
    cluster:close(1)
    cluster:hold_disk(1, false)
    cluster:settle()
    assert.equal("closed", (cluster:state(1)))
  end)
end)
