-- SPDX-License-Identifier: MIT
--
-- With each known read bug switched on, the simulator must report a stale read
-- for some seed.

local probe = require("raft.probe")
local sim = require("raft.sim")

local BUGS = probe.bugs
  and { "read_without_round", "read_before_noop", "read_old_round" } or {}

-- The first seed to try, for bugs that few seeds expose.
local FIRST = { read_old_round = 438 }

describe("sim: stale reads", function()
  for _, bug in ipairs(BUGS) do
    it("are found with " .. bug, function()
      local reads = sim.mix(sim.profiles.reads, { bug = bug })
      local cut_off = sim.mix(sim.profiles.partitions, {
        members = 5, clients = 10, burst = 3, reads = 600, keys = 1,
        operation_us = 20000, heartbeat_us = 40000, election_us = 80000,
        election_spread_us = 60000, check_quorum_us = 400000,
        fault_us = 80000, fault_length_us = 600000, isolate = 5, pause = 5,
        bug = bug,
      })
      for seed = FIRST[bug] or 1, 3000 do
        for _, options in ipairs { cut_off, reads } do
          local result = sim.run(sim.mix(options, { seed = seed }))
          if not result.ok then
            assert.equal("linearizable", result.violation.name)
            return
          end
        end
      end
      error("3000 seeds, and no stale read was found")
    end)
  end

  -- Leadership moves while the answers to the latest round are on a slow link.
  local LATE_ANSWERS = { members = 3, clients = 20, reads = 700,
    keys = 1, operation_us = 60000, deadline_us = 100000, heartbeat_us = 500000,
    election_us = 1500000, check_quorum_us = 3000000, sync_max_us = 1000,
    fault_us = 40000, fault_length_us = 200000, transfer = 10, slow_link = 20,
    one_way = 5, slow_link_us = 900000, duration_us = 6000000, calm_us = 0 }

  if probe.bugs then
    it("are found with read_joins_begun_round, and not without", function()
      for seed = 30, 3000 do
        local options = sim.mix(LATE_ANSWERS, { seed = seed })
        assert.is_true(sim.run(options).ok)
        options.bug = "read_joins_begun_round"
        local result = sim.run(options)
        if not result.ok then
          assert.equal("linearizable", result.violation.name)
          return
        end
      end
      error("3000 seeds, and no stale read was found")
    end)
  end
end)
