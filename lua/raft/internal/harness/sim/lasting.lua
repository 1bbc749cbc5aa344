-- SPDX-License-Identifier: MIT
--
-- lasting.lua - the profiles whose last faults never end.

local MS = 1000

local profiles = {}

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

return profiles
