-- SPDX-License-Identifier: MIT
--
-- stories.lua - samples of all commands and timers of the exchange and of the
-- ready-made services (spec/fixture/atomic). A story gets these functions:
--
--   given(...)          runs a command, and returns its answer
--   try(...)            the same, for a command under test
--   refused(code, ...)  the same, for one that is refused
--   fire(seconds)       lets time pass; the first timer is under test

local stories = {}

local function order(account, side, price, units, more)
  local made = more or {}
  made.market, made.account, made.side = "BTC", account, side
  made.price, made.units = price, units
  return made
end

function stories.exchange(t)
  t.try("market", "BTC", "EUR", 25)
  t.try("open", "ann")
  t.given("open", "bob")
  t.try("deposit", "ann", "BTC", 100)
  t.given("deposit", "bob", "EUR", 10000)
  t.try("transfer", { { "bob", "EUR", -3 }, { "ann", "EUR", 3 } })
  t.refused("funds", "transfer", { { "bob", "EUR", 9 }, { "ann", "EUR", -9 } })
  t.try("place", order("ann", "sell", 100, 5))
  t.given("place", order("ann", "sell", 101, 5, { ttl = "1s" }))
  t.try("place", order("bob", "buy", 101, 7))
  t.refused("killed", "place",
    order("bob", "buy", 101, 7, { fill_or_kill = true }))
  t.fire(1)
  local id = t.given("place", order("ann", "sell", 100, 5)).id
  t.try("cancel", t.try("replace", id, 99).id)
  t.given("place", order("ann", "sell", 100, 5))
  t.try("freeze", "ann")
end

function stories.lock(t)
  local token = t.try("acquire", "door", "ann", "1s")
  assert(t.given("line.try", { "acquire", "door", "bob", "1h" }).ticket)
  t.try("renew", "door", token, "1h")
  t.try("line.try", { "acquire", "gate", "ann", "1s" })
  t.fire(1)
  t.try("acquire_slot", "pool", "ann", "1s", 2)
  t.try("release", "pool", t.given("acquire_slot", "pool", "bob", "1s", 2))
  t.fire(1)
  t.try("release", "door", token)
end

function stories.periods(t)
  t.try("claim_period", "daily", "ann", "1s")
  t.try("forget_period", "daily")
  t.given("claim_period", "daily", "ann", "1s")
  t.fire(1e6)
end

function stories.election(t)
  local token = t.try("campaign", "chair", "ann", "1s")
  t.try("reaffirm", "chair", token, "2s")
  t.try("resign", "chair", token)
end

function stories.queue(t)
  t.try("set_max_length", "mail", 9)
  t.try("put", "mail", { to = "ann" }, { attempts = 1 })
  local job = t.try("take", "mail", "1h")
  t.try("extend", job.receipt, job.attempt, "1s")
  t.fire(1)
  t.try("revive", "mail")
  local ids = t.try("put_many", "mail", { 1, 2, 3 })
  t.try("take_many", "mail", "1h", 2)
  t.try("done", job.receipt)
  t.try("done_many", { ids[1], ids[2] })
  t.try("put", "mail", "later", { delay = "1h" })
  t.try("purge", "mail", { state = "delayed" })
  t.given("put_many", "mail", { 1, 2, 3 })
  t.try("purge", "mail")
  t.fire(0)
end

function stories.store(t)
  t.try("set", "a", { 1 }, "1s")
  t.fire(1)
  local lease = t.try("lease.grant", "1h")
  t.try("transact", { set = { a = 1, b = 2 }, lease = lease })
  t.try("lease.renew", lease, "1s")
  t.fire(1)
  t.fire(0)
  lease = t.given("lease.grant", "1h")
  t.given("transact", { set = { a = 1, b = 2, c = 3 }, lease = lease })
  t.try("delete", "a")
  t.try("delete_prefix", "b")
  t.try("lease.revoke", lease)
end

function stories.rate(t)
  for _, count in ipairs { 2, 100 } do
    t.try("permit", "api", count, "1s")
    t.fire(1)
  end
end

return stories
