-- SPDX-License-Identifier: MIT
--
-- records.lua [RECORDS] - one member with collections, beside Tarantool.
--
-- The servers take turns at the same calls, and must give the same answers.
-- Times are the CPU time of a server. See docs/reference/performance.md.

local arguments = require("lib.arguments")
local calls = require("records.calls")
local input = require("raft.internal.support.input")
local load = require("lib.load")
local null = require("raft").null
local peers = require("lib.peers")
local shell = require("raft.internal.support.shell")
local turns = require("lib.turns")

local SOURCES = "scripts/bench.d/records/"
local ROUNDS = 5
local SIZE_STEP = 2 * ROUNDS * calls.BATCH -- two rows fill the orders
local ORDERS = arguments.count(arg[2] or 1000000, "records")
if ORDERS % SIZE_STEP ~= 0 then
  arguments.refuse("a multiple of " .. SIZE_STEP .. " records", ORDERS)
end
local OFFERS = math.ceil(ORDERS / 4 / SIZE_STEP) * SIZE_STEP
local READS, PAGES = math.floor(ORDERS / 20), math.floor(ORDERS / 250)

assert(shell.run("command -v tarantool > /dev/null || scripts/setup bench >&2"))
local dir = arg[1]
local cluster = load.cluster { dir = dir, count = 1,
  machine = SOURCES .. "shop.lua", flags = { "--memory", "4GiB",
    "--machine-options", '{"service.bytes":"2GiB"}',
    "--limits", '{"snapshot_bytes":"64GiB"}' } }
local place, client = { dir = dir, cluster = cluster }, cluster:client("600s")
local address = peers.host_of(place) .. ":7501"

-- ---- the two servers --------------------------------------------------------

-- 'run' makes the calls first to last of a task, and returns their checksum.
local ours, theirs = { pids = cluster.pids }, { pids = {} }

function ours.run(name, first, last, size)
  if name == "put_tuples" then
    name = "put_orders"
  end
  local task, number, sum = calls.TASKS[name], first, 0
  local function send()
    if number > last then
      return
    end
    local call = { name, task.argument(number, size, null) }
    number = number + 1
    client[task.method](client, call, function(ok, answer)
      assert(ok, answer)
      sum = sum + calls.checksum(answer)
      send()
    end)
  end
  for _ = 1, task.in_flight do
    send()
  end
  client:run()
  return sum
end

function theirs.run(name, first, last, size)
  local _, text = shell.finish("tarantool %s %s %s %d %d %d",
    SOURCES .. "tarantool_client.lua", address, name, first, last, size)
  return (assert(tonumber(text:match "[^\n]*$"), text))
end

function ours.start()
  cluster:restart(1)
end

function theirs.start()
  peers.start(place, "tarantool", { "tarantool",
    SOURCES .. "tarantool_shop.lua", address, dir .. "/tarantool" })
  theirs.pids[1] = assert(input.read(dir .. "/tarantool.pid")):match "%d+"
  theirs.run("order", 1, 0, ORDERS) -- makes no call, but waits until it listens
end

function ours.kill()
  cluster:kill(1)
end

function theirs.kill()
  assert(shell.run("kill -KILL %s", theirs.pids[1]))
end

-- The time of the child that writes the snapshot counts once it has ended.
function ours.snapshot()
  assert(shell.finish("%s snapshot --dir %s/1", cluster.command, dir))
  cluster:wait("the snapshot's process", function()
    return not shell.run("grep -qs . /proc/%s/task/*/children", ours.pids[1])
  end)
end

function theirs.snapshot()
  theirs.run("snapshot", 1, 1, ORDERS)
end

-- ---- measuring --------------------------------------------------------------

local function seconds_of(server, work, ...)
  local before = load.processor_time(server)
  local result = work(...)
  return load.processor_time(server) - before, result
end

local function resident_bytes(server)
  local status = assert(input.read("/proc/" .. server.pids[1] .. "/status"))
  return status:match "VmRSS:%s*(%d+)" * 1024
end

-- Each round makes 'count' further calls. A batch counts as its records.
local function compare_calls(title, name, size, count, done)
  local own, other = {}, {}
  local units = count * (name:find "^put" and calls.BATCH or 1)
  for round = 1, ROUNDS do
    local last = (done or 0) + round * count
    local first = last - count + 1
    local our_time, our_sum = seconds_of(ours, ours.run, name, first, last,
      size)
    local time, sum = seconds_of(theirs, theirs.run, name, first, last, size)
    assert(our_sum == sum, "the answers differ")
    own[round], other[round] = our_time / units * 1e6, time / units * 1e6
  end
  turns.print_row(title, own, other)
end

local function compare(title, measure)
  turns.compare(title, function() return measure(ours) end,
    function() return measure(theirs) end)
end

local function snapshot_ms(server)
  server.run("sell", 1, 1, ORDERS) -- neither saves the same state again
  return seconds_of(server, server.snapshot) * 1000
end

local function restart(server)
  local threads = "/proc/" .. server.pids[1] .. "/task"
  server.kill()
  cluster:wait("the server to end", function()
    return not shell.run("grep -qs '^State:.[^Z]' %s/*/status", threads)
  end)
  server.start()
end

local function restart_ms(server)
  restart(server)
  server.run("order", 1, 1, ORDERS)
  return load.processor_time(server) * 1000
end

assert(shell.run("mkdir -- %s/tarantool", dir))
theirs.start()
local empty = {} -- a first start leaves more garbage than a restart
for _, server in ipairs { ours, theirs } do
  restart(server)
  empty[server] = resident_bytes(server)
end

local _, version = shell.finish("tarantool --version")
print(("%d records; the other is Tarantool %s"):format(ORDERS,
  version:match "%d[%d.]+"))
print(("%58s%10s%7s"):format("luaraft", "other", "ratio"))
local batches = math.floor(ORDERS / SIZE_STEP)
compare_calls("an insert, us", "put_orders", ORDERS, batches)
compare_calls("the same, if Tarantool gets bare tuples, us", "put_tuples",
  ORDERS, batches, batches * ROUNDS)
compare_calls("a page of 50, us", "page", ORDERS, PAGES)
compare_calls("a point read, us", "order", ORDERS, READS)
compare("a snapshot, ms", snapshot_ms)
compare("a restart, ms", restart_ms)
compare("resident memory of a record, bytes", function(server)
  return (resident_bytes(server) - empty[server]) / ORDERS
end)
compare_calls("an insert with a list and nulls, us", "put_offers", OFFERS,
  math.floor(OFFERS / ROUNDS / calls.BATCH))
compare_calls("a point read with a list and nulls, us", "offer", OFFERS, READS)
theirs.kill()
local seconds = seconds_of(ours, ours.run, "put_adverts", 1, batches, ORDERS)
print(("%-48s%10.1f"):format("an insert with 3 tags and 5 words, us",
  seconds / batches / calls.BATCH * 1e6))
client:close()
cluster:stop()
