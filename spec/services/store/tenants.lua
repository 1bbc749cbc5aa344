-- SPDX-License-Identifier: MIT
--
-- tenants.lua - client:lease and client:mirror amid failovers, partitions,
-- outages, slow answers, upgrades, clock jumps and a drift of 1%. Each tenant
-- sets all its keys in one transaction, so a reader sees all or none.
--
--   scripts/luaraft sim spec/services/store/tenants.lua --seeds 1..500

local raft = require "raft"

local nemesis = raft.nemesis

local KEYS = 7 -- more than an expiry removes at once
local TTLS_MS = { 300, 300, 1000, 6000 }
local runs = setmetatable({}, { __mode = "k" }) -- the state of each cluster

local function ms(count)
  return ("%.0fms"):format(count)
end

-- Checks what a reader has seen, and returns how many keys each lease has.
local function count_keys(items, reader)
  local counts = {}
  for _, item in pairs(items) do
    counts[item.lease] = (counts[item.lease] or 0) + 1
  end
  for _, count in pairs(counts) do
    assert(count == KEYS, reader .. " has a part of a lease")
  end
  return counts
end

-- ---- tenants ----------------------------------------------------------------

local function settle(cluster, run, client)
  local lease = client:lease { ttl = ms(run.ttl),
    timeout = cluster:random { "200ms", "2s" } }
  if not lease then
    return nil
  end
  assert(lease:left() >= run.ttl / 3000 - 1e-6, "a lease arrived nearly spent")
  run.leases[lease.id] = lease
  local set = {}
  for i = 1, KEYS do
    set[("t/%s/%d"):format(lease.id, i)] = i
  end
  local ok, _, code = client:try("propose", { "transact",
    { set = set, lease = lease.id } })
  assert(not (code == "lease_ended" and lease:held()), "an ended lease is held")
  return lease, ok
end

local function live(cluster, run, client)
  local lease = settle(cluster, run, client)
  if lease then
    cluster:sleep { "0ms", ms(2 * run.ttl) }
    if cluster:random(3) == 1 then
      lease:revoke()
    end
  end
end

-- Each life ends like a killed program.
local function tenant(cluster, run)
  local client = cluster:client()
  while cluster:is_running() do
    local life = cluster:spawn(live, cluster, run, client)
    local ends = cluster:now() + cluster:random(3 * run.ttl) * 1000
    repeat
      cluster:sleep "20ms"
    until life:is_done() or cluster:now() >= ends or not cluster:is_running()
    life:stop()
  end
end

-- ---- readers ----------------------------------------------------------------

local function start_mirror(cluster, run)
  local mirror = { leases = {} }
  mirror.call = cluster:client():mirror("t/", { timeout = "200ms" },
    function(items)
      local counts = count_keys(items, "a mirror")
      for id in pairs(mirror.leases) do
        assert(counts[id] or not run.leases[id]:held(),
          "an ended lease is held")
      end
      mirror.leases = counts
    end)
  return mirror
end

local function lister(cluster)
  local client = cluster:client()
  while true do
    local ok, page = client:try("query", { "list", "t/" })
    if ok then
      count_keys(page.items, "a list")
    end
    cluster:sleep { "0ms", "100ms" }
  end
end

-- ---- the scenario -----------------------------------------------------------

local function options_of(version)
  return { keep = { events = 20 }, version = version } -- mirrors start over
end

local function troubler(cluster, run)
  while true do
    local member, choice = cluster:leader() or 1, cluster:random(8)
    if choice == 1 and not run.is_upgraded then
      run.is_upgraded = true
      cluster:upgrade("raft.services.store", { timeout = "1s",
        machine_options = options_of(2) })
    elseif choice <= 5 then
      cluster:slow_link(member, "clients", ms(cluster:random(run.ttl / 2)))
    end
    cluster:sleep { "100ms", "1500ms" }
    cluster:slow_link(member, "clients", "0ms")
  end
end

local ROLES = { tenant, tenant, tenant, lister, troubler }

local workload = {}

function workload.setup(_, cluster)
  local run = { ttl = cluster:random(TTLS_MS), leases = {} }
  runs[cluster] = run
  for _, id in ipairs(cluster:members()) do
    cluster:clock(id, { drift = cluster:random { "1%", "1%", "-1%" } })
  end
  run.mirrors = { start_mirror(cluster, run), start_mirror(cluster, run) }
end

-- The end of the workload stops its processes, but not those that they spawn.
function workload.client(_, cluster, process)
  if ROLES[process] == tenant then
    cluster:spawn(tenant, cluster, runs[cluster]):wait()
  else
    ROLES[process](cluster, runs[cluster])
  end
end

local function check_mirrors(run, id)
  for _, mirror in ipairs(run.mirrors) do
    assert(not mirror.call:is_done(), "a mirror has ended")
    for other in pairs(mirror.leases) do
      assert(other == id, "a mirror has keys that nobody renews")
    end
    assert(not id or mirror.leases[id], "a mirror lacks a living lease")
  end
end

-- Only the keys of a client that renews outlast the others.
function workload.finish(_, cluster)
  local run = runs[cluster]
  local lease, is_set = settle(cluster, run, cluster:client())
  cluster:sleep(ms(2 * run.ttl + 2000))
  assert(is_set and lease:held(), "a lease was lost on a healthy cluster")
  check_mirrors(run, lease.id)
  run.leases[lease.id] = { held = function() return false end }
  cluster:client():propose { "lease.revoke", lease.id }
  cluster:sleep "50ms"
  assert(not lease:held(), "a revoked lease is held")
  check_mirrors(run, nil)
end

local LASTS = { "100ms", "1s" }

local function at_leader(fault, kind)
  return fault { kind = kind, target = "leader", lasts = LASTS }
end

return raft.scenario {
  machine = "raft.services.store", machine_options = options_of(1),
  workload = workload, concurrency = #ROLES, duration = "12s",
  accept = { "idle_fault" }, -- a seed may find no follower for its transfer
  nemesis = nemesis.all {
    nemesis.mix { at_leader(nemesis.partition, "isolate"),
      at_leader(nemesis.crash), at_leader(nemesis.pause),
      nemesis.crash_all { lasts = LASTS }, nemesis.reset { kind = "clients" },
      nemesis.transfer { target = "follower" }, every = { "200ms", "4s" } },
    nemesis.clock { kind = "jump", by = "9s", every = { "100ms", "2s" } } },
  sim_options = { heartbeat = "20ms", election_us = 80000,
    election_spread_us = 40000, calm_us = 200000,
    limits = { snapshot_bytes = 16384, retained_entries = 2,
      segment_bytes = 8192, batch_bytes = 2048 } },
}
