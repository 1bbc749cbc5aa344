-- SPDX-License-Identifier: MIT
--
-- collection.lua - puts, pages and upgrades of a collection at two sizes.
--
-- Two machines of different sizes take turns, without a log or a network. Each
-- figure is processor time; those of calls are the medians of the turns.

local core = require "raft.core"
local version = require "raft.upgrade.version"

local SIZES = { 100000, 1000000 }
local TURNS, PUTS, PAGES = 9, 2000, 300
local ACCOUNTS = 1000 -- each has more than a page of orders
local MIB = 1024 * 1024
local MEMORY_PER_RECORD = 650 -- so that the state takes about 40%

local SOURCE = [[
local S = require("raft.service").new()
require("raft.records").define(S, "orders", { indexes = {
  account = { "account", "-id" }, price = { "side", "-price" },
  code = { "code", unique = true }, %s } })
function S.command:put(order) return self.orders:put(order).id end
function S.question:page(account)
  return self.orders:by("account", account):page()
end
function S.question:bytes() return self._service.bytes end
%s
return S
]]
local MIGRATE = [[
function S:migrate(image)
  self:restore(image)
  for order in self.orders:range() do
    self.orders:update(order.id, { fee = 25 })
  end
end]]

local function write(index, more)
  local path = arg[1] .. "/orders.lua"
  local file = assert(io.open(path, "w"))
  assert(file:write(SOURCE:format(index, more)))
  file:close()
  return path
end

-- Returns the microseconds of one put.
local function put(side)
  local entries = {}
  for i = 1, PUTS do
    side.index = side.index + 1
    entries[i] = { index = side.index, command = { "put", {
      account = "user" .. math.random(ACCOUNTS), price = math.random(100000),
      side = i % 2 == 0 and "buy" or "sell",
      code = "c" .. side.index * 48271 % 2147483647 } } }
  end
  local began = os.clock()
  assert(assert(side.machine:apply(entries))[PUTS].value == side.index)
  return (os.clock() - began) / PUTS * 1e6
end

local function page(side)
  local began = os.clock()
  for _ = 1, PAGES do
    local _, answer = side.machine:query { "page",
      "user" .. math.random(ACCOUNTS) }
    assert(#answer.records == 50)
  end
  return (os.clock() - began) / PAGES * 1e6
end

local function upgrade(side, number, path)
  local code, began = assert(version.collect({ machine = path }, {})),
    os.clock()
  assert(side.machine:prepare { code = code, number = number,
    index = side.index + number, time = 0 })
  assert(side.machine:switch())
  return os.clock() - began
end

local function median(list)
  table.sort(list)
  return list[math.ceil(#list / 2)]
end

math.randomseed(1)
local sides = {}
for i, size in ipairs(SIZES) do
  local memory = (size + TURNS * PUTS) * MEMORY_PER_RECORD
  sides[i] = { index = 0, puts = {}, pages = {}, memory = memory, machine
    = assert(core.machine_open { machine = write("", ""), memory = memory }) }
  while sides[i].index < size do
    put(sides[i])
  end
end
for turn = 1, TURNS do
  for _, side in ipairs(sides) do
    side.puts[turn], side.pages[turn] = put(side), page(side)
  end
end

local function row(title, measure)
  local small, large = measure(sides[1]), measure(sides[2])
  print(("%-36s %9.1f %9.1f %6.2f"):format(title, small, large, large / small))
end

print(("%-36s %9d %9d %6s"):format("records", SIZES[1], SIZES[2], "ratio"))
row("a put, us", function(side) return median(side.puts) end)
row("a page of 50, us", function(side) return median(side.pages) end)
row("counted bytes, MiB", function(side)
  return select(2, side.machine:query { "bytes" }) / MIB
end)
row("memory, MiB", function(side) return side.machine:status().bytes / MIB end)
row("memory, % of the limit", function(side)
  return 100 * side.machine:status().bytes / side.memory
end)
row("migrate sets a field of each, s", function(side)
  return upgrade(side, 2, write("", MIGRATE))
end)
row("an upgrade adds an index, s", function(side)
  return upgrade(side, 3, write('fee = { "fee" }', ""))
end)
