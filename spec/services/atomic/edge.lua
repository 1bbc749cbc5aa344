-- SPDX-License-Identifier: MIT
--
-- edge.lua - commands and timers right at their limit of steps, while members
-- restart, replay their logs, install snapshots and upgrade. The simulator
-- finds members whose results or states differ.
--
--   scripts/luaraft sim spec/services/atomic/edge.lua --seed 17

local raft = require "raft"

local MACHINE = "spec/fixture/atomic/edge.lua"
local ROUNDS = 6
local SETUP = { { "market", "BTC", "EUR", 25 }, { "open", "a" },
  { "open", "b" }, { "deposit", "a", "BTC", 1000 },
  { "deposit", "b", "EUR", 100000 } }

local function options_of(version)
  return { claim = "100ms", keep = { events = 2 + version % 3 }, swept = 2 }
end

-- 'last' has the latest answer to each command.
local function commands_of(cluster, last)
  local name, count = cluster:random { "a", "b" }, cluster:random(3)
  local ttl = cluster:random { "50ms", "300ms", "300ms", 5000 }
  local lease, job = last["lease.grant"] or "", last.take or { id = 1 }
  local order = { market = "BTC", account = name, price = 100, units = count,
    side = name == "a" and "sell" or "buy", ttl = ttl }
  local note = { "note", cluster:random(6), cluster:random(4) }
  return {
    note, note, note, { "descend", 148 + cluster:random(12) },
    { "place", order }, { "replace", last.place and last.place.id or 1, 99 },
    { "acquire", name, "ann", ttl }, { "release", name, last.acquire or 1 },
    { "line.try", { "acquire", name, "bob", ttl }, last.ticket },
    { "line.try", { "take", name, ttl } },
    { "acquire_slot", name, "ann", ttl, count },
    { "campaign", name, "ann", ttl }, { "claim_period", name, "ann", "1s" },
    { "put", name, { count }, { attempts = 1, delay = ttl } },
    { "put_many", name, { 1, 2, 3 } }, { "take", name, ttl },
    { "done", job.id }, { "purge", name }, { "revive", name },
    { "set", name, { count }, ttl }, { "lease.grant", ttl },
    { "transact", { set = { a = 1, b = 2 }, lease = lease } },
    { "delete_prefix", name }, { "permit", name, count ^ 4, ttl },
    { "timers.retry" },
  }
end

local function work(cluster, client, last)
  for _ = 1, cluster:random(12) do
    local command = cluster:random(commands_of(cluster, last))
    for _ = 1, cluster:random(3) do -- a repetition tends to cost the same
      local ok, answer = client:try("propose", command)
      if ok then
        last[command[1]] = answer
        last.ticket = type(answer) == "table" and answer.ticket or last.ticket
      elseif tostring(answer):find "more than %d+ steps" then
        cluster:note "out of steps"
      end
    end
    command = cluster:random(commands_of(cluster, last))
    if command[1] ~= "note" then
      command = { "ready", command }
    end
    client:try("query", command)
    cluster:sleep { "1ms", "40ms" }
  end
end

local function run(cluster)
  cluster:await_leader()
  local client, last = cluster:client(), {}
  for _, command in ipairs(SETUP) do
    repeat until client:try("propose", command)
  end
  for round = 1, ROUNDS do
    local member, fault = cluster:random(cluster:members()), cluster:random(5)
    if fault == 1 then
      cluster:upgrade(MACHINE, { machine_options = options_of(round) })
    elseif fault == 2 then -- it keeps its variables when it gets a snapshot
      cluster:partition({ member }, cluster:others(member))
      work(cluster, client, last)
      cluster:heal()
    else
      cluster:crash(member)
      if fault == 3 then
        work(cluster, client, last)
      end
      cluster:restart(member)
    end
    work(cluster, client, last)
  end
end

return raft.scenario {
  machine = MACHINE, machine_options = options_of(0), run = run,
  timeout = "10min",
  sim_options = { heartbeat = "20ms", election_us = 80000,
    election_spread_us = 40000, calm_us = 200000,
    limits = { snapshot_bytes = 2048, retained_entries = 2 } },
}
