-- SPDX-License-Identifier: MIT
--
-- removed_profiles.lua - the profile to use for each one that 2.0 has removed.

return {
  format_1 = "everything",
  format_switch = "rolling_update",
  handovers = "transfers",
  replays = "everything",
  resumes = "everything",
}
