-- SPDX-License-Identifier: MIT
--
-- profiles.lua - option tables for sim.run, each with a different mix of
-- faults.
--
-- No profile is tuned to find one particular bug. Weights such as crash = 6 say
-- how often a fault is chosen compared with the others; loss, duplicate and
-- similar rates are permille of all messages.

local tables = require "raft.internal.support.tables"

local MS = 1000

-- Small limits, so that buffers wrap around and flow control blocks often.
local SMALL = {
  append_entries = 3,
  inflight_messages = 3,
  cached_bytes = 2048,
  apply_entries = 2,
  segment_bytes = 8192,
  batch_bytes = 1024,
  snapshot_bytes = 8192,
  retained_entries = 8,
}

local profiles = {}

--- No faults at all.
profiles.quiet = {}

--- Messages are lost, delayed, duplicated, reordered and corrupted.
profiles.messages = {
  loss = 30, duplicate = 30, reorder = 60, corrupt = 5, tail = 20,
}

--- Members lose power, or their processes end, and they restart.
profiles.crashes = {
  loss = 5, duplicate = 5, reorder = 20,
  fault_us = 400 * MS, fault_length_us = 800 * MS,
  crash = 6, kill = 2, crash_all = 1, pause = 1, lost_entry = 2,
}

--- Members can reach only some of the other members.
profiles.partitions = {
  loss = 5, duplicate = 10, reorder = 40,
  fault_us = 500 * MS, fault_length_us = 1500 * MS,
  split = 4, isolate = 4, bridge = 2, ring = 1, one_way = 3, deaf = 2,
  client_cut = 1, pause = 3, reset = 1, client_reset = 1, slow_link = 3,
  heal = "some",
}

--- Disks are slow, full, or report errors.
profiles.disks = {
  fault_us = 400 * MS, fault_length_us = 1000 * MS,
  slow_sync = 20, crash = 3, kill = 1, crash_all = 1,
  disk_failure = 3, disk_slow = 3, disk_full = 1, pause = 1,
  isolate = 1, rot = 1, inspect_disk = 2000,
  limits = { segment_bytes = 8192, batch_bytes = 1024 },
}

--- Members restart with an older copy of their disk, which the others notice.
profiles.set_backs = {
  members = 5, loss = 5, duplicate = 10, reorder = 40, losses_max = 2,
  fault_us = 300 * MS, fault_length_us = 400 * MS,
  crash = 3, kill = 2, isolate = 1, transfer = 1, set_back = 6,
}

--- Members that are slow but alive: syncs of 0.4 to 5 s, round trips of up to
--- 400 ms, clocks that jump by days, and directories that are restored from
--- older copies.
profiles.slow = {
  clients = 2, operation_us = 400 * MS, deadline_us = 20000 * MS,
  duration_us = 30000 * MS, fault_us = 1200 * MS, fault_length_us = 6000 * MS,
  loss = 2, disk_slow = 3, disk_slow_all = 1, disk_slow_min_us = 400 * MS,
  slow_sync_us = 5000 * MS, slow_network = 5, slow_link = 1,
  slow_link_us = 200 * MS, jump = 4, jump_us = 3 * 86400 * 1000 * MS,
  set_back = 1, crash = 1, kill = 1, isolate = 1, transfer = 1,
}

-- To extend its lease, a leader needs the send time of the heartbeat that was
-- answered. It keeps only the last 16 such times.

--- The log retains no entries that a snapshot covers, and the state spans
--- several snapshot blocks. Answers can be more than 16 heartbeats late. Some
--- messages arrive on the connection of a member that did not send them.
profiles.extremes = {
  clients = 4, keys = 24, key_padding_bytes = 6000, operation_us = 60 * MS,
  lease_us = 600 * MS, lease_reads = 500, check_quorum_us = 3000 * MS,
  forge_every = 50, loss = 5, duplicate = 5, reorder = 20, skew_us = 5000 * MS,
  fault_us = 400 * MS, fault_length_us = 2500 * MS, crash = 2, crash_all = 1,
  isolate = 3, slow_link = 10, slow_link_us = 1500 * MS, jump = 3,
  limits = { retained_entries = 0, snapshot_bytes = 65536,
    snapshot_window = 2 },
}

