-- SPDX-License-Identifier: MIT
--
-- cluster.lua - draws the cluster of a seed, and gives the simulator's options
-- for it. The limits are scaled down, so that a state of 1 MiB is large.

local cluster = {}

local MS, SECOND = 1000, 1000000

cluster.SPARES = 2
--- The size of each key that is written before the first situation.
cluster.KEY_BYTES = 8000

---@class lasting.Cluster
---@field members integer the first voters
---@field far_percent integer the chance of each member to be far away
---@field slow_percent integer its chance to have a slow disk
---@field slowest_sync_ms integer
---@field keys integer how many keys of KEY_BYTES the state holds
---@field witness integer?
---@field lease_us integer 0: no lease reads
---@field balancer integer the simulator's option of that name
---@field preferred integer? the member with the highest priority
---@field swap_after_us integer? if set, the leader gives seats to spares
---@field patience_us integer the deadline of each call
---@field grace_us integer how long a recovery or a catch-up may take

-- docs/reference/timing.md lets writes stall for 3 s and ten round trips, with
-- syncs of up to 100 ms. A slower disk gets ten of its syncs.
local function patience_of(drawn)
  local patience = 5 * SECOND
  if drawn.far_percent > 0 then
    patience = patience + 5 * SECOND
  end
  if drawn.slow_percent > 0 then
    patience = patience + 10 * drawn.slowest_sync_ms * MS
  end
  return patience
end

---@param pick lasting.Pick
---@return lasting.Cluster
function cluster.draw(pick)
  local drawn = {}
  drawn.members = pick { 3, 3, 3, 4, 5, 5, 5, 7 }
  drawn.far_percent = pick { 0, 25, 60 }
  drawn.slow_percent = pick { 0, 0, 25, 60 }
  drawn.keys = pick { 1, 1, 120 }
  if pick(6) == 1 then
    drawn.witness = 3
  end
  drawn.lease_us = pick { 0, 0, 500 * MS }
  drawn.balancer = pick { 0, 0, 1, 2 }
  if pick(3) == 3 then -- as the simulator's option 'priorities' ranks them
    drawn.preferred = drawn.members >= 5 and 5 or 2
  end
  drawn.slowest_sync_ms = pick { 800, 800, 2000 }
  if not drawn.preferred then
    drawn.swap_after_us = pick { false, false, 0, 3 * SECOND } or nil
  end
  drawn.patience_us = patience_of(drawn)
  -- Each key gets four times as long as it takes at the snapshot_rate below.
  drawn.grace_us = 20 * SECOND + 2 * drawn.patience_us + drawn.keys * 125 * MS
  return drawn
end

---@param drawn lasting.Cluster
---@return table options for raft.sim.new
function cluster.options(drawn)
  local catch_up_us = 3 * SECOND
  if drawn.slow_percent > 0 then
    catch_up_us = 12 * drawn.slowest_sync_ms * MS
  end
  return {
    members = drawn.members, spares = cluster.SPARES, editions = 1,
    witnesses = { drawn.witness }, priorities = drawn.preferred and 1 or 0,
    replace_after_us = drawn.swap_after_us and 10 * SECOND or 0,
    swap_after_us = drawn.swap_after_us or 0, lease_us = drawn.lease_us,
    balancer = drawn.balancer, deadline_us = drawn.patience_us,
    clients = 6, operation_us = 150 * MS, reads = 500, follower_reads = 500,
    lease_reads = drawn.lease_us > 0 and 250 or 0,
    events_max = 10000000, -- only a member that spins needs so many
    read_ahead_bytes = "512KiB",
    limits = { snapshot_rate = "256KiB", snapshot_bytes = "96KiB",
      retained_entries = 50, catch_up_us = catch_up_us },
  }
end

---@param drawn lasting.Cluster
---@return string line
function cluster.text(drawn)
  local words = {}
  for name, value in pairs(drawn) do
    words[#words + 1] = ("%s %.0f"):format(name, value)
  end
  table.sort(words)
  return table.concat(words, ", ")
end

return cluster
