-- SPDX-License-Identifier: MIT
--
-- Waits for moments inside the protocol on real processes.

local Runs = require "spec.real.chaos_runs"

describe("luaraft chaos #once", function()
  it("sends a snapshot, and waits for the moments of that", function()
    local runs = Runs.new()
    finally(function() runs:close() end)
    local code, out = runs:run(runs:scenario("behind", [[
      return raft.scenario { run = function(cluster)
        cluster:await_moment "leader"
        local client = cluster:client { timeout = "30s" }
        client:propose { "set", "x", 0 }
        local late = cluster:others(cluster:await_leader())[1]
        cluster:kill(late)
        for n = 1, 3 do client:propose { "set", "x", n } end
        for _, id in ipairs(cluster:others(late)) do
          assert(cluster:wait_until(function()
            return cluster:status(id).applied
              == cluster:status(cluster:await_leader()).last
          end))
          assert(cluster:snapshot(id))
          local status = cluster:status(id)
          assert(status.log_base == status.snapshot_index - 1)
        end
        cluster:slow_link(cluster:others(late), late, "300ms")
        cluster:restart(late)
        assert(cluster:await_moment "snapshot_half_sent" == late)
        cluster:await_moment("snapshot_installed", late)
      end }]]) .. " --level info")
    assert.equal(0, code, out)
  end)

  it("is inconclusive if the fault lands after its moment", function()
    local runs = Runs.new()
    finally(function() runs:close() end)
    local code, out = runs:run(runs:scenario("late", [[
      return raft.scenario { members = 1,
        run = function(cluster)
          cluster:await_moment "leader"
          repeat until (cluster:status(1).commit or 0) > 1 -- that is no wait
          -- Another thread of the member has yet to write that commit's record.
          for _ = 1, 500 do cluster:status(1) end
          cluster:kill(1)
        end }]]))
    assert.equal(3, code, out)
    assert.matches("late.lua:4: cluster:await_moment came too late", out)
  end)

  -- A spare delays the script until member 1 answers, which is usually after
  -- the first election. The result must be the same if it is not.
  it("does not find the election that await_leader has returned", function()
    local runs = Runs.new()
    finally(function() runs:close() end)
    local code, out = runs:run(runs:scenario("early", [[
      return raft.scenario { members = 1,
        sim_options = { spares = 1 }, run = function(cluster)
          cluster:await_leader()
          cluster:await_moment("leader", "100ms")
        end }]]))
    assert.equal(1, code, out)
    assert.matches('expected "leader" within 100ms, got none', out, 1, true)
  end)
end)
