-- SPDX-License-Identifier: MIT
--
-- shop.lua - a mock of the payment provider and the warehouse. Like the real
-- ones, they carry out a request only once for each key.

local shop = { paid = {}, parcels = {}, stock = 15 }

local charges, shipments = {}, {}

local function add(counts, id, amount)
  counts[id] = (counts[id] or 0) + amount
end

--- Stands for the time of an HTTP request. The scenario replaces it.
function shop.block() end

function shop.charge(key, order)
  shop.block()
  if not charges[key] then
    charges[key] = { id = order.id, price = order.price }
    add(shop.paid, order.id, order.price)
  end
end

function shop.refund(key)
  shop.block()
  local charge = assert(charges[key], "a refund without a charge")
  add(shop.paid, charge.id, -charge.price)
  charge.price = 0
end

function shop.ship(key, order)
  shop.block()
  if shipments[key] == nil then
    shipments[key] = shop.stock > 0
    if shipments[key] then
      shop.stock = shop.stock - 1
      add(shop.parcels, order.id, 1)
    end
  end
  return shipments[key]
end

return shop
