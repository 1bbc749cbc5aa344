-- SPDX-License-Identifier: MIT
--
-- drawn.lua - chooses the options of the profiles "birth", "tiny", "wide",
-- "sessions" and "outages" from a seed.
--
-- More seeds of the same options soon stop finding bugs. These profiles vary
-- what the profile "swarm" (swarm.lua) leaves fixed. They use only whole
-- numbers, so that a seed gives the same options on every Lua and processor.

local random = require "raft.internal.support.random"
local swarm = require "raft.internal.harness.sim.swarm"

local MS = 1000

local drawn = {}

local function pick(generator, list)
  return list[generator:number(#list)]
end

-- Returns a number from 'lowest' to 'highest'. Each doubling is equally likely,
-- so that a wide range often gives a small number.
local function spread(generator, lowest, highest)
  local starts = { lowest }
  while 2 * starts[#starts] <= highest do
    starts[#starts + 1] = 2 * starts[#starts]
  end
  local start = pick(generator, starts)
  return start - 1 + generator:number(math.min(start, highest - start + 1))
end

-- Sets each option of 'rows' with a probability of 1 / rows.one_in. A row is
-- { name, lowest, highest }.
local function draw_some(generator, rows, options)
  for _, row in ipairs(rows) do
    if generator:number(rows.one_in) == 1 then
      options[row[1]] = spread(generator, row[2], row[3])
    end
  end
end

-- ---- birth ----------------------------------------------------------------

local BIRTH_FAULTS = { "crash", "crash_all", "kill", "split", "isolate",
  "bridge", "one_way", "deaf", "client_cut", "pause", "reset", "client_reset",
  "slow_link", "disk_failure", "disk_slow", "disk_full", "machine_death",
  "memory_death", "wipe", "rot", "lost_entry", "transfer", "change", "upgrade",
  "short_memory" }
local BIRTH_CHANCES = { one_in = 3,
  { "loss", 5, 150 }, { "duplicate", 5, 100 }, { "tail", 5, 50 },
  { "reorder", 5, 100 }, { "slow_sync", 5, 100 }, { "slow_apply", 5, 200 },
  { "stale_reads", 50, 300 }, { "follower_reads", 50, 300 },
}
local BIRTH_LIMITS = { one_in = 2,
  { "append_entries", 1, 3 }, { "apply_entries", 1, 3 },
  { "inflight_messages", 1, 3 }, { "cached_bytes", 64, 1023 },
}

local function draw_faults(generator, options)
  options.duration_us = spread(generator, 400 * MS, 2000 * MS)
  options.fault_us = spread(generator, 15 * MS, 200 * MS)
  options.fault_length_us = spread(generator, 30 * MS, 900 * MS)
  options.delay_max_us = pick(generator, { 3, 3, 10 }) * MS
  for _, name in ipairs(BIRTH_FAULTS) do
    if generator:number(4) == 1 then
      options[name] = spread(generator, 1, 10)
    end
  end
  local restart = pick(generator, { "crash", "kill" })
  options[restart] = generator:number(10)
  draw_some(generator, BIRTH_CHANCES, options)
end

local function draw_members(generator, options)
  options.members = pick(generator, { 1, 2, 3, 3, 3, 3, 3, 4, 5 })
  options.forwards = pick(generator, { 0, 1 })
  if options.change then
    options.spares = generator:number(2)
  end
  if generator:number(3) == 1 then
    options.renamed = generator:number(options.members)
  end
  if generator:number(5) == 1 then
    options.features = 32
    options.older = 2 * generator:number(2 ^ options.members - 1)
  end
  if generator:number(4) == 1 then
    options.sourceless = 1
  end
end

local function birth(generator)
  local limits = { segment_bytes = 8192, batch_bytes = 1024,
    catch_up_us = 1000 * MS }
  local options = { limits = limits, editions = 1,
    heartbeat_us = 20 * MS, election_us = 60 * MS, election_spread_us = 50 * MS,
    redial_us = 10 * MS, calm_us = 50 * MS, tail_us = 100 * MS,
    slow_sync_us = 60 * MS, slow_apply_us = 60 * MS }
  options.clients = generator:number(3)
  options.burst = generator:number(2)
  options.operation_us = spread(generator, 15 * MS, 600 * MS)
  options.reads = pick(generator, { 0, 300, 700 })
  options.sessionless = pick(generator, { 0, 0, 500 })
  limits.retained_entries = pick(generator, { 0, 0, 1, 4 })
  limits.snapshot_bytes = spread(generator, 16, 2047)
  draw_some(generator, BIRTH_LIMITS, limits)
  draw_faults(generator, options)
  draw_members(generator, options)
  return options
end

-- ---- tiny -----------------------------------------------------------------

local TINY_OPTIONS = { one_in = 4,
  { "jump", 1, 5 }, { "set_back", 1, 8 }, { "priorities", 1, 1 },
  { "copy_us", MS, 15 * MS }, { "hash_interval", 1, 3 }, { "corrupt", 1, 20 },
  { "padding_bytes", 10, 200 }, { "upgrade", 5, 30 }, { "change", 5, 20 },
  { "disk_full", 3, 15 }, { "rot", 3, 15 }, { "bounded_reads", 50, 300 },
  { "lease_us", 50 * MS, 400 * MS },
}
local TINY_LIMITS = { one_in = 3,
  { "sessions", 1, 3 }, { "session_bytes", 256, 2047 },
  { "session_expire_us", 30 * MS, 500 * MS }, { "reads", 1, 2 },
  { "unapplied_bytes", 256, 2047 }, { "connection_requests", 1, 2 },
  { "apply_stall_us", 20 * MS, 80 * MS }, { "sync_stall_us", 20 * MS, 80 * MS },
  { "transfer_interval_us", 20 * MS, 200 * MS }, { "waits", 1, 2 },
  { "snapshot_rate", 5000, 100000 }, { "catch_up_us", 50 * MS, 500 * MS },
}

local function tiny(generator)
  local options = birth(generator)
  options.calm_us = 0 -- with these limits, calls fail even without faults
  options.clients = generator:number(4)
  options.burst = generator:number(4)
  options.operation_us = spread(generator, 8 * MS, 200 * MS)
  options.deadline_us = spread(generator, 30 * MS, 2000 * MS)
  options.limits.priority_settle_us = 100 * MS
  draw_some(generator, TINY_OPTIONS, options)
  draw_some(generator, TINY_LIMITS, options.limits)
  if options.change then
    options.spares = generator:number(4)
  end
  if options.lease_us then
    options.lease_reads = 300
  end
  return options
end

-- ---- wide -----------------------------------------------------------------

local WIDE_OPTIONS = { one_in = 4,
  { "slow_network", 1, 3 }, { "disk_slow_all", 1, 2 }, { "set_back", 1, 6 },
  { "forwards", 1, 1 }, { "wrong_expected", 1, 1 }, { "copy_us", MS, 40 * MS },
  { "read_ahead_bytes", 512, 8191 }, { "hash_interval", 1, 7 },
  { "forge_every", 20, 200 }, { "skew_us", MS, 5000 * MS },
  { "losses_max", 2, 2 }, { "operation_us", 20 * MS, 1000 * MS },
}
local WIDE_LIMITS = { one_in = 3,
  { "snapshot_bytes", 64, 2047 }, { "apply_bytes", 16, 511 },
  { "cached_bytes", 16, 511 }, { "snapshot_window", 1, 2 },
  { "append_bytes", 16, 511 }, { "inflight_bytes", 16, 511 },
  { "snapshot_rate", 20000, 1000000 },
}

local function wide(generator)
  local options = swarm.draw_with(generator)
  options.calm_us = 200 * MS
  options.duration_us = math.floor(options.duration_us / 3)
  options.clients = math.min(options.clients, 4)
  draw_some(generator, WIDE_OPTIONS, options)
  draw_some(generator, WIDE_LIMITS, options.limits)
  if generator:number(2) == 1 then
    options.limits.retained_entries = pick(generator, { 0, 1 })
  else
    options.limits.retained_bytes = pick(generator, { 0, 8192, 32768 })
  end
  return options
end

-- ---- sessions -------------------------------------------------------------

local SESSION_LIMITS = { one_in = 2,
  { "sessions", 1, 7 }, { "session_expire_us", 30 * MS, 1000 * MS },
  { "key_bytes", 512, 8191 }, { "key_expire_us", 20 * MS, 1000 * MS },
  { "apply_entries", 1, 63 }, { "cached_bytes", 512, 8191 },
}
local SESSION_FAULTS = { one_in = 2,
  { "crash", 1, 8 }, { "crash_all", 1, 2 }, { "isolate", 1, 4 },
  { "client_reset", 1, 4 }, { "client_cut", 1, 4 }, { "pause", 1, 4 },
  { "transfer", 1, 4 }, { "jump", 1, 2 }, { "disk_slow", 1, 2 },
}

local function sessions(generator)
  local limits = { segment_bytes = 16384, batch_bytes = 4096,
    snapshot_bytes = spread(generator, 2048, 65535),
    retained_entries = pick(generator, { 0, 16, 512 }) }
  local options = { limits = limits, kill = 4, calm_us = 0, reads = 100,
    heartbeat_us = 20 * MS, election_us = 60 * MS, election_spread_us = 50 * MS,
    redial_us = 10 * MS, slow_sync_us = 60 * MS, duration_us = 2500 * MS,
    fault_us = spread(generator, 60 * MS, 400 * MS),
    fault_length_us = spread(generator, 30 * MS, 500 * MS),
    clients = 3 + generator:number(5), burst = generator:number(4),
    operation_us = spread(generator, 5 * MS, 20 * MS) }
  -- A record counts 64 bytes, so its result of a few bytes decides only if the
  -- limit is just above a multiple of that.
  limits.session_bytes = 64 * generator:number(2 * options.clients)
    + generator:number(8)
  draw_some(generator, SESSION_LIMITS, limits)
  draw_some(generator, SESSION_FAULTS, options)
  -- Members that differ from their first start on would agree on no version of
  -- the code, so they run a machine that needs none.
  options.varied_limits = pick(generator, { 1, 2, 2 })
  if options.varied_limits == 1 then
    options.sourceless = 1000
  end
  options.databases = pick(generator, { 0, 1, 1 })
  options.sessionless = pick(generator, { 0, 400 })
  options.keyed = 1
  return options
end

-- ---- outages --------------------------------------------------------------

local OUTAGE_FAULTS = { one_in = 2,
  { "crash", 1, 4 }, { "isolate", 1, 4 }, { "client_reset", 1, 4 },
  { "transfer", 1, 2 }, { "jump", 2, 8 },
}

-- Slow syncs widen the time between a command's arrival and its answer. Only a
-- sole member is cut off from its clients by a single fault.
local function outages(generator)
  local options = { members = pick(generator, { 1, 1, 3 }), clients = 4,
    sessionless = 800, keyed = 1, reads = 0, operation_us = 60 * MS,
    deadline_us = 12000 * MS, duration_us = 12000 * MS, calm_us = 300 * MS,
    fault_us = 1200 * MS, fault_length_us = 5000 * MS, crash_all = 2,
    client_cut = 4, slow_sync = 300, slow_sync_us = 60 * MS,
    jump_us = 8000 * MS, varied_limits = pick(generator, { 0, 2 }),
    limits = { key_expire_us = 2000 * MS, segment_bytes = 16384,
      batch_bytes = 4096, snapshot_bytes = spread(generator, 2048, 65535) } }
  draw_some(generator, OUTAGE_FAULTS, options)
  if options.varied_limits ~= 0 then
    options.sourceless = 1000 -- they may restart before they agree on a version
  end
  return options
end

local KINDS = { birth = birth, tiny = tiny, wide = wide, sessions = sessions,
  outages = outages }

--- Chooses all options of sim.run at random for one seed.
---@param kind any "birth", "tiny", "wide", "sessions" or "outages"
---@param seed integer
---@return table? options nil for any other kind
function drawn.options(kind, seed)
  return KINDS[kind] and KINDS[kind](random.new(seed))
end

return drawn