-- Election timeouts are as short as message delays, so leaders change
-- constantly and a delayed message can be two terms old.
local function contested(more)
  local profile = {
    clients = 6, burst = 3, reads = 300, operation_us = 3 * MS,
    heartbeat_us = 8 * MS, election_us = 25 * MS,
    election_spread_us = 30 * MS, check_quorum_us = 50 * MS,
    delay_max_us = 4 * MS, loss = 50, duplicate = 50,
    reorder = 100, reorder_us = 150 * MS, redial_us = 5 * MS,
    silent_us = 200 * MS, sync_max_us = 1 * MS,
    deadline_us = 400 * MS, retry_us = 1 * MS, duration_us = 5000 * MS,
    fault_us = 60 * MS, fault_length_us = 120 * MS,
    crash = 2, kill = 1, isolate = 3, split = 2, pause = 2, one_way = 2,
  }
  return tables.update(profile, more)
end

--- Three members that change leaders all the time.
profiles.contested = contested {}

--- Five members that change leaders all the time, with small limits and power
--- failures.
profiles.contested_five = contested {
  members = 5, crash = 3, crash_all = 1, fault_us = 30 * MS,
  limits = SMALL,
}

--- Disks fill up while snapshots and large entries are written, and power
--- fails. As a result, terms, snapshots and log segments become durable at
--- different times.
profiles.full_disks = contested {
  members = 5, disk_full = 12, padding_bytes = 1024, burst = 6,
  slow_sync = 100, slow_sync_us = 30 * MS, crash = 10, crash_all = 1,
  isolate = 4, fault_us = 40 * MS, fault_length_us = 200 * MS,
  limits = { append_entries = 3, inflight_messages = 3, cached_bytes = 2048,
    apply_entries = 2, segment_bytes = 8192, batch_bytes = 1024,
    snapshot_bytes = 16384, retained_entries = 8 },
}

--- Reads reach a deposed leader after the other members have elected a new one.
profiles.reads = {
  members = 5, clients = 10, burst = 3, reads = 600, keys = 1,
  operation_us = 20 * MS, heartbeat_us = 40 * MS, election_us = 80 * MS,
  election_spread_us = 60 * MS, check_quorum_us = 400 * MS,
  deadline_us = 1000 * MS, fault_us = 80 * MS, fault_length_us = 600 * MS,
  isolate = 5, pause = 5,
}

-- Mixes all kinds of reads, with leases that last longer than an election.
local function leased(more)
  local profile = {
    members = 3, clients = 8, burst = 2, reads = 600, keys = 1,
    lease_reads = 500, follower_reads = 150, bounded_reads = 150,
    max_age_us = 100 * MS, lease_us = 600 * MS,
    operation_us = 3 * MS, heartbeat_us = 40 * MS, election_us = 80 * MS,
    election_spread_us = 60 * MS, check_quorum_us = 1500 * MS,
    deadline_us = 1500 * MS, sync_max_us = 1 * MS, isolate = 6, pause = 3,
    duration_us = 6000 * MS,
  }
  return tables.update(profile, more)
end

--- Tests lease reads. A lease lasts longer than an election timeout, and an
--- isolated leader steps down only after its lease has expired. Clocks drift by
--- as much as the lease settings allow. Voters restart during a lease, or sync
--- slowly.
profiles.leases = leased {
  lease_us = 1500 * MS, check_quorum_us = 4000 * MS, duration_us = 12000 * MS,
  slow_sync = 20, slow_sync_us = 400 * MS,
  slow_apply = 20, slow_apply_us = 60 * MS, loss = 5, reorder = 30,
  fault_us = 250 * MS, fault_length_us = 2500 * MS, isolate = 8, kill = 4,
  crash = 1, drift = 16, transfer = 8, reset = 1, disk_slow = 1,
  slow_link = 6, slow_link_us = 100 * MS,
}

--- Leaders transfer their leadership while links to them fail.
profiles.transfers = leased {
  operation_us = 2 * MS, delay_max_us = 6 * MS, fault_us = 25 * MS,
  fault_length_us = 60 * MS, transfer = 20, isolate = 10, one_way = 8,
  slow_link = 10, slow_link_us = 60 * MS,
}

