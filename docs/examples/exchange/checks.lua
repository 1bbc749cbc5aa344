-- SPDX-License-Identifier: MIT
-- What must always hold, and the calls that random arguments rarely produce.
local callers = require "raft.callers"
local service = require "raft.service"
local Checks = service.new()

service.invariant(Checks, "balances match legs and open orders", function(self)
  local sums = {}
  local function add(field, account, asset, amount)
    local key = field .. " " .. asset .. " of " .. account
    sums[key] = (sums[key] or 0) + amount
  end
  for leg in self.legs:range() do
    add("total", leg.account, leg.asset, leg.amount)
  end
  for order in self.orders:by("open"):range() do
    add("held", order.account, self:cover(order, order.left))
  end
  for balance in self.balances:range() do
    add("total", balance.account, balance.asset, -balance.total)
    add("held", balance.account, balance.asset, -balance.held)
    assert(balance.total >= balance.held or balance.account == "@bank")
  end
  for key, sum in pairs(sums) do assert(sum == 0, key) end
end)

service.invariant(Checks, "the book is not crossed", function(self)
  for market in self.markets:range() do
    local bid = self.orders:by("buy", market.name):first()
    local ask = self.orders:by("sell", market.name):first()
    if bid and ask then assert(bid.price < ask.price, market.name) end
  end
end)

callers.test_as(Checks, { "operator", "ann", "bob" })

-- Where this returns nothing, the call is made from the declared arguments.
function Checks.commands(random, earlier)
  local function pick(list) return list[random(#list)] end
  local account, _, owner = earlier "open"
  local kind, asset = random(20), pick { "BTC", "EUR" }
  if not earlier "market" then
    return { "market", "BTC", "EUR", 25 }, "propose", "operator"
  elseif not account or kind == 1 then
    return { "open", pick { "ann", "bob", "eve" } }
  elseif kind <= 4 then
    return { "deposit", account, asset, 5000 }, "propose", "operator"
  elseif kind == 5 then
    return { "transfer", { { account = account, asset = asset, amount = -9 },
      { account = "ann", asset = asset, amount = 9 } } }, "propose", owner
  elseif kind == 6 then
    return { "events", pick { "ledger", "orders", "trades" }, "0-0" }, "query"
  elseif kind <= 12 then
    local order = { account = account, market = "BTC-EUR", units = random(9),
      side = pick { "buy", "sell" }, price = 95 + random(10),
      ttl = pick { "2s", "5min" } }
    if kind == 7 then order.mode = pick { "ioc", "fok", "post" } end
    return { "place", order }, "propose", owner
  end
end

return Checks
