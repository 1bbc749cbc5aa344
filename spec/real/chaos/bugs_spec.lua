-- SPDX-License-Identifier: MIT
--
-- luaraft chaos must find known bugs that are switched on in real members.
-- These specs need the build of scripts/bugs.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local core = require "raft.core"
local helper = require "spec.support.helper"

local is_build = #core.bugs > 0 and _VERSION == "Lua 5.4"
local it_with_bugs = is_build and it or function () end

-- Clients that write all the time.
local WRITERS = [[workload.all {
    workload.register { pause = "5ms" }, workload.append { pause = "5ms" },
    workload.counter { pause = "5ms" }, workload.queue { pause = "5ms" } }]]

-- Returns the source of a scenario. 'given' is the source of a nemesis, or a
-- table with that source as its first item. The table may also name a
-- 'machine', and give 'options' and a 'workload' as Lua source.
local function hunt(given, duration)
  local nemesis = type(given) == "table" and given[1] or given
  local more = type(given) == "table" and given or {}
  return ([[
local nemesis, workload = raft.nemesis, raft.workload
return raft.scenario { members = 3, machine = "%s", duration = "%s",
  concurrency = 8, sim_options = %s,
  workload = %s,
  nemesis = %s }
]]):format(more.machine or "raft.machines.rooms", duration,
    more.sim_options or "{}", more.workload or WRITERS, nemesis)
end

-- The following nemeses are used to expose the bugs.
local POWER = 'nemesis.crash_all { every = "900ms", lasts = "50ms" }'
local ROT = [[nemesis.mix {
  nemesis.disk { kind = "rot", lasts = "50ms" },
  nemesis.crash { lasts = "50ms" }, every = "300ms" }]]
-- Two disks are slow, so that an entry is on the third alone when the power
-- fails. That comes at random: a fixed period can keep hitting their pauses.
local SLOW_POWER = [[nemesis.all {
  nemesis.disk { kind = "slow", by = "40ms", target = 1, every = "1s",
                 lasts = "900ms" },
  nemesis.disk { kind = "slow", by = "40ms", target = 2, every = "1s",
                 lasts = "900ms" },
  nemesis.crash_all { every = { "1s", "2s" }, lasts = "50ms" } }]]
local CORRUPT = [[nemesis.network { kind = "corrupt", amount = "10%",
  every = "1s", lasts = "900ms" }]]
local LEADERS = [[nemesis.mix {
  nemesis.partition { kind = "isolate", target = "leader", lasts = "900ms" },
  nemesis.reset { kind = "clients", target = "leader" },
  nemesis.pause { target = "leader", lasts = "900ms" },
  every = { "100ms", "600ms" } }]]
-- A member that ignores a failed sync has a gap in its log after it is killed.
local SYNCS = [[nemesis.mix {
  nemesis.disk { kind = "fail_sync", lasts = "300ms" },
  nemesis.kill { lasts = "50ms" }, every = "400ms" }]]
-- These faults make clients retry commands and members restart from snapshots.
local SNAPSHOTS = { [[nemesis.mix {
  nemesis.reset { kind = "clients", target = "leader" },
  nemesis.kill { target = "leader", lasts = "50ms" },
  nemesis.pause { target = "leader", lasts = "900ms" },
  every = { "100ms", "400ms" } }]],
  sim_options = '{ limits = { snapshot_bytes = "16KiB" } }' }
-- Isolates a leader, which does not notice at first. Most clients only read.
-- They stay with it until they reconnect; then some find the new leader.
local ALONE = { [[nemesis.all {
  nemesis.partition { kind = "isolate", target = "leader", every = "3500ms",
                      lasts = "3s" },
  nemesis.reset { kind = "clients", every = "300ms" } }]],
  sim_options = '{ check_quorum_us = "3s" }', machine = "raft.kv",
  workload = [[workload.register { pause = "5ms", keys = 1,
    mix = { read = 200, write = 1 } }]] }
-- Followers get old messages after newer ones, and then one of them must lead.
local ECHOES = [[nemesis.all {
  nemesis.network { kind = "duplicate", amount = "30%", every = "1s",
                    lasts = "900ms" },
  nemesis.network { kind = "reorder", amount = "30%", every = "1s",
                    lasts = "900ms" },
  nemesis.partition { kind = "isolate", target = "leader", every = "1500ms",
                      lasts = "700ms" } }]]

local SHORT = {
  { "skip_sync", POWER }, { "skip_checksum", ROT },
  { "skip_message_checksum", CORRUPT }, { "retry_sync", SYNCS },
  { "snapshot_forgets_sessions", SNAPSHOTS },
}
local LONG = {
  { "truncate_at_rot", ROT }, { "commit_unsynced", SLOW_POWER },
  { "late_step_down", LEADERS }, { "no_deduplication", LEADERS },
  { "read_without_round", ALONE }, { "truncate_always", ECHOES },
}

-- For each scenario that ships with luaraft, the bugs that the specs look for
-- with that scenario.
local READY = {
  extremes = { "compact_too_far", "block_out_of_order", "lease_of_old_round",
    "lease_forgotten", "sender_unchecked", "entry_time_forgotten" },
  members = { "outdated_change" },
}

local MOST = 10 * 60 -- seconds allowed for finding a bug

local function is_found(runs, bug, nemesis, duration)
  local path = runs:scenario(bug, hunt(nemesis, duration))
  local ends, seed, said = Cluster.now() + MOST, helper.seed - 1, nil
  while Cluster.now() < ends do
    local code
    seed = seed + 1
    code, said = runs:run(("%s --bug %s --seed %d"):format(path, bug, seed))
    if code == 1 and said:find(bug .. ".lua: seed", 1, true) then
      return Cluster.now() < ends, said
    end
  end
  return false, said
end

describe("luaraft chaos, in the build with bugs, #once", function ()
  local runs

  before_each(function ()
    runs = Runs.new()
  end)

  after_each(function ()
    runs:close()
  end)

  for _, row in ipairs(SHORT) do
    it_with_bugs("finds " .. row[1], function ()
      local found, said = is_found(runs, row[1], row[2], "4s")
      assert.is_true(found, said)
    end)
  end

  for _, row in ipairs(LONG) do
    it_with_bugs("#search finds " .. row[1], function ()
      local found, said = is_found(runs, row[1], row[2], "20s")
      assert.is_true(found, said)
    end)
  end

  for name, bugs in pairs(READY) do
    local function run(flags)
      local root = select(2, Cluster.sh "pwd"):gsub("%s+$", "")
      return runs:run(("%s/scripts/chaos/%s.lua %s"):format(root, name, flags))
    end

    it_with_bugs("#full passes " .. name .. ".lua without a bug", function ()
      assert.equal(0, run "")
    end)

    for _, bug in ipairs(bugs) do
      it_with_bugs("#search finds " .. bug .. " by " .. name, function ()
        local code, said = run("--time 3min --bug " .. bug)
        assert.equal(1, code, said)
        assert.matches(name .. ".lua: seed 1: ", said, 1, true)
      end)
    end
  end

  it_with_bugs("finds nothing where there is no bug", function ()
    local all = { ROT, POWER, SLOW_POWER, CORRUPT, LEADERS, SYNCS, SNAPSHOTS,
      ALONE, ECHOES }
    for i = 1, helper.full and #all or 1 do
      local nemesis = all[i]
      local path = runs:scenario("clean", hunt(nemesis,
        helper.full and "10s" or "2s"))
      local code, said = runs:run(path)
      assert.equal(0, code, said)
    end
  end)
end)
