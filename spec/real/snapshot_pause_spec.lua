-- SPDX-License-Identifier: MIT
--
-- A real leader that cannot fork would have to pause to copy its state. So
-- it skips the snapshot, and only its followers take that snapshot.

local Cluster = require "spec.real.cluster"

describe("real: a leader that would have to copy a large state", function()
  -- The leader may transfer leadership in order to take a snapshot later. This
  -- spec does not require a transfer, because on an overloaded computer no
  -- follower may be ready to take over.
  it("skips a snapshot, and is compared at a later one", function()
    local cluster = Cluster.new { count = 3, member = {
      machine = "spec/real/machines/slow_copy.lua", sandbox = false,
      limits = { snapshot_bytes = "16KiB", snapshot_pause = 1 } } }
    local client = cluster:client { timeout = "60s" }
    finally(function()
      client:close()
      cluster:close()
    end)
    for id = 1, 3 do
      cluster:start(id)
    end
    local _, count = assert(client:propose "grow")
    local function write_until(what, holds)
      return cluster:wait(what, function()
        count = count + 1
        assert.same({ true, count }, { client:propose(("x"):rep(2000)) })
        return holds()
      end)
    end

    local skipped = write_until("a skipped snapshot", function()
      for id = 1, 3 do
        local index = cluster:log_of(id):match "snapshot_skipped index=(%d+)"
        if index then
          return { id = id, index = tonumber(index) }
        end
      end
    end)
    write_until("a comparison of that member's state", function()
      local status = cluster:status(skipped.id)
      return status and status.state_compared_index > skipped.index
    end)
  end)
end)
