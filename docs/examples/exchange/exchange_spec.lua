-- SPDX-License-Identifier: MIT
local raft = require "raft"

local exchange

-- These two return the answer, or the code of a refusal.
local function as(caller, command)
  local _, answer, code = exchange:propose(command, { caller = caller })
  return code or answer
end

local function ask(caller, query)
  local _, answer, code = exchange:query(query, { caller = caller })
  return code or answer
end

local function place(who, side, price, units, more)
  more = more or {}
  return as(who, { "place", { account = who, market = "BTC-EUR", side = side,
    price = price, units = units, ttl = more.ttl, mode = more.mode } })
end

local function start()
  exchange = raft.unit "exchange.lua"
  assert.equal("BTC-EUR", as("operator", { "market", "BTC", "EUR", 25 }))
  for _, who in ipairs { "ann", "bob", "eve" } do
    as(who, { "open", who })
    as("operator", { "deposit", who, "EUR", 10000 })
    as("operator", { "deposit", who, "BTC", 100 })
  end
end

describe("the exchange's book", function()
  before_each(start)

  it("matches by price, then time", function()
    place("ann", "sell", 101, 5)
    place("bob", "sell", 100, 5)
    place("ann", "sell", 100, 5)
    assert.equal("filled", place("eve", "buy", 101, 7).state)
    assert.same({ { price = 100, units = 3 }, { price = 101, units = 5 } },
      ask("eve", { "depth", "BTC-EUR", "sell" }))
    assert.same({ total = 10499, held = 0 },
      ask("bob", { "balance", "bob", "EUR" }))
  end)

  it("sells to the highest bids, down to the limit", function()
    for price = 99, 101 do place("ann", "buy", price, 1) end
    assert.equal("would_trade", place("bob", "sell", 101, 1, { mode = "post" }))
    local order = place("bob", "sell", 100, 3, { mode = "ioc" })
    assert.same({ "cancelled", 1 }, { order.state, order.left })
    assert.equal(101, exchange:events("trades")[1].value.price)
  end)

  it("rolls back a fill-or-kill, and a replacement that is refused", function()
    local order = place("ann", "buy", 100, 5)
    assert.equal("killed", place("eve", "sell", 100, 7, { mode = "fok" }))
    assert.same({}, exchange:events "trades")
    assert.equal("funds", as("ann", { "replace", order.id, 9999 }))
    assert.same(order, ask("ann", { "order", order.id }))
  end)

  it("expires after a restart", function()
    local order = place("ann", "sell", 100, 5, { ttl = "10min" })
    exchange:restart()
    exchange:advance "10min"
    assert.equal("expired", ask("ann", { "order", order.id }).state)
  end)
end)

describe("the exchange's accounting", function()
  before_each(start)

  it("moves several legs, for the owner only", function()
    local legs = {
      { account = "ann", asset = "EUR", amount = -3 },
      { account = "bob", asset = "EUR", amount = 1 },
      { account = "eve", asset = "EUR", amount = 2 },
    }
    assert.equal("denied", as("eve", { "transfer", legs }))
    assert.equal(7, as("ann", { "transfer", legs }))
    assert.equal("unbalanced", as("ann", { "transfer", { legs[1], legs[2] } }))
    assert.equal(2, ask("eve", { "statement", "eve" }).records[1].amount)
  end)

  it("pages, newest first", function()
    for i = 1, 5 do
      place("ann", "sell", 100 + i, 1)
      exchange:advance "1s"
    end
    local ids, cursor = {}, nil
    repeat
      local options = { limit = 2, cursor = cursor }
      local page = ask("ann", { "orders", "ann", options })
      for _, order in ipairs(page.records) do table.insert(ids, order.id) end
      cursor = page.cursor
    until not cursor
    assert.same({ 5, 4, 3, 2, 1 }, ids)
    local older = { below = ask("ann", { "order", 3 }).time }
    assert.equal(2, ask("ann", { "orders", "ann", older }).records[1].id)
  end)

  it("denies a stranger, and lets the operator freeze an account", function()
    local order = place("ann", "sell", 100, 5)
    for _, command in ipairs {
      { "cancel", order.id }, { "replace", order.id, 1 },
      { "place", { account = "ann", market = "BTC-EUR", side = "buy",
        price = 1, units = 1 } },
      { "freeze", "ann", true }, { "deposit", "eve", "EUR", 1 },
      { "market", "BTC", "EUR", 0 },
    } do
      assert.equal("denied", as("eve", command), command[1])
    end
    for _, query in ipairs { { "order", order.id }, { "orders", "ann" },
      { "statement", "ann" }, { "balance", "ann", "EUR" } } do
      assert.equal("denied", ask("eve", query), query[1])
    end
    assert.equal("denied", ask(nil, { "balance", "@bank", "EUR" }))
    assert.is_true(as("operator", { "freeze", "ann", true }))
    assert.equal("cancelled", ask("ann", { "order", order.id }).state)
    assert.equal("frozen", place("ann", "sell", 100, 5))
  end)

  it("shows an account's events only to its owner and the operator", function()
    place("ann", "sell", 100, 5)
    place("bob", "buy", 100, 5)
    local function accounts_in(topic, caller)
      local seen = {}
      for _, event in ipairs(exchange:events(topic, { caller = caller })) do
        seen[event.value.account] = true
      end
      return seen
    end
    assert.same({ ann = true }, accounts_in("ledger", "ann"))
    assert.same({ bob = true }, accounts_in("orders", "bob"))
    assert.same({ ann = true, bob = true }, accounts_in("orders", "operator"))
    assert.same({}, accounts_in("ledger", nil))
  end)
end)
