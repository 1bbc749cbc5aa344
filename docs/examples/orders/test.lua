-- SPDX-License-Identifier: MIT
--
-- test.lua - is each order booked exactly once? See docs/chaos.md.

local raft = require "raft"
local nemesis = raft.nemesis

return raft.scenario {
  defaults = "1.6", machine = "shop.lua",
  apps = { api = { "python3", "api.py", ready = "/orders" },
           worker = { "python3", "worker.py", count = 2 } },
  concurrency = 2, strikes = 6, duration = "2min",
  workload = raft.workload.exactly_once { pause = "800ms",
    call = function(_, id, cluster)
      return cluster:http("api", "POST", "/orders", { id = id }) == 200
    end,
    effects = function(_, cluster)
      local status, state = cluster:http("api", "GET", "/orders")
      if status == 200 then return state.booked, state.pending end
    end },
  nemesis = nemesis.sequence {
    nemesis.kill { target = "worker", on = "charging" },
    nemesis.pause { target = "worker", on = "charging", lasts = "2s" },
    nemesis.partition { target = "api", from = "store", kind = "deaf",
                        on = "checking", lasts = "2s" } },
}
