-- SPDX-License-Identifier: MIT
--
-- tls.lua [ROUNDS] - throughput of 64 concurrent puts, plain and with TLS.
--
-- A cluster with TLS and one without are measured in turn, so that other
-- programs slow both alike. The benchmark fails if the throughput with TLS
-- divided by that without is below GOAL, in the median of all rounds.

local arguments = require("lib.arguments")
local cert = require("raft.cert")
local load = require("lib.load")

local OUTSTANDING, SECONDS, GOAL = 64, 0.25, 0.8

local rounds = arguments.count(arg[2] or 61, "rounds")
local tls = arg[1] .. "/certificates"
assert(cert.authority { tls = tls, name = "demo" })
assert(cert.client { tls = tls, name = "bench", role = "write" })
for id = 1, 3 do
  assert(cert.member { tls = tls, id = id })
end

local sides = { { name = "plain" }, { name = "TLS", tls = tls } }
for _, side in ipairs(sides) do
  side.cluster = load.cluster { dir = arg[1] .. "/" .. side.name,
    tls = side.tls }
  side.client, side.rates, side.costs = side.cluster:client("10s"), {}, {}
  load.run(side.client, "propose", OUTSTANDING, SECONDS)
end

local ratios = {}
for round = 1, rounds do
  for _, side in ipairs(sides) do
    local before = load.processor_time(side.cluster)
    local figures = load.run(side.client, "propose", OUTSTANDING, SECONDS)
    side.rates[round] = figures.rate
    side.costs[round] = (load.processor_time(side.cluster) - before
      + figures.processor) / figures.count * 1e6
  end
  ratios[round] = sides[2].rates[round] / sides[1].rates[round]
end

print(("%d puts of %d bytes in flight, 3 members, median of %d rounds of %g s")
  :format(OUTSTANDING, load.BYTES, rounds, SECONDS))
print("            puts/s  processor us")
for _, side in ipairs(sides) do
  print(("  %-6s %9.0f %13.1f"):format(side.name,
    load.percentile(side.rates, 0.5), load.percentile(side.costs, 0.5)))
  side.client:close()
  side.cluster:stop()
end
local ratio = load.percentile(ratios, 0.5)
print(("  TLS / plain: %.2f (%.2f to %.2f); the goal is %.1f"):format(ratio,
  ratios[1], ratios[rounds], GOAL))
os.exit(ratio >= GOAL and 0 or 1)
