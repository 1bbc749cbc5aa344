-- SPDX-License-Identifier: MIT
--
-- swarm.lua - chooses random options for a simulation from its seed.
--
-- A fault that is always present can hide a bug, as when frequent crashes keep
-- a queue from ever filling up. So each seed leaves out about half of the
-- faults (Groce et al., "Swarm Testing", ISSTA 2012). The profile "swarm"
-- randomizes all options in this file; the profile "everything" randomizes only
-- the features that a cluster uses, such as leases.

local random = require "raft.internal.support.random"
local tables = require "raft.internal.support.tables"

local MS = 1000

local swarm = {}

-- The three tables below give the range of each random option. CHANCES has the
-- maximum rates in permille. FAULTS has each fault's maximum weight, that is,
-- its frequency relative to other faults. LIMITS has the members' limits, as
-- { name, lowest, highest }.
local CHANCES = {
  { "loss", 40 }, { "duplicate", 60 }, { "reorder", 100 }, { "corrupt", 4 },
  { "tail", 20 }, { "slow_sync", 10 }, { "slow_apply", 10 },
  { "sessionless", 300 }, { "stale_reads", 300 },
}
local FAULTS = {
  { "crash", 6 }, { "crash_all", 2 }, { "kill", 4 }, { "split", 4 },
  { "isolate", 5 }, { "bridge", 2 }, { "ring", 2 }, { "one_way", 3 },
  { "deaf", 2 }, { "client_cut", 2 }, { "pause", 5 }, { "reset", 3 },
  { "client_reset", 2 }, { "slow_link", 4 }, { "disk_failure", 2 },
  { "disk_slow", 3 }, { "disk_full", 2 }, { "machine_death", 1 },
  { "memory_death", 1 }, { "wipe", 1 }, { "rot", 1 }, { "jump", 1 },
  { "drift", 2 }, { "lost_entry", 2 }, { "transfer", 4 },
}
local LIMITS = {
  { "append_entries", 1, 4 }, { "inflight_messages", 1, 4 },
  { "cached_bytes", 512, 4096 }, { "apply_entries", 1, 4 },
  { "snapshot_bytes", 2048, 16384 }, { "retained_entries", 0, 15 },
}

local function draw_some(generator, rows, options)
  for _, row in ipairs(rows) do
    if generator:number(2) == 1 then
      options[row[1]] = generator:number(row[2])
    end
  end
end

local function draw_limits(generator)
  local limits = {}
  for _, row in ipairs(LIMITS) do
    if generator:number(2) == 1 then
      limits[row[1]] = row[2] - 1 + generator:number(row[3] - row[2] + 1)
    end
  end
  if generator:number(2) == 1 then
    limits.segment_bytes, limits.batch_bytes = 8192, 1024
  end
  return limits
end

-- Election timeouts as short as message delays, with frequent faults.
local CONTESTED = {
  operation_us = 3 * MS, heartbeat_us = 8 * MS, election_us = 25 * MS,
  election_spread_us = 30 * MS, check_quorum_us = 50 * MS,
  delay_max_us = 4 * MS, reorder_us = 150 * MS, redial_us = 5 * MS,
  silent_us = 200 * MS, sync_max_us = 1 * MS, deadline_us = 400 * MS,
  slow_sync_us = 50 * MS, slow_apply_us = 50 * MS, tail_us = 100 * MS,
  retry_us = 1 * MS, duration_us = 4000 * MS,
}

local function draw_times(generator, options)
  if generator:number(3) == 1 then
    tables.update(options, CONTESTED)
    options.fault_us = 20 * MS * generator:number(6)
    options.fault_length_us = 40 * MS * generator:number(6)
  else
    options.operation_us = 5 * MS * generator:number(6)
    options.fault_us = 50 * MS * generator:number(10)
    options.fault_length_us = 200 * MS * generator:number(8)
    options.duration_us = 1000 * MS * (4 + generator:number(6))
  end
end

-- Chooses the cluster size. Half of the runs also get membership changes, and
-- may start with a single member.
local function draw_members(generator, options)
  options.members = 1 + generator:number(4)
  if generator:number(2) == 1 then
    options.members = generator:number(5)
    options.spares = generator:number(4)
    options.change = generator:number(6)
    options.limits.catch_up_us = 2000 * MS
  end
end

-- Randomly enables optional features: other kinds of reads, leases, priorities,
-- limits in bytes, members that lack a feature, and upgrades.
local function draw_uses(generator, options)
  if generator:number(2) == 1 then
    options.follower_reads = 50 * generator:number(6)
    options.bounded_reads = 50 * generator:number(6)
    options.max_age_us = 50 * MS * generator:number(8)
  end
  if generator:number(3) == 1 then
    options.lease_us = 100 * MS * generator:number(15)
    options.lease_reads = 50 * generator:number(6)
    options.check_quorum_us = 2 * options.lease_us + 1000 * MS
  end
  local is_priority = generator:number(4) == 1
  if is_priority and (options.heal == nil or options.heal == "some") then
    options.priorities, options.obey, options.heal = 1, nil, nil
    options.limits.priority_settle_us = 500 * MS
  end
  if generator:number(3) == 1 then
    options.padding_bytes = 100 * generator:number(9)
    options.limits.inflight_bytes = 512 * generator:number(8)
    options.limits.append_bytes = 256 * generator:number(8)
  end
  if generator:number(4) == 1 then
    options.features, options.older = 32, 2 * (generator:number(511) - 1)
  end
  if generator:number(8) == 1 then
    options.renamed = generator:number(3)
  end
  if generator:number(2) == 1 then
    options.editions = 1
    options.upgrade, options.short_memory = generator:number(12), 1
  end
end

--- Enables optional features such as leases at random, based on the seed.
--- Those in 'options' keep their values.
---@param options table a flat table of options, without nested groups
---@param seed integer
---@return table options
function swarm.add_uses(options, seed)
  local drawn = { limits = {}, heal = options.heal, obey = options.obey }
  draw_uses(random.new(seed), drawn)
  local mixed = tables.copy(drawn, options)
  mixed.limits = tables.copy(drawn.limits, options.limits)
  -- The option 'obey' ends a run by testing that a leadership transfer
  -- succeeds. That option must be off if members have priorities, because the
  -- preferred member would take the leadership back.
  if mixed.priorities == 1 then
    mixed.heal, mixed.obey = drawn.heal, drawn.obey
  end
  return mixed
end

--- Chooses all options of sim.run at random for one seed, including the
--- cluster's size, the fault weights and the limits.
---@param seed integer
---@return table options
function swarm.draw(seed)
  return swarm.draw_with(random.new(seed))
end

--- Like swarm.draw, for a caller that goes on to choose more options.
---@param generator raft.support.Random
---@return table options
function swarm.draw_with(generator)
  local options = {
    clients = generator:number(8), burst = generator:number(4),
    keys = generator:number(4), reads = 100 * generator:number(8),
    heal = "some", obey = 1, inspect_disk = 500,
  }
  options.limits = draw_limits(generator)
  draw_members(generator, options)
  draw_times(generator, options)
  draw_some(generator, CHANCES, options)
  draw_some(generator, FAULTS, options)
  if generator:number(4) == 1 then
    options.padding_bytes = 300
  end
  draw_uses(generator, options)
  return options
end

return swarm
