-- SPDX-License-Identifier: MIT
--
-- The faults of defaults = "1.9" excuse no known bug. Only the build that
-- scripts/bugs makes has the bugs; in others, the scenarios must pass.

local probe = require "raft.probe"
local raft = require "raft"

local function check(bug, name, run)
  local scenario = raft.scenario { defaults = "1.9", run = run,
    accept = { "idle_step" } } -- the wiped member may have stopped by itself
  assert.is_true(scenario:run().ok)
  if probe.bugs then
    assert.equal(name, scenario:run { bug = bug }.violation.name)
  end
end

describe("with defaults 1.9, the simulator finds", function()
  it("a follower that accepts a wiped follower", function()
    check("wiped_accepted", "identity", function(cluster)
      local leader = cluster:await_leader()
      local lost = cluster:others(leader)[1]
      cluster:partition(leader, lost)
      assert(cluster:wipe(lost))
      cluster:start(lost)
      cluster:sleep "200ms"
      cluster:kill(lost)
    end)
  end)

  it("an honest disk that is not synced, beside one that lies", function()
    check("skip_sync", "durable_ack", function(cluster)
      cluster:disk(1, { lies = true })
      cluster:client():propose { "set", "x", 1 }
    end)
  end)
end)
