-- SPDX-License-Identifier: MIT
--
-- peers.lua [ROUNDS] - luaraft beside etcd, Redis, Tarantool and libraft.
--
-- The systems take turns within each round, so that a temporary slowdown of the
-- computer hardly affects the ratios. docs/reference/performance.md says what
-- each system does for a request.

local arguments = require("lib.arguments")
local load = require("lib.load")
local peers = require("lib.peers")
local shell = require("raft.internal.support.shell")

local SECONDS = 2 -- duration of one measurement
local SYSTEMS = { "luaraft", "luaraft_plain", "luaraft_kv", "etcd", "redis",
  "redis_pipelined", "tarantool", "libraft", "libraft_batched", "relay" }
local CASES = {
  { title = "transfers", method = "transfer", outstanding = 1 },
  { title = "transfers", method = "transfer", outstanding = 64 },
  { title = "transfers", method = "transfer", outstanding = 256 },
  { title = "puts", method = "propose", outstanding = 1 },
  { title = "puts", method = "propose", outstanding = 64 },
  { title = "puts", method = "propose", outstanding = 256 },
  { title = "linear reads", method = "query", outstanding = 64 },
}

local function print_row(name, rounds, ours)
  local rates, p99s, ratios = {}, {}, {}
  for i, figures in ipairs(rounds) do
    rates[i], p99s[i] = figures.rate, figures.p99
    ratios[i] = ours[i].rate / figures.rate
  end
  local ratio = ("  %6.2f (%.2f to %.2f)"):format(load.percentile(ratios, 0.5),
    load.percentile(ratios, 0), load.percentile(ratios, 1))
  print(("  %-28s %10.0f %8.2f%s"):format(name, load.percentile(rates, 0.5),
    load.percentile(p99s, 0.5), rounds == ours and "" or ratio))
end

local function measure(loads, case, round_count)
  local rounds = {}
  for round = 1, round_count do
    for _, name in ipairs(SYSTEMS) do
      rounds[name] = rounds[name] or {}
      rounds[name][round] = loads[name](case.method, case.outstanding, SECONDS)
    end
  end
  print(("%-30s per second   p99 ms  luaraft / this"):format(
    ("%s, %d in flight"):format(case.title, case.outstanding)))
  for _, name in ipairs(SYSTEMS) do
    if #rounds[name] > 0 then
      print_row(name, rounds[name], rounds.luaraft)
    end
  end
  io.flush()
end

local round_count = arguments.count(arg[2] or 3, "rounds")
assert(shell.run("scripts/setup bench"))
local cluster = load.cluster { dir = arg[1] }
local bank = load.cluster { dir = arg[1] .. "/bank",
  machine = "scripts/bench.d/lib/accounts_service.lua" }
local plain_bank = load.cluster { dir = arg[1] .. "/plain",
  machine = "scripts/bench.d/lib/accounts.lua" }
local client, teller = cluster:client("10s"), bank:client("10s")
local plain_teller = plain_bank:client("10s")
local loads = {}

function loads.luaraft(method, ...)
  if method == "transfer" then
    return load.run(teller, "named_transfer", ...)
  end
  return load.run(client, method, ...)
end

-- Shows what a service with rollback costs.
function loads.luaraft_plain(method, ...)
  return method == "transfer" and load.run(plain_teller, method, ...) or nil
end

-- Shows what a machine in Lua costs, by the puts of raft.kv in the same round.
function loads.luaraft_kv(method, ...)
  return method == "transfer" and load.run(client, "propose", ...) or nil
end

for _, name in ipairs(SYSTEMS) do
  loads[name] = loads[name] or peers[name] { dir = arg[1], cluster = cluster }
  loads[name]("propose", 256, 1) -- warms up
  loads[name]("transfer", 256, 1)
end
print(("medians of %d rounds of %d s, with the least and greatest ratio")
  :format(round_count, SECONDS))
for _, case in ipairs(CASES) do
  measure(loads, case, round_count)
end
client:close()
teller:close()
plain_teller:close()
bank:stop()
plain_bank:stop()
cluster:stop()
