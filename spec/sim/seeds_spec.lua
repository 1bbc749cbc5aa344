-- SPDX-License-Identifier: MIT
--
-- Runs seeds of every profile with all checks on. The search runs more seeds.

local helper = require "spec.support.helper"
local profile_names = require "raft.internal.harness.sim.profile_names"
local sim = require "raft.sim"

-- The number of seeds per profile, in a test and in the search. In a test, a
-- profile's test ends early once a sixth of its seeds have run and all its
-- events in MUST have occurred.
local COUNTS = {
  quiet = { 5, 100 },
  messages = { 30, 1000 },
  crashes = { 40, 2000 },
  partitions = { 100, 3000 },
  disks = { 40, 2000 },
  small = { 15, 1000 },
  contested = { 30, 2000 },
  contested_five = { 30, 2000 },
  full_disks = { 10, 2000 },
  upgrades = { 40, 5000 },
  forwards = { 20, 5000 },
  copies = { 10, 3000 },
  interims = { 10, 3000 },
  set_backs = { 30, 2000 },
  slow = { 20, 5000 },
  extremes = { 5, 1000 },
  idle = { 5, 1000 },
  reads = { 30, 1000 },
  leases = { 30, 2000 },
  transfers = { 10, 1000 },
  clock_31 = { 3, 100 },
  clock_32 = { 3, 100 },
  clock_52 = { 3, 100 },
  tight = { 10, 1000 },
  bulk = { 10, 1000 },
  members = { 30, 3000 },
  priorities = { 30, 3000 },
  rots = { 10, 3000 },
  everything = { 30, 3000 },
  swarm = { 30, 3000 },
  rolling_update = { 20, 3000 },
  birth = { 60, 10000 },
  tiny = { 60, 10000 },
  wide = { 30, 3000 },
  witnesses = { 10, 3000 },
  unfit = { 10, 3000 },
  slow_leader = { 4, 1000 },
  balancer = { 30, 3000 },
  sessions = { 30, 3000 },
  outages = { 20, 3000 },
}

-- Events that must occur in at least one run of each profile, to show that the
-- profile tests what its name promises.
local MUST = {
  birth = { "crashes", "versions", "snapshots_installed" },
  tiny = { "refusals", "unknowns", "snapshots_installed" },
  wide = { "forged", "slow_networks", "snapshots_installed" },
  sessions = { "restarts", "refusals", "versions", "snapshots_installed" },
  outages = { "crashes", "jumps", "unknowns", "snapshots_restored" },
  witnesses = { "crashes", "versions", "snapshots_installed" },
  unfit = { "partial_heals", "acknowledged" },
  slow_leader = { "crashes", "acknowledged" },
  balancer = { "forwarded", "duplicated", "unknowns", "refusals", "reads_done",
    "kills", "pauses", "configurations" },
  quiet = { "acknowledged", "reads_done", "agreements", "versions" },
  rolling_update = { "agreements", "versions", "snapshots_installed" },
  messages = { "lost", "duplicated", "reordered", "corrupted", "refused" },
  slow = { "slow_disks", "slow_networks", "jumps", "set_backs_refused" },
  extremes = { "forged", "snapshots_installed", "lease_done", "slow_links" },
  upgrades = { "versions", "upgrades_refused", "shortages", "restarts",
    "snapshots_installed", "configurations" },
  forwards = { "versions", "upgrades_refused", "duplicated" },
  copies = { "snapshots_taken", "snapshots_installed", "crashes" },
  interims = { "snapshots_restored", "snapshots_installed", "versions" },
  set_backs = { "set_backs", "set_backs_refused" },
  idle = { "acknowledged", "crashes", "partitions", "elections" },
  crashes = { "crashes", "kills", "restarts", "pauses" },
  partitions = { "partitions", "heals", "elections", "truncations" },
  disks = { "disk_failures", "disk_fulls", "slow_syncs", "stops",
    "inspections" },
  small = { "truncations", "reads_done" },
  contested = { "rivals", "truncations", "crashes" },
  contested_five = { "truncations", "crashes" },
  full_disks = { "disk_fulls", "crashes", "snapshots_installed" },
  reads = { "rivals", "reads_done", "pauses" },
  leases = { "lease_done", "drifts", "slow_links", "restarts" },
  transfers = { "lease_done", "orders_done", "rivals" },
  clock_31 = { "acknowledged" },
  clock_32 = { "acknowledged" },
  clock_52 = { "acknowledged" },
  bulk = { "window_bytes", "old_entries", "truncations",
    "snapshots_installed" },
  tight = { "slow_syncs", "client_resets", "reads_done" },
  members = { "configurations", "orders_done", "removed", "crashes" },
  priorities = { "configurations", "orders_done", "removed", "crashes" },
  rots = { "rots", "crashes", "snapshots_taken" },
  everything = { "snapshots_taken", "snapshots_sent", "snapshots_installed",
    "snapshots_restored", "wipes", "jumps", "machine_failures",
    "memory_failures", "unknowns", "configurations", "orders_done",
    "disk_fulls", "stale_done", "lease_done", "follower_done",
    "bounded_done", "agreements" },
  swarm = { "crashes", "partitions", "disk_fulls", "snapshots_taken",
    "configurations", "lost", "lease_done", "follower_done", "bounded_done",
    "agreements", "snapshots_installed", "orders_done" },
}

local function replay(name, seed)
  return ("replay: sim.run(sim.mix(sim.profiles.%s, { seed = %d }))")
    :format(name, seed)
end

local function run(name, seed)
  return sim.run(sim.mix(sim.profiles[name], { seed = seed }))
end

local function add(sums, result)
  for key, value in pairs(result) do
    if type(value) == "number" then
      sums[key] = (sums[key] or 0) + value
    end
  end
end

local function has_all(name, sums)
  for _, counter in ipairs(MUST[name]) do
    if (sums[counter] or 0) == 0 then
      return false
    end
  end
  return true
end

local function run_seeds(name, from, count)
  local sums, ran = {}, 0
  for seed = from, from + count - 1 do
    local result = run(name, seed)
    if not result.ok then
      error(("seed=%d %s: %s\n%s"):format(seed, result.violation.name,
        result.violation.text, replay(name, seed)))
    end
    add(sums, result)
    add(sums, result.marks)
    ran = ran + 1
    if not helper.full and 6 * ran >= count and has_all(name, sums) then
      break
    end
  end
  print(("%-15s %5d seeds, %10d events, %7d writes, %7d reads"):format(name,
    ran, sums.events, sums.acknowledged, sums.reads_done))
  if from ~= 1 and not has_all(name, sums) then
    return run_seeds(name, 1, count) -- random seeds may miss a rare event
  end
  for _, counter in ipairs(MUST[name]) do
    assert(sums[counter], "no counter " .. counter)
    assert(sums[counter] > 0, counter .. " never happened")
  end
end

describe("sim: seeds #long", function ()
  local first = helper.seed * 100000 - 99999
  for _, name in ipairs(profile_names) do
    it(("of %s hold every invariant, and then settle"):format(name),
    function ()
      local count = COUNTS[name][helper.full and 2 or 1]
      print(("seed=%d … %d"):format(first, first + count - 1))
      run_seeds(name, first, count)
    end)
  end
end)
