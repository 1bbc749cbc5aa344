-- SPDX-License-Identifier: MIT
--
-- holders.lua - client:lock, client:watch and keyed commands that wait, amid
-- failovers, partitions, outages, slow answers, upgrades, clock jumps and a
-- drift of 1%. The seed chooses the pace. Short leases meet many faults; only
-- in long ones does the drift exceed the delays of the cluster.
--
--   scripts/luaraft sim spec/services/holders.lua --seeds 1..500

local raft = require "raft"

local nemesis = raft.nemesis

local TTLS_MS = { 300, 300, 1000, 6000 }
local runs = setmetatable({}, { __mode = "k" }) -- the state of each cluster

local function ms(count)
  return ("%.0fms"):format(count)
end

-- ---- locks ------------------------------------------------------------------

-- Two locks can begin to overlap only when one is acquired, or is held again.
local function check_new(run, lock)
  local last = run.lock
  if last then
    assert(not last:held(), "two clients hold the lock")
    assert(lock.token > last.token, "a token has not grown")
  end
  assert(lock:left() >= run.ttl / 3000 - 1e-6, "a lock arrived nearly spent")
  run.lock = lock
end

-- Looks at a lock at the very moment when it would end, and then for as long as
-- an answer may be under way.
local function follow(cluster, run, lock)
  while lock:held() and cluster:is_running() do
    cluster:sleep(("%.0fus"):format(math.ceil(lock:left() * 1e6)))
  end
  for _ = 1, 8 do
    if cluster:is_running() then
      assert(not lock:held(), "a lost lock is held again")
      cluster:sleep(ms(run.ttl / 16))
    end
  end
end

local function hold(cluster, run, client)
  local lock, message, code = client:lock("door", { ttl = ms(run.ttl),
    wait = cluster:random(3) == 1 and ms(run.ttl) or nil,
    timeout = cluster:random { "200ms", "2s" } })
  if not lock then
    assert(code == "not_ready" or code == "timeout" or code == "unreachable"
      or code == "not_leader" or code == "unknown", message)
    return
  end
  check_new(run, lock)
  cluster:spawn(follow, cluster, run, lock)
  cluster:sleep { "0ms", ms(2 * run.ttl) }
  if cluster:random(2) == 1 then
    lock:release()
    assert(not lock:held(), "a released lock is held")
  end
end

-- Each life ends like a killed program: while it waits, holds or releases.
local function holder(cluster, run)
  local client = cluster:client()
  while cluster:is_running() do
    local life = cluster:spawn(hold, cluster, run, client)
    local ends = cluster:now() + cluster:random(5 * run.ttl) * 1000
    repeat
      cluster:sleep "20ms"
    until life:is_done() or cluster:now() >= ends or not cluster:is_running()
    life:stop()
  end
end

local function acquire(cluster, run)
  check_new(run, assert(cluster:client():lock("door", { ttl = ms(run.ttl),
    wait = ms(2 * run.ttl + 3000) })))
end

-- A lease is shortest without faults, if the leader's clock runs fast.
local function check_healthy(cluster, run)
  cluster:clock(cluster:await_leader(), { drift = "1%" })
  local life = cluster:spawn(acquire, cluster, run)
  life:wait()
  cluster:sleep(ms(1.5 * run.ttl))
  assert(run.lock:held(), "a lock was lost on a healthy cluster")
  life:stop()
  acquire(cluster, run)
end

-- ---- keys and watches -------------------------------------------------------

-- Repeats a command with its key until it succeeds.
local function insist(cluster, client, command, key, wait)
  while true do
    local ok, result, code = client:try("propose", command,
      { key = key, wait = wait, timeout = "200ms" })
    if ok then
      return result
    end
    assert(code ~= "conflict" and code ~= "apply_failed", result)
    cluster:sleep "20ms"
  end
end

local function produce(cluster, run, client)
  local n = run.produced + 1
  insist(cluster, client, { "set", "n", n }, "set " .. n)
  insist(cluster, client, { "put", "q", n }, "put " .. n)
  run.produced = n
end

