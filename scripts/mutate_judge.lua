-- SPDX-License-Identifier: MIT
--
-- mutate_judge.lua SEEDS - runs simulations with the seeds 1 to SEEDS until a
-- check fails, for scripts/mutate.lua. Prints "sim CHECK, PROFILE, N runs", or
-- "pass".
--
-- Each seed runs with every simulator profile before the next seed starts. So a
-- mistake that only one profile finds does not wait for all seeds of the other
-- profiles.

local sim = require "raft.sim"

local runs = 0
for seed = 1, tonumber(arg[1]) do
  for _, name in ipairs(sim.profiles.names) do
    local result = sim.run(sim.mix(sim.profiles[name], {
      seed = seed, events_max = 1000000,
    }))
    runs = runs + 1
    if not result.ok then
      print(("sim %s, %s, %d runs"):format(result.violation.name, name, runs))
      return
    end
  end
end
print("pass")