--- Clocks pass 2^31 milliseconds, three seconds after the run begins.
profiles.clock_31 = { start_us = 2 ^ 31 * MS - 3000 * MS }
--- Clocks pass 2^32 milliseconds, three seconds after the run begins.
profiles.clock_32 = { start_us = 2 ^ 32 * MS - 3000 * MS }
--- Clocks pass 2^52 microseconds, three seconds after the run begins.
profiles.clock_52 = { start_us = 2 ^ 52 - 3000 * MS }

--- Five members with small limits and a high load.
profiles.small = {
  members = 5, clients = 6, burst = 4, operation_us = 10 * MS,
  loss = 10, duplicate = 10, reorder = 50, slow_apply = 10,
  fault_us = 500 * MS, fault_length_us = 1000 * MS,
  crash = 3, kill = 1, split = 3, isolate = 2, one_way = 2, pause = 2,
  limits = SMALL,
}

--- Old log segments are damaged on as many disks as a cluster can survive,
--- while the undamaged members keep working.
profiles.rots = {
  members = 5, clients = 4, burst = 3, sessionless = 100, loss = 10,
  reorder = 30, tail = 3, fault_us = 200 * MS, fault_length_us = 600 * MS,
  rot = 8, losses_max = 2, crash = 4, kill = 1, split = 2, isolate = 2,
  disk_slow = 1, transfer = 1, limits = SMALL,
}

--- Large entries and a low limit on bytes in flight, so that flow control is
--- limited by bytes and not by the number of messages, and entries are read
--- back from the log to be sent.
profiles.bulk = {
  members = 5, clients = 6, burst = 4, padding_bytes = 3000,
  operation_us = 10 * MS, loss = 10, duplicate = 10, reorder = 30, tail = 3,
  slow_sync = 5, fault_us = 300 * MS, fault_length_us = 600 * MS,
  crash = 2, kill = 1, split = 2, isolate = 2, pause = 2, slow_link = 2,
  limits = { inflight_bytes = 6000, append_bytes = 4096, cached_bytes = 16384,
    apply_bytes = 8192, segment_bytes = 32768, batch_bytes = 8192,
    snapshot_bytes = 65536, retained_entries = 16 },
}

--- The limits are too low for the load. Sessions are evicted, clock skew makes
--- them expire early, requests are refused, and slow disks and machines count
--- as stalled. The final fault-free phase is skipped (`calm_us = 0`), because
--- with these limits requests may fail even without faults.
profiles.tight = {
  members = 3, clients = 6, burst = 4, operation_us = 5 * MS, calm_us = 0,
  slow_sync = 30, slow_sync_us = 200 * MS, slow_apply = 30,
  slow_apply_us = 200 * MS, loss = 20, reorder = 20, skew_us = 2000 * MS,
  fault_us = 400 * MS, fault_length_us = 600 * MS,
  crash = 2, isolate = 2, disk_slow = 2, client_reset = 2,
  limits = { sessions = 3, session_bytes = 2048, reads = 2,
    session_expire_us = 300 * MS,
    unapplied_bytes = 2048, connection_requests = 2, cached_bytes = 2048,
    apply_entries = 2, apply_stall_us = 60 * MS, sync_stall_us = 60 * MS },
}

--- Every fault at once. Each seed also selects the features that its cluster
--- uses: leases, kinds of reads, priorities, members that lack a feature
--- (sim/swarm.lua).
profiles.everything = {
  members = 5, spares = 2, clients = 5, burst = 3, stale_reads = 100,
  sessionless = 200, padding_bytes = 300,
  loss = 10, duplicate = 10, reorder = 30, corrupt = 2,
  slow_sync = 5, slow_apply = 5, skew_us = 2000 * MS, tail = 3,
  fault_us = 300 * MS, fault_length_us = 1200 * MS,
  crash = 4, crash_all = 1, kill = 2, split = 3, isolate = 3, bridge = 1,
  ring = 1, one_way = 2, deaf = 1, client_cut = 1, pause = 3, reset = 2,
  disk_failure = 1, disk_slow = 1, disk_full = 1, machine_death = 1,
  memory_death = 1, wipe = 1, rot = 1, jump = 1, drift = 1,
  client_reset = 1, slow_link = 2, lost_entry = 1, inspect_disk = 500,
  set_back = 4,
  change = 1, transfer = 2, obey = 1, heal = "some", uses = 1,
  limits = SMALL,
}

