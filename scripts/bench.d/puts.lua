-- SPDX-License-Identifier: MIT
--
-- puts.lua [OUTSTANDING...] - throughput, latency and cost of writes.
--
-- Three members and their client run on this computer. The cost is processor
-- time per put: of all members together, and of the client.

local arguments = require("lib.arguments")
local load = require("lib.load")

local WARM_UP, SECONDS = 1, 3 -- seconds before and during each measurement

local function sync_counts(cluster)
  local counts = {}
  for id in ipairs(cluster.addresses) do
    counts[id] = select(2, assert(cluster.watcher:status(id))).syncs
  end
  return counts
end

local function measure(cluster, outstanding)
  local client = cluster:client("10s")
  load.run(client, "propose", outstanding, WARM_UP)
  local before = sync_counts(cluster)
  local members = load.processor_time(cluster)
  local figures = load.run(client, "propose", outstanding, SECONDS)
  members = load.processor_time(cluster) - members
  local syncs = sync_counts(cluster)
  client:close()
  for id in ipairs(syncs) do
    syncs[id] = syncs[id] - before[id]
  end
  print(("  %11d %9.0f %8.2f %8.2f %11.1f %10.1f  %s"):format(outstanding,
    figures.rate, figures.p50, figures.p99, members / figures.count * 1e6,
    figures.processor / figures.count * 1e6, table.concat(syncs, " ")))
  io.flush()
end

local cluster = load.cluster { dir = arg[1] }
print(("puts of %d bytes into raft.kv, 3 members, 1 connection, %d s each")
  :format(load.BYTES, SECONDS))
print("  outstanding    puts/s   p50 ms   p99 ms  members us  client us"
  .. "  syncs by member")
for _, word in ipairs(arg[2] and { select(2, ...) } or { 1, 64, 256 }) do
  measure(cluster, arguments.count(word, "puts"))
end
cluster:stop()
