-- SPDX-License-Identifier: MIT
--
-- train.lua - the workload from which scripts/compile learns which code is hot.
--
-- It simulates a few seeds of several profiles. Simulations are deterministic,
-- so every build gets the same counts. It loads raft.core from the current
-- directory.

local root = arg[0]:match("^(.*)/scripts/")
package.path = root .. "/lua/?.lua;" .. root .. "/lua/?/init.lua"
package.cpath = "./?.so"

local sim = require "raft.sim"

local PROFILES = { "everything", "swarm", "bulk", "reads", "upgrades", "quiet" }
local FIRST_SEED, LAST_SEED = 9001, 9010 -- no benchmark uses these

for _, name in ipairs(PROFILES) do
  for seed = FIRST_SEED, LAST_SEED do
    local result = sim.run(sim.mix(sim.profiles[name], { seed = seed }))
    assert(result.ok, result.violation and result.violation.text)
  end
end