-- A take that was applied twice would skip a job.
local function take(cluster, run, client)
  local n = run.taken + 1
  for _ = 1, cluster:random(2) do
    local job = insist(cluster, client, { "take", "q", "1h" }, "take " .. n,
      cluster:random { "50ms", "1s" })
    assert(job.value == n, "a repeated command was applied twice, or never")
  end
  run.taken = n
end

local function producer(cluster, run)
  local client = cluster:client()
  while true do
    cluster:sleep { "0ms", "1s" }
    produce(cluster, run, client)
  end
end

local function taker(cluster, run)
  local client = cluster:client()
  while true do
    take(cluster, run, client)
  end
end

local function watch(cluster, given)
  local watcher = { seen = 0 }
  watcher.call = cluster:client():watch("changes", given, function(event)
    watcher.seen = watcher.seen + 1
    assert(event.value.value == watcher.seen, "an event is out of order")
  end)
  return watcher
end

-- ---- faults that the ready-made nemeses lack --------------------------------

local function options_of(version)
  return { claim = "100ms", version = version }
end

local function troubler(cluster, run)
  while true do
    local member, choice = cluster:leader() or 1, cluster:random(8)
    if choice == 1 and not run.is_upgraded then
      run.is_upgraded = true
      cluster:upgrade("raft.services", { timeout = "1s",
        machine_options = options_of(2) })
    elseif choice <= 5 then
      cluster:slow_link(member, "clients", ms(cluster:random(run.ttl / 2)))
    end
    cluster:sleep { "100ms", "1500ms" }
    cluster:slow_link(member, "clients", "0ms")
  end
end

-- ---- the scenario -----------------------------------------------------------

local ROLES = { holder, holder, holder, producer, taker, troubler }

local workload = {}

function workload.setup(_, cluster)
  local run = { ttl = cluster:random(TTLS_MS), produced = 0, taken = 0 }
  runs[cluster] = run
  for _, id in ipairs(cluster:members()) do
    cluster:clock(id, { drift = cluster:random { "1%", "1%", "-1%" } })
  end
  run.watchers = { watch(cluster, { after = "0-0" }),
    watch(cluster, { after = "0-0", timeout = "200ms",
      on_contact = function(has_contact)
        assert(has_contact == (run.is_lost == true), "contact is told twice")
        run.is_lost = not has_contact
      end }) }
end

-- The end of the workload stops its processes, but not those that they spawn.
function workload.client(_, cluster, process)
  if ROLES[process] == holder then
    cluster:spawn(holder, cluster, runs[cluster]):wait()
  else
    ROLES[process](cluster, runs[cluster])
  end
end

-- The run ends with the lock held and the watches running.
function workload.finish(_, cluster)
  local run, client = runs[cluster], cluster:client()
  produce(cluster, run, client)
  while run.taken < run.produced do
    take(cluster, run, client)
  end
  check_healthy(cluster, run)
  for _, watcher in ipairs(run.watchers) do
    assert(watcher.seen == run.produced, "a watcher has missed an event")
    assert(not watcher.call:is_done(), "a watch has ended")
  end
  assert(not run.is_lost, "a watch has not found the cluster again")
end

local LASTS = { "100ms", "1s" }

local function at_leader(fault, kind)
  return fault { kind = kind, target = "leader", lasts = LASTS }
end

return raft.scenario {
  machine = "raft.services", machine_options = options_of(1),
  workload = workload, concurrency = #ROLES, duration = "15s",
  nemesis = nemesis.all {
    nemesis.mix { at_leader(nemesis.partition, "isolate"),
      at_leader(nemesis.crash), at_leader(nemesis.pause),
      nemesis.crash_all { lasts = LASTS }, nemesis.reset { kind = "clients" },
      nemesis.transfer { target = "follower" }, every = { "200ms", "4s" } },
    nemesis.clock { kind = "jump", by = "9s", every = { "100ms", "2s" } } },
  sim_options = { heartbeat = "20ms", election_us = 80000,
    election_spread_us = 40000, calm_us = 200000,
    limits = { snapshot_bytes = 16384, retained_entries = 2,
      segment_bytes = 8192, batch_bytes = 1024 } },
}
