-- SPDX-License-Identifier: MIT
--
-- drain.lua - gives the apps of a scenario time to finish their work, between
-- the faults and the final check.

local drain = {}

local DRAIN_US = 30 * 1000 * 1000

--- Sleeps for a time that does not count towards the scenario's timeout.
---@param cluster Cluster
---@param us number
function drain.sleep(cluster, us)
  if us > 0 then
    cluster.processes:set_bound(cluster.processes.bound + us)
    cluster:sleep(("%.0fus"):format(us))
  end
end

--- Lets the apps work without faults. What a killed worker has held must
--- expire before another one can take it over.
---@param cluster Cluster
---@param options table the options of the scenario
function drain.run(cluster, options)
  if options.drain then
    drain.sleep(cluster, options.drain)
  elseif cluster.workers then
    drain.sleep(cluster, DRAIN_US + 2 * cluster.workers:longest_ttl())
  elseif options.check then
    drain.sleep(cluster, DRAIN_US)
  end
end

return drain