-- Combines membership changes and leadership transfers with other faults.
local function changing(more)
  local profile = {
    members = 3, spares = 6, clients = 4, burst = 2, sessionless = 100,
    loss = 10, duplicate = 10, reorder = 30, slow_sync = 5, slow_apply = 5,
    fault_us = 150 * MS, fault_length_us = 800 * MS,
    change = 8, transfer = 4,
    crash = 3, kill = 1, crash_all = 1, split = 2, isolate = 2, one_way = 1,
    pause = 2, reset = 1, disk_slow = 1, memory_death = 1, drift = 1,
    slow_link = 1, client_reset = 1, lost_entry = 1, tail = 3,
    inspect_disk = 500,
    limits = { append_entries = 3, inflight_messages = 3,
      cached_bytes = 2048, apply_entries = 2, segment_bytes = 8192,
      batch_bytes = 1024, snapshot_bytes = 4096, retained_entries = 4,
      catch_up_us = 2000 * MS, priority_settle_us = 500 * MS },
  }
  return tables.update(profile, more)
end

--- Changes the membership. With `obey = 1`, the leader must also complete a
--- leadership transfer at the end of the run.
profiles.members = changing { obey = 1, heal = "some", wrong_expected = 1 }

--- Membership changes, with members that have different priorities as leaders.
profiles.priorities = changing { priorities = 1 }

--- Upgrades the state machine while faults occur. The machine versions answer
--- differently, so a member that runs the wrong version is detected. Each run
--- is short, with quick elections.
profiles.upgrades = changing {
  editions = 1, upgrade = 50, short_memory = 8, uses = 1,
  spares = 2, clients = 3, stale_reads = 200, operation_us = 30 * MS,
  duration_us = 2500 * MS, calm_us = 200 * MS, redial_us = 20 * MS,
  heartbeat_us = 25 * MS, election_us = 100 * MS, election_spread_us = 80 * MS,
  fault_us = 35 * MS, fault_length_us = 250 * MS, inspect_disk = 0,
  slow_apply = 30, slow_apply_us = 60 * MS, slow_sync_us = 60 * MS,
  tail_us = 100 * MS, change = 4, transfer = 2, disk_full = 1,
  disk_failure = 1, machine_death = 1, rot = 1, wipe = 1, jump = 1,
  read_ahead_bytes = 4096,
}

--- Like the profile "upgrades", but the request may go to a follower, which
--- forwards it to the leader. The leader tests the new code before it pauses
--- commands for the upgrade.
profiles.forwards = changing(profiles.upgrades)
profiles.forwards.forwards = 1

--- Clients rarely send requests, so that faults of all kinds hit members while
--- they are idle.
profiles.idle = changing {
  idle_after_us = 200 * MS, uses = 1, spares = 2, clients = 2, burst = 1,
  operation_us = 4000 * MS, duration_us = 40000 * MS, calm_us = 12000 * MS,
  fault_us = 1500 * MS, fault_length_us = 3000 * MS, change = 1, transfer = 2,
  deaf = 1, bridge = 1, disk_full = 1, slow_network = 1, jump = 1, obey = 1,
  crash = 10, pause = 4, read_ahead_bytes = 1024,
}

--- Taking a snapshot pauses a member's machine ('copy_us'). Faults of all kinds
--- and upgrades occur meanwhile.
profiles.copies = tables.copy(profiles.upgrades, {
  copy_us = 40 * MS, duration_us = 6000 * MS, fault_us = 200 * MS, upgrade = 2,
  short_memory = 0, change = 2, slow_apply = 5, operation_us = 20 * MS,
  limits = { cached_bytes = 2048, segment_bytes = 8192, batch_bytes = 1024,
    snapshot_bytes = 4096, retained_entries = 4, catch_up_us = 2000 * MS,
    priority_settle_us = 200 * MS, transfer_interval_us = 100 * MS },
})

--- Commands keep the machine busy, so members take interim snapshots between
--- the regular ones. Faults of all kinds and upgrades occur meanwhile.
profiles.interims = tables.copy(profiles.upgrades, {
  apply_byte_us = 200, duration_us = 6000 * MS, operation_us = 40 * MS,
  upgrade = 1, change = 2, crash = 6, kill = 3, rot = 1, disk_full = 1,
  limits = { segment_bytes = 8192, batch_bytes = 1024, snapshot_bytes = 8192,
    snapshot_work_us = 20 * MS, retained_entries = 16,
    catch_up_us = 2000 * MS },
})

