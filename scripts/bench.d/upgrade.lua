-- SPDX-License-Identifier: MIT
--
-- upgrade.lua [RECORDS...] [CHECKOUT] - waits during a backup or an upgrade.
--
-- Three members hold a collection with a schema and three indexes. One command
-- and one query are always in flight while luaraft upgrade runs, with or
-- without its backup. The members share this host's CPUs. CHECKOUT is the path
-- of another checkout with the same kind of build, which is measured too.

local Cluster = require("cluster")
local arguments = require("lib.arguments")
local input = require("raft.internal.support.input")
local load = require("lib.load")
local shell = require("raft.internal.support.shell")

local CHECKOUT = #arg > 1 and arg[#arg]:find "/" and table.remove(arg)
local SIZES = {}
for at = 2, #arg do
  SIZES[at - 1] = arguments.count(arg[at], "records")
end
if #SIZES == 0 then
  SIZES = { 100000, 1000000 }
end

local BATCH = 500 -- records of one command
local PATH = arg[1] .. "/shop.lua"
local SOURCE = [[
require "raft.atomic"
local args = require "raft.arguments"
local S = require("raft.service").new()
require("raft.records").define(S, "orders", {
  schema = { account = args.string(), item = args.string(),
    price = args.integer(), quantity = args.integer { min = 1, max = 1000 },
    state = args.enum { "open", "sold" }, code = args.string(),
    %s
  },
  indexes = { account = { "account", "-id" }, price = { "item", "price" },
    code = { "code", unique = true } } })
function S.command:fill(first, last)
  for id = first, last do
    self.orders:put { account = "user" .. id * 7919 %% 1000,
      item = "item" .. id * 31 %% 5003, price = id * 48271 %% 100003,
      quantity = 1, state = "open", code = "c" .. id * 48271 %% 2147483647 }
  end
end
function S.command:sell(id) self.orders:update(id, { state = "sold" }) end
function S.query:get(id) return self.orders:get(id) end
%s
return S]]
local FIVE_LINES = [[
function S.command:change_N(id, amount)
  local order = self.orders:get(id)
  order.price = order.price + amount
end

]]
local UPGRADES = {
  { "only code, no backup", "-- another comment", "--no-backup" },
  { "only code", "-- a comment" },
  { "3,000 lines of code", "", lines = 3000 },
  { "a new optional field", "note = args.optional(args.string())" },
  -- The last, because its snapshot may outlast it.
  { "amid a snapshot", "note = args.optional(args.string()) -- again",
    "--no-backup", snapshot = true },
}

local function write_version(line, lines)
  local commands = FIVE_LINES:rep((lines or 0) // 5):gsub("()N", "%1")
  local file = assert(io.open(PATH, "w"))
  assert(file:write(SOURCE:format(line, commands)))
  assert(file:close())
end

-- Returns the longest wait of a command, and that of a query, in seconds.
local function longest_waits(client, size, is_done)
  local longest = { propose = 0, query = 0 }
  local function send(method, name)
    local sent_at = Cluster.now()
    client[method](client, { name, math.random(size) }, function(ok, message)
      assert(ok, message)
      longest[method] = math.max(longest[method], Cluster.now() - sent_at)
      if not is_done() then
        send(method, name)
      end
    end)
  end
  send("propose", "sell")
  send("query", "get")
  client:run()
  return longest.propose, longest.query
end

-- Starts luaraft, and returns a function that tells whether it has ended.
local function start(cluster, words)
  local ended = cluster.dir .. "/ended"
  os.remove(ended)
  assert(shell.run("(%s %s --dir %s/%d --timeout 10min > %s.log"
    .. " 2>&1; echo $? > %s) &", cluster.command, words, cluster.dir,
    cluster:wait_leader(), ended, ended))
  return function()
    local code = tonumber(input.read(ended) or "")
    if code and code ~= 0 then
      error(input.read(ended .. ".log"))
    end
    return code == 0
  end
end

local function measure(size, other)
  write_version("")
  local cluster = load.cluster { machine = PATH, command = other,
    dir = arg[1] .. (other and "/other-" or "/") .. size,
    flags = { "--memory", "4GiB", "--machine-options",
      '{"service.bytes":"2GiB"}' } }
  local client, fills = cluster:client("10min"), {}
  for first = 1, size, BATCH do
    fills[#fills + 1] = { "fill", first, math.min(first + BATCH - 1, size) }
  end
  load.send(client, fills, 1)
  cluster:settle()
  local function row(title, is_done)
    local began = Cluster.now()
    local command, query = longest_waits(client, size, is_done)
    print(("  %8d  %-20s %10.0f %8.0f %7.1f"):format(size, title,
      command * 1000, query * 1000, Cluster.now() - began))
  end
  local ends = Cluster.now() + 3
  row("none", function() return Cluster.now() > ends end)
  for _, title in ipairs { "none: a backup", "none: replacing it" } do
    row(title, start(cluster, { "backup", cluster.dir .. "/backup" }))
  end
  for _, upgrade in ipairs(UPGRADES) do
    write_version(upgrade[2], upgrade.lines)
    if upgrade.snapshot then -- of a follower
      assert(shell.run("%s snapshot --dir %s/%d > /dev/null 2>&1 &",
        cluster.command, cluster.dir, cluster:wait_leader() % 3 + 1))
    end
    row(upgrade[1], start(cluster, { "upgrade", PATH, upgrade[3] }))
  end
  client:close()
  cluster:stop()
end

print("the longest wait during an upgrade, 3 members")
print("   records  upgrade              command ms query ms takes s")
for _, size in ipairs(SIZES) do
  measure(size)
  if CHECKOUT then
    local build = assert(os.getenv "RAFT_BUILD"):match "([^/]+)/*$"
    print("  the same with " .. CHECKOUT)
    measure(size, { "env", "RAFT_BUILD=" .. CHECKOUT .. "/build/" .. build,
      "lua5.4", CHECKOUT .. "/scripts/luaraft" })
  end
end
