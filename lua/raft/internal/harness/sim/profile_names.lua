-- SPDX-License-Identifier: MIT
--
-- profile_names.lua - the profiles of profiles.lua, without their aliases.

return {
  "quiet", "messages", "crashes", "partitions", "disks", "small",
  "contested", "contested_five", "reads", "leases", "transfers",
  "clock_31", "clock_32", "clock_52",
  "tight", "bulk", "members", "priorities", "rots", "everything", "swarm",
  "full_disks", "set_backs", "upgrades", "slow", "extremes", "idle", "forwards",
  "copies", "rolling_update", "birth", "tiny", "wide", "interims",
  "witnesses", "unfit", "slow_leader", "balancer",
  "sessions", "outages",
}
