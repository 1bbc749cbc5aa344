-- SPDX-License-Identifier: MIT
--
-- migrate.lua [MIB] - upgrades a service that fills 40 % of --memory.
--
-- The state is one compact map, and migrate() sets one field. The upgrade is
-- tried without raft.compact_migrate, and then with it.

local Cluster = require("cluster")
local arguments = require("lib.arguments")
local load = require("lib.load")
local raft = require("raft")

local MIB = arguments.count(arg[2] or 256, "MiB")
local ORDER_BYTES = 104 -- in a compact map, as measured
local ORDERS = math.ceil(0.4 * MIB * 2 ^ 20 / ORDER_BYTES / 1000) * 1000
local PATH, DIR = arg[1] .. "/book.lua", arg[1] .. "/1"
local SOURCE = [[
local service = require "raft.service"
local S = service.new()
function S:init() self.orders = service.compact() end
function S.command:fill(first)
  for id = first, first + 999 do
    self.orders[id] = { id = id, account = "ann", market = "BTC-EUR",
      side = "buy", price = 100, units = 5, left = 5, fills = {} }
  end
end
function S.question:fee() return self.fee end
%s
return S]]
local MIGRATE = [[
function S:migrate(image) self:restore(image) self.fee = 25 end]]

local function write_version(more)
  local file = assert(io.open(PATH, "w"))
  assert(file:write(SOURCE:format(more)))
  assert(file:close())
end

local function upgrade(name, more)
  write_version(more)
  local started = Cluster.now()
  local ok, message = raft.admin(DIR):upgrade { machine = PATH, backup = false,
    timeout = "5min" }
  print(("  %-13s %5.1f s  %s"):format(name, Cluster.now() - started,
    ok and "upgraded" or message))
end

write_version("")
local cluster = load.cluster { dir = arg[1], machine = PATH, count = 1,
  flags = { "--memory", MIB .. "MiB" } }
local client = cluster:client("60s")
for first = 1, ORDERS, 1000 do
  assert(client:propose { "fill", first })
end
print(("upgrades of %d orders with --memory %dMiB, 1 member")
  :format(ORDERS, MIB))
upgrade("plain tables", MIGRATE)
upgrade("compact maps", 'require "raft.compact_migrate"\n' .. MIGRATE)
assert(select(2, client:query { "fee" }) == 25)
client:close()
cluster:stop()
