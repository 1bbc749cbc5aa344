-- SPDX-License-Identifier: MIT
--
-- drawn_profiles.lua - the profiles whose options each seed chooses.

local profiles = {}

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

return profiles
