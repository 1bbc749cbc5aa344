-- SPDX-License-Identifier: MIT
--
-- sharers.lua - locks with counts, periods and the list of locks, amid
-- failovers, partitions, outages, full disks, an upgrade and clock jumps.
--
--   scripts/luaraft sim spec/services/sharers.lua --seeds 1..500

local raft = require "raft"

local nemesis = raft.nemesis

local TTL, EVERY_US, COUNTS = "400ms", 2000 * 1000, { 1, 2, 3, 3, 3 }
local runs = setmetatable({}, { __mode = "k" }) -- the state of each cluster

-- ---- counts -----------------------------------------------------------------

local function held_in(run)
  local held = {}
  for _, hold in ipairs(run.holds) do
    if hold.lock:held() then
      held[#held + 1] = hold
    end
  end
  run.holds = held
  return held
end

-- The number of holders can rise only when one arrives.
local function acquire(run, client, count, wait)
  local highest = run.highest
  local lock = client:lock("pool", { ttl = TTL, count = count, wait = wait,
    timeout = "300ms" })
  if lock then
    assert(lock.token > highest, "a token has not grown")
    run.highest = math.max(run.highest, lock.token)
    table.insert(run.holds, { lock = lock, count = count })
    for _, hold in ipairs(held_in(run)) do
      assert(#run.holds <= hold.count, "more holders than a count allows")
    end
  end
  return lock
end

local function hold(cluster, run, client)
  local lock = acquire(run, client, cluster:random(COUNTS), "2s")
  cluster:sleep { "0ms", "700ms" }
  if lock then
    lock:release()
  end
end

-- Some lives end like a killed program: while it waits, holds or releases.
local function holder(cluster, run)
  local client = cluster:client()
  while cluster:is_running() do
    local life = cluster:spawn(hold, cluster, run, client)
    local ends = cluster:now() + cluster:random(3000) * 1000
    repeat
      cluster:sleep "20ms"
    until life:is_done() or cluster:now() >= ends or not cluster:is_running()
    life:stop()
  end
end

-- A lock that is held before and after the query must be in the list.
local function lister(cluster, run)
  local client = cluster:client()
  while true do
    local before, is_listed = held_in(run), {}
    local count = #before
    local ok, page = client:try("query", { "locks" }, { timeout = "300ms" })
    for _, row in ipairs(ok and page.rows or {}) do
      is_listed[row.token or 0] = true
    end
    for i = 1, count do
      local lock = before[i].lock
      assert(not ok or is_listed[lock.token] or not lock:held(),
        "a holder is not listed")
    end
    cluster:sleep "100ms"
  end
end

-- ---- periods ----------------------------------------------------------------

-- Sends the claim until it is answered. Now and then an answer is lost.
local function claim(cluster, run, client)
  run.claims = run.claims + 1
  local id, ok, answer = tostring(run.claims), nil, nil
  while not ok or cluster:random(4) == 1 do
    ok, answer = client:try("propose", { "claim_period", "cron", id,
      EVERY_US .. "us", id }, { timeout = "300ms" })
    cluster:sleep "5ms"
  end
  assert(answer.is_yours or answer.owner ~= id, "a period is lost")
  assert((run.winners[answer.period] or answer.owner) == answer.owner,
    "a period has two winners")
  run.winners[answer.period] = answer.owner
  return answer
end

local function cron(cluster, run)
  local client = cluster:client()
  while true do
    cluster:sleep { "0ms", "1s" }
    claim(cluster, run, client)
  end
end

-- ---- the scenario -----------------------------------------------------------

local function upgrader(cluster)
  cluster:sleep { "1s", "8s" }
  cluster:upgrade("raft.services.lock", { timeout = "1s",
    machine_options = { claim = "101ms" } })
end

local ROLES = { holder, holder, holder, holder, holder, lister, cron, cron,
  cron, upgrader }

local workload = {}

function workload.setup(_, cluster)
  runs[cluster] = { holds = {}, highest = 0, claims = 0, winners = {} }
end

-- The end of the workload stops its processes, but not those that they spawn.
function workload.client(_, cluster, process)
  if ROLES[process] == holder then
    cluster:spawn(holder, cluster, runs[cluster]):wait()
  else
    ROLES[process](cluster, runs[cluster])
  end
end

function workload.finish(_, cluster)
  local run, client = runs[cluster], cluster:client()
  local locks = {}
  for i = 1, 3 do
    locks[i] = assert(acquire(run, client, 3, "5s"), "a slot never gets free")
  end
  for _ = 1, 3 do
    cluster:sleep(EVERY_US .. "us")
    assert(claim(cluster, run, client).is_yours, "a period is skipped")
  end
  for _, lock in ipairs(locks) do
    assert(select(2, lock:release()), "a slot was lost on a healthy cluster")
  end
  cluster:sleep(2 * EVERY_US .. "us")
  assert(not client:query { "locks" }.rows[1], "something is left behind")
end

local LASTS = { "100ms", "1s" }

local function at_leader(fault, kind)
  return fault { kind = kind, target = "leader", lasts = LASTS }
end

return raft.scenario {
  machine = "raft.services.lock", machine_options = { claim = "100ms" },
  workload = workload, concurrency = #ROLES, duration = "10s",
  nemesis = nemesis.all {
    nemesis.mix { at_leader(nemesis.partition, "isolate"),
      at_leader(nemesis.crash), at_leader(nemesis.pause),
      at_leader(nemesis.disk, "full"), nemesis.crash_all { lasts = LASTS },
      nemesis.reset { kind = "clients" }, every = { "200ms", "3s" } },
    nemesis.clock { kind = "jump", by = "300ms", every = { "100ms", "2s" } } },
  sim_options = { heartbeat = "20ms", election_us = 80000,
    election_spread_us = 40000, calm_us = 200000,
    limits = { snapshot_bytes = 16384, retained_entries = 2,
      segment_bytes = 8192, batch_bytes = 1024 } },
}
