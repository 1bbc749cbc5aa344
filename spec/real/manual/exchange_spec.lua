-- SPDX-License-Identifier: MIT
--
-- The exchange of docs/records.md: its own tests, the page's commands, and an
-- order on a real member.

local Site = require "spec.real.tls.site"
local helper = require "spec.support.helper"
local page = require "spec.real.page"
local rig = require "spec.real.clients.rig"
local sim_command = require "spec.support.sim_command"

local DIR = "docs/examples/exchange/"

local ORDER = [[
from luaraft_client import Client
with Client() as client:
    client.propose(["open", "ann"])
    client.propose(["market", "BTC", "EUR", 25])
    client.propose(["deposit", "ann", "EUR", 1000])
    order = client.propose(["place", {
        "account": "ann", "market": "BTC-EUR", "side": "buy", "price": 100,
        "units": 5, "ttl": None, "mode": None}])
    print(order["state"], "expires" in order, "mode" in order)
    page = client.query(["orders", "ann", {"cursor": None}])
    print(page["records"] == [order])
    print(client.query(["balance", "ann", "EUR"])["held"])
]]

describe("the exchange #once #slow:", function()
  -- luacheck: read globals getfenv setfenv _ENV
  if setfenv then
    setfenv(assert(loadfile(DIR .. "exchange_spec.lua")), getfenv(1))()
  else
    assert(loadfile(DIR .. "exchange_spec.lua", "t", _ENV))()
  end

  it("a copy passes lint and the simulator", function()
    local command = sim_command.open()
    finally(function() command:close() end)
    local block = page.blocks "docs/records.md"[1]
    if not helper.full then -- all parts take minutes
      block = block:gsub("luaraft test", "luaraft lint --strict --commands 150"
        .. " --limit-time 5min exchange.lua\nluaraft sim --seed 1 exchange.lua")
    end
    local code, out, err = command:shell("(set -e\n"
      .. block:gsub("luaraft test", "%0 exchange.lua") .. ")")
    assert.equal(0, code, out .. err)
    assert.matches("%d%d of %d+ .-succeeded", out)
  end)

  it("a member takes an order from Python that has nulls", function()
    local site = Site.new(1)
    finally(function() site:close() end)
    assert(site:start(1, { machine = DIR .. "exchange.lua" }))
    local cluster = { dir = site.dir, host = site.host, to = site.addresses[1],
      member = { tls = site:issue("operator", "write") } }
    assert.equal("open False False\nTrue\n500\n",
      rig.finish(rig.start(cluster, rig.LANGUAGES[1], ORDER, {})))
  end)
end)
