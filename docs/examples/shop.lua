-- SPDX-License-Identifier: MIT
-- A box office: a seat is held for 15 minutes, and sold if it is paid by then.

local args, service = require "raft.arguments", require "raft.service"
local Shop = service.new()
function Shop:init() self.taken, self.orders = {}, {} end

function Shop.command:hold(seat)
  if self.taken[seat] then self:refuse("taken", "the seat is taken") end
  local id = #self.orders + 1
  self:after("15min", "expire", id)
  self.orders[id], self.taken[seat] = { seat = seat, state = "held" }, id
  return id
end

args.command(Shop, "pay", { id = args.integer() })
function Shop.command:pay(id)
  local order = self.orders[id]
  if not order or order.state ~= "held" then
    self:refuse("not_held", "the order holds no seat")
  end
  self:cancel("expire", id)
  order.state = "paid"
end

function Shop.timer:expire(id)
  local order = self.orders[id]
  self.taken[order.seat] = nil
  if order.state == "held" then order.state = "expired" end
end

function Shop.query:order(id) return self.orders[id] end

service.invariant(Shop, "a paid seat stays taken", function(self)
  for id, order in ipairs(self.orders) do
    if order.state == "paid" and self.taken[order.seat] ~= id then
      return false
    end
  end
  return true
end)

function Shop.commands(random, earlier)
  local id = earlier "hold"
  if id and random(3) == 1 then return { "pay", id } end
  return { "hold", random(200) }
end

return Shop
