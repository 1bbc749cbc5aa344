-- SPDX-License-Identifier: MIT
--
-- Simulated members run a machine that replays differently. The simulator's own
-- checks are off, so the members must find that by themselves.

local raft = require "raft"

describe("sim: a machine that replays differently", function ()
  local function alarms(fault, takes_snapshots)
    local found
    local result = raft.scenario({
      members = 3, machine = "spec/real/machines/memoised.lua",
      sim_options = { checks = 0, keep_traces = 100000 },
      run = function (cluster)
        local client = cluster:client()
        client:propose "day"
        cluster:sleep "1s"
        if takes_snapshots then
          for id = 1, 3 do
            cluster:snapshot(id)
          end
        end
        cluster:sleep "1s"
        client:propose "day"
        cluster:sleep "2s"
        for id = 1, 3 do
          cluster[fault](cluster, id)
          cluster:restart(id)
        end
        cluster:sleep "3s"
        found = #cluster:events "a replay of the entries"
      end,
    }):run { seed = 1 }
    assert.is_nil(result.violation)
    return found
  end

  for _, fault in ipairs { "kill", "crash" } do
    it("is found by every member after a " .. fault, function ()
      assert.equal(3, alarms(fault, true))
    end)
  end

  it("raises no alarm while its replay is right", function ()
    assert.equal(0, alarms("kill", false))
  end)
end)
