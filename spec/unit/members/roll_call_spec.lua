-- SPDX-License-Identifier: MIT
--
-- Tests the step that follows a roll call (core/replica/members/change.c).

local harness = require "spec.support.harness"
local members = require "spec.support.members_harness"

local SECOND = 1e6
local SPARE = 4

-- Kills a voter, and runs until the roll call lacks only the answer of the
-- spare, whose disk is held. Returns the cluster and its leader.
local function begin_replacement()
  local cluster = harness.new { members = 4, voters = 3,
    replace_after_us = 2 * SECOND }
  local leader = harness.leader(cluster, 3)
  harness.client(cluster, leader):send("set_self",
    { SPARE, "learner", members.address(SPARE) })
  cluster:run(SECOND)
  cluster:round_trip(SPARE, leader, 100) -- its probes show that it is ready
  cluster:run(3 * SECOND)
  local last = cluster:status(leader).last
  cluster:kill(leader % 3 + 1)
  cluster:hold_disk(SPARE, true)
  for _ = 1, 500 do
    cluster:run(SECOND / 50)
    if cluster:status(leader).commit > last then
      return cluster, leader
    end
  end
  error "no roll call"
end

describe("replica: a leader that replaces a voter", function ()
  it("stops with no_memory if it cannot write the configuration", function ()
    local stops = 0
    for nth = 1, 10 do
      local cluster, leader = begin_replacement()
      cluster:hold_disk(leader, true) -- so that the log has no batch to reuse
      harness.client(cluster, leader):propose "being written"
      cluster:settle()
      cluster:fail_memory(leader, nth, 1)
      cluster:hold_disk(SPARE, false)
      cluster:settle()
      local state, code, text = cluster:state(leader)
      if state ~= "up" then
        assert.equal("no_memory", code, text)
        stops = stops + 1
      end
    end
    assert.is_true(stops > 0)
  end)
end)
