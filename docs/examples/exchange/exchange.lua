-- SPDX-License-Identifier: MIT
-- An exchange: what clients may call, and who may call it.
-- The query 'depth' and the topic "trades" are public. Events of the topics
-- "ledger" and "orders" reach only the account's owner and the operator. The
-- operator is the caller "operator", or the one that the option of that name
-- gives. No handler cleans up before it refuses, since a refusal rolls back.
--
-- Orders and legs are never deleted, so the service is full some day. Sums are
-- exact while the deposits of each asset stay below 2^53.
--
-- In "luaraft dev exchange.lua", this opens a market with a fee of 0.25 %, and
-- offers five units:
--[[
as ann
open ann
as operator
market BTC EUR 25
deposit ann BTC 10
as ann
place {"account":"ann","market":"BTC-EUR","side":"sell","price":100,"units":5}
balance ann BTC
]]
local args = require "raft.arguments"
local callers = require "raft.callers"
local service = require "raft.service"
local Book, Checks = require "book", require "checks"
local Exchange = service.new(Book, Checks)
Exchange.commands = Checks.commands -- a part's generator is not inherited

local NAME = args.string { max = 32, pattern = "[%w_@-]+", from = "open",
  examples = { "ann", "bob", "eve" } }
local ASSET = args.string { max = 15, pattern = "[%w_]+",
  examples = { "BTC", "EUR" } }
local MARKET = args.string { max = 32, from = "market" }
local ID = args.integer { min = 1, from = "place" }
local SIDE = args.enum { "buy", "sell" }
local PRICE = args.integer { min = 1, max = 1e6 }
local LEG = args.object { account = NAME, asset = ASSET,
  amount = args.integer { min = -1e12, max = 1e12 } }
local ORDER = args.object { account = NAME, market = MARKET, side = SIDE,
  price = PRICE, units = args.integer { min = 1, max = 1e6 },
  ttl = args.optional(args.duration { max = "365d" }),
  mode = args.optional(args.enum { "ioc", "fok", "post" }) }
local PAGE = args.optional(args.object { cursor = args.optional(args.string()),
  limit = args.optional(args.integer { min = 1, max = 200 }),
  below = args.optional(args.integer()) })

local function who(self)
  return self:caller() or self:refuse("denied", "you need a certificate")
end

local function is_operator(self)
  return who(self) == (service.option(self, "operator") or "operator")
end

local function check_operator(self)
  if not is_operator(self) then self:refuse("denied", "only the operator") end
end

local function own_account(self, name)
  local account = self:account(name)
  if account.owner == who(self) or is_operator(self) then return account end
  self:refuse("denied", name .. " is not yours")
end

local function own_order(self, id)
  local order = self.orders:get(id)
  if not order then self:refuse("no_order", "no order " .. id) end
  own_account(self, order.account)
  return order
end

callers.restrict_events(Exchange, function(self, topic, event)
  return topic == "trades" or own_account(self, event.account)
end)

args.command(Exchange, "market", { base = ASSET }, { quote = ASSET },
  { fee_bp = args.integer { max = 1000 } })
function Exchange.command:market(base, quote, fee_bp)
  check_operator(self)
  local name = base .. "-" .. quote
  self.markets:put { name = name, base = base, quote = quote, fee_bp = fee_bp }
  return name
end

args.command(Exchange, "open", { account = NAME })
function Exchange.command:open(name)
  if self.accounts:get(name) then self:refuse("exists", name .. " exists") end
  self.accounts:put { name = name, owner = who(self) }
  return name
end

args.command(Exchange, "deposit", { account = NAME }, { asset = ASSET },
  { amount = args.integer { min = 1, max = 1e12 } })
function Exchange.command:deposit(account, asset, amount)
  check_operator(self)
  return self:post("deposit", {
    { account = "@bank", asset = asset, amount = -amount },
    { account = account, asset = asset, amount = amount },
  })
end

args.command(Exchange, "transfer",
  { legs = args.list(LEG, { min = 2, max = 20 }) })
function Exchange.command:transfer(legs)
  for _, leg in ipairs(legs) do
    if leg.amount <= 0 then own_account(self, leg.account) end
  end
  return self:post("transfer", legs)
end

args.command(Exchange, "place", { order = ORDER })
function Exchange.command:place(order)
  own_account(self, order.account)
  if order.ttl then order.expires = self:time() + order.ttl end
  return self:place(order)
end

args.command(Exchange, "cancel", { id = ID })
function Exchange.command:cancel(id)
  local order = own_order(self, id)
  if order.state ~= "open" then
    self:refuse("closed", "the order is " .. order.state)
  end
  return self:finish(order, "cancelled")
end

-- If the new order is refused, the old one keeps its place in the book.
args.command(Exchange, "replace", { id = ID }, { price = PRICE })
function Exchange.command:replace(id, price)
  local old = own_order(self, id)
  Exchange.command.cancel(self, id)
  return self:place { account = old.account, market = old.market,
    side = old.side, price = price, units = old.left, expires = old.expires }
end

args.command(Exchange, "freeze", { account = NAME }, { on = args.boolean() })
function Exchange.command:freeze(account, on)
  check_operator(self)
  self:account(account) -- must exist
  self.accounts:update(account, { frozen = on })
  if on then
    for order in self.orders:by("open", account):range() do
      self:finish(order, "cancelled")
    end
  end
  return true
end

args.query(Exchange, "balance", { account = NAME }, { asset = ASSET })
function Exchange.query:balance(account, asset)
  own_account(self, account)
  local balance = self:balance(account, asset)
  return { total = balance.total, held = balance.held }
end

args.query(Exchange, "order", { id = ID })
function Exchange.query:order(id)
  local order = own_order(self, id)
  if order.state == "open" then self:wait("order/" .. id) end
  return order
end

args.query(Exchange, "orders", { account = NAME }, { page = PAGE })
function Exchange.query:orders(account, page)
  own_account(self, account)
  return self.orders:by("account", account):page(page)
end

args.query(Exchange, "statement", { account = NAME }, { page = PAGE })
function Exchange.query:statement(account, page)
  own_account(self, account)
  return self.legs:by("account", account):page(page)
end

args.query(Exchange, "depth", { market = MARKET }, { side = SIDE })
function Exchange.query:depth(market, side)
  local levels = {}
  for order in self.orders:by(side, market):range() do
    if #levels == 0 or levels[#levels].price ~= order.price then
      if #levels == 10 then break end
      table.insert(levels, { price = order.price, units = 0 })
    end
    levels[#levels].units = levels[#levels].units + order.left
  end
  return levels
end

return Exchange
