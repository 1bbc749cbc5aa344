-- SPDX-License-Identifier: MIT
--
-- worker.lua - a saga: charges for an order and ships it, or refunds it if the
-- item is sold out. A job may come twice, so each step is safe to repeat.

local shop = require "shop"

local function fulfil(order)
  local key = "order/" .. order.id -- the same in each attempt
  shop.charge(key, order)
  if shop.ship(key, order) then
    return "shipped"
  end
  shop.refund(key)
  return "cancelled"
end

return function(client)
  while true do
    local job = client:take("orders", { ttl = "10s" })
    if job then
      local state = fulfil(job.value)
      if client:propose { "set", "state/" .. job.value.id, state } then
        job:done()
      else
        job:release() -- the outcome is unknown, so somebody tries again
      end
    end
  end
end
