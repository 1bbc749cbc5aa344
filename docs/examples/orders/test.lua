-- SPDX-License-Identifier: MIT
--
-- test.lua - is each order booked exactly once? See docs/chaos.md.

local raft = require "raft"

return raft.scenario {
  machine = "shop.lua", members = 1, concurrency = 2,
  apps = { api = { "python3", "api.py", ready = "/orders" },
           worker = { "python3", "worker.py", count = 2 } },
  workload = raft.workload.exactly_once {
    call = function(_, id, cluster)
      for _ = 1, 3 do
        local status = cluster:http("api", "POST", "/orders", { id = id })
        if status == 200 then return true end
      end
    end,
    effects = function(_, cluster)
      local status, state = cluster:http("api", "GET", "/orders")
      if status == 200 then return state.booked, state.pending end
    end },
  nemesis = raft.nemesis.tour {},
}
