-- SPDX-License-Identifier: MIT
--
-- restart.lua [ORDERS] - what a restart and luaraft state cost after much work.
--
-- One member runs the exchange of docs/examples, takes small orders, and is
-- killed. That happens without interim snapshots, and with the default limits.
-- All figures are processor time, which other load changes little.

local arguments = require("lib.arguments")
local cert = require("raft.cert")
local load = require("lib.load")
local raft = require("raft")
local shell = require("raft.support.shell")

local ORDERS = arguments.count(arg[2] or 200000, "orders")
local OUTSTANDING = 64

local tls = arg[1] .. "/certificates"
assert(cert.authority { tls = tls, name = "demo" })
assert(cert.client { tls = tls, name = "operator", role = "write" })
assert(cert.member { tls = tls, id = 1 })

local function trade(client)
  assert(client:propose { "market", "BTC", "EUR", 25 })
  for account, asset in pairs { buy = "EUR", sell = "BTC" } do
    assert(client:propose { "open", account })
    assert(client:propose { "deposit", account, asset, 1000 * ORDERS })
  end
  local sent = 0
  local function place(ok, message)
    assert(ok, message)
    sent = sent + 1
    if sent <= ORDERS then
      local side = sent % 2 == 0 and "buy" or "sell"
      client:propose({ "place", { account = side, market = "BTC-EUR",
        side = side, price = 100, units = 1 } }, place)
    end
  end
  for _ = 1, OUTSTANDING do
    place(true)
  end
  client:run()
end

local function measure(name, flags)
  local dir = arg[1] .. "/" .. name
  local cluster = load.cluster { dir = dir, count = 1, tls = tls, flags = flags,
    machine = "docs/examples/exchange/exchange.lua" }
  local client = cluster:client("600s")
  trade(client)
  local orders = load.processor_time(cluster)
  cluster:kill(1)
  shell.run("sleep 1") -- until the process has released its directory
  local began = os.clock()
  assert(raft.state.read { dir = dir .. "/1", path = "markets" })
  local state = os.clock() - began
  cluster:start(1)
  assert(client:query { "balance", "buy", "BTC" })
  print(("  %-17s %8.1f %8.1f %14.1f"):format(name, orders,
    load.processor_time(cluster), state))
  client:close()
  cluster:stop()
end

print(("%d orders, 1 member, processor seconds"):format(ORDERS))
print("  interim snapshots   orders  restart  luaraft state")
measure("off", { "--limits", '{"snapshot_percent":100}' })
measure("on", {})
