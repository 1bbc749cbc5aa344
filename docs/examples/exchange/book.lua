-- SPDX-License-Identifier: MIT
-- A limit order book: the best price trades first, and then the oldest order.
-- An order trades at the prices of the orders that it meets, and the seller
-- pays the fee. If it meets an order of its own account, that older order ends.
-- Its rest stays in the book until it is filled or cancelled, or its 'ttl' is
-- over. A 'mode' changes that:
--   ioc   immediate or cancel: trades what it can, and cancels the rest
--   fok   fill or kill: is refused unless all of it trades at once
--   post  is refused if it would trade at once
local records = require "raft.records"
local Book = require("raft.service").new(require "ledger")

local OTHER = { buy = "sell", sell = "buy" }
local MAX_FILLS = 50 -- bounds the work of one command

records.define(Book, "markets", { key = { "name" } })
records.define(Book, "orders", {
  indexes = {
    buy = { "market", "-price", where = { state = "open", side = "buy" } },
    sell = { "market", "price", where = { state = "open", side = "sell" } },
    open = { "account", where = { state = "open" } },
    account = { "account", "-time", "-id" },
  },
})

-- Returns the asset and the amount that an order holds for 'units'.
function Book:cover(order, units)
  local market = self.markets:get(order.market)
  if not market then self:refuse("no_market", "no market " .. order.market) end
  if order.side == "buy" then return market.quote, units * order.price end
  return market.base, units
end

function Book:finish(order, state)
  self:add("held", order.account, self:cover(order, -order.left))
  self:cancel("expire", order.id)
  self:wake("order/" .. order.id)
  self:publish("orders", { key = order.account .. "/",
    account = order.account, id = order.id, state = state })
  return self.orders:update(order.id, { state = state })
end

function Book.timer:expire(id) self:finish(self.orders:get(id), "expired") end

function Book:fill(order, units)
  self:add("held", order.account, self:cover(order, -units))
  order.left = order.left - units
  self.orders:put(order)
end

function Book:trade(taker, maker)
  local market = self.markets:get(taker.market)
  local units = math.min(taker.left, maker.left)
  local cost = units * maker.price
  local fee = math.floor(cost * market.fee_bp / 10000)
  local buyer, seller = taker.account, maker.account
  if taker.side == "sell" then buyer, seller = seller, buyer end
  local legs = {
    { account = buyer, asset = market.quote, amount = -cost },
    { account = seller, asset = market.quote, amount = cost - fee },
    { account = seller, asset = market.base, amount = -units },
    { account = buyer, asset = market.base, amount = units },
  }
  if fee > 0 then
    legs[5] = { account = "@fees", asset = market.quote, amount = fee }
  end
  self:fill(taker, units)
  self:fill(maker, units)
  self:post("trade", legs)
  if maker.left == 0 then self:finish(maker, "filled") end
  self:publish("trades",
    { key = market.name, price = maker.price, units = units })
end

-- A refusal also rolls back the trades that the order has made until then.
function Book:place(order)
  self:check_not_frozen(order.account)
  self:add("held", order.account, self:cover(order, order.units))
  order.left, order.time, order.state = order.units, self:time(), "open"
  order = self.orders:put(order)
  local fills, prices = 0, { max = order.price }
  if order.side == "sell" then prices = { min = order.price } end
  for maker in self.orders:by(OTHER[order.side], order.market):range(prices) do
    fills = fills + 1
    if order.mode == "post" then
      self:refuse("would_trade", "the order would trade at once")
    elseif fills > MAX_FILLS then
      self:refuse("too_deep", "the order would meet too many others")
    elseif maker.account == order.account then
      self:finish(maker, "self_trade")
    else
      self:trade(order, maker)
    end
    if order.left == 0 then return self:finish(order, "filled") end
  end
  if order.mode == "fok" then
    self:refuse("killed", "the order cannot be filled")
  end
  if order.mode == "ioc" then return self:finish(order, "cancelled") end
  if order.expires then self:at(order.expires, "expire", order.id) end
  return order
end

return Book