--- Members 1 and 2 lack features until they restart, as in a rolling update.
--- The cluster then enables those, amid faults and membership changes.
profiles.rolling_update = changing { older = 2 + 4, spares = 2, change = 2,
  crash = 6, kill = 3, set_back = 1, rot = 1, disk_failure = 1 }

--- Two servers and a witness, with every fault and upgrades.
profiles.witnesses = tables.copy(profiles.everything,
  { members = 3, witnesses = 8, editions = 1, upgrade = 4 })

--- Clients reach the members only through a load balancer, so followers forward
--- their writes. Half of them have no session. Copies of messages arrive late.
profiles.balancer = changing {
  balancer = 1, uses = 1, spares = 2, clients = 6,
  burst = 3, sessionless = 500, operation_us = 6 * MS, duration_us = 4000 * MS,
  heartbeat_us = 25 * MS, election_us = 100 * MS, election_spread_us = 80 * MS,
  loss = 3, duplicate = 100, reorder_us = 1000 * MS, fault_us = 200 * MS,
  fault_length_us = 400 * MS, change = 2, crash_all = 0, kill = 3, reset = 2,
  client_cut = 1, heal = "some",
}

-- ---- profiles whose options each seed chooses -------------------------------

--- Each seed selects about half of the faults, and its own limits and timings
--- (sim/swarm.lua).
profiles.swarm = { swarm = 1 }

--- The first 0.4 to 2 s of a cluster, with dense faults, few commands and
--- early snapshots. Each seed selects its own options (sim/drawn.lua).
profiles.birth = { swarm = "birth" }

--- Like the profile "birth", with limits so low that requests are refused and
--- sessions expire.
profiles.tiny = { swarm = "tiny" }

--- Like the profile "swarm", with older copies of disks, slow networks,
--- forwarded upgrades, and limits down to 16 bytes.
profiles.wide = { swarm = "wide" }

--- Sessions and idempotency keys reach their limits, which each member draws
--- anew when it starts. Most seeds have a machine that keeps its state through
--- a crash, as a database does.
profiles.sessions = { swarm = "sessions" }

--- Clients repeat commands with idempotency keys, while outages, cut
--- connections and jumps of the clocks last longer than `key_expire`.
profiles.outages = { swarm = "outages" }

-- ---- profiles whose last faults never end -----------------------------------

--- A minority keeps cut links, full disks, hung machines and unfinished
--- restores for ever. The majority must serve. Member 3 is a witness.
profiles.unfit = {
  members = 5, witnesses = 8, heal = "unfit",
  clients = 2, duration_us = 2000 * MS, settle_us = 120000 * MS,
  fault_us = 400 * MS, fault_length_us = 3000 * MS, crash = 1, isolate = 4,
  limits = { segment_bytes = 8192, batch_bytes = 1024, snapshot_bytes = 2048,
    retained_entries = 1 },
}

--- After crashes and partitions, the leader's disk, machine, process or links
--- stay slow. After 6 s and one transfer, no call may take over 50 ms.
profiles.slow_leader = {
  slow_leader_us = 30000 * MS, clients = 1,
  duration_us = 2000 * MS, fault_us = 400 * MS, crash = 1, isolate = 1,
  delay_max_us = 1000,
}

-- ---- names ------------------------------------------------------------------

local UNMIXED = { balancer = true, outages = true, sessions = true,
  slow_leader = true }

--- Users mix their own options into each of these, which may not suit the newer
--- profiles. slow_leader needs three members and fast links.
profiles.names = {}
for _, name in ipairs(require "raft.internal.harness.sim.profile_names") do
  if not UNMIXED[name] then
    table.insert(profiles.names, name)
  end
end

local REMOVED = { format_1 = "everything", format_switch = "rolling_update",
  handovers = "transfers", replays = "everything", resumes = "everything" }

-- Otherwise sim.run(sim.profiles.handovers) would run without a profile.
return setmetatable(profiles, { __index = function(_, name)
  if REMOVED[name] then
    error(("profile %s was removed in 2.0: write %s")
      :format(name, REMOVED[name]), 2)
  end
end })
