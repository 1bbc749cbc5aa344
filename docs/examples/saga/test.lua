-- SPDX-License-Identifier: MIT
--
-- test.lua - runs two workers amid faults: luaraft test test.lua

local raft = require "raft"
local shop = require "shop" -- loaded here, so it outlives the workers

local ORDERS, PRICE = 20, 5

local function work(client)
  require "worker"(client) -- loaded anew at each start
end

return raft.scenario {
  machine = "raft.services",
  apps = { worker = { work, count = 2 } },
  run = function(cluster)
    function shop.block() cluster:sleep { "10ms", "300ms" } end
    local client = cluster:client()
    for id = 1, ORDERS do
      client:propose { "put", "orders", { id = id, price = PRICE } }
      cluster:sleep { "0s", "4s" }
    end
  end,
  check = function(cluster)
    local client = cluster:client()
    for id = 1, ORDERS do
      local item = client:query { "get", "state/" .. id }
      local state = item and item.value
      local paid, parcels = shop.paid[id] or 0, shop.parcels[id] or 0
      assert(state == "shipped" and paid == PRICE and parcels == 1
        or state == "cancelled" and paid == 0 and parcels == 0,
        ("order %d is %s: paid %d, parcels %d"):format(id, tostring(state),
          paid, parcels))
    end
  end,
}
