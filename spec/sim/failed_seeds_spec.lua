-- SPDX-License-Identifier: MIT
--
-- Replays seeds that once exposed a bug in luaraft. A seed covers its bug only
-- as long as its options still lead to the same situation.

local sim = require "raft.sim"

local FULL = {
  disk_full = 12, padding_bytes = 1024, burst = 6, slow_sync = 100,
  slow_sync_us = 30000, crash = 10, isolate = 4, fault_us = 40000,
  fault_length_us = 200000, limits = { segment_bytes = 8192,
    batch_bytes = 1024, snapshot_bytes = 16384, retained_entries = 8 },
}

local SHORT = { duration_us = 5000000 }

-- Each row lists a profile, a seed, the failure that the seed once exposed, and
-- optionally further options for the run.
local FAILED = {
  { "everything", 91141, "a check chose a successor without a state", SHORT },
  { "everything", 92071, "the same, with other members", SHORT },
  { "everything", 36436, "the quiet phase cut off a rolled back member",
    SHORT },
  { "forwards", 7, "a duplicated request for an upgrade was refused" },
  { "forwards", 46, "a successful upgrade was answered with no_memory" },
  { "upgrades", 82463, "a client avoided the leader for too long" },
  { "upgrades", 78377, "no next segment after one failed allocation" },
  { "members", 56, "a client avoided the only voter for too long" },
  { "upgrades", 6602, "version 1 stopped a member that was being removed" },
  { "upgrades", 8724, "the same, with one member down" },
  { "upgrades", 14732, "a failed sync removed the only snapshot's name" },
  { "upgrades", 7152, "the checks missed a sync just before a stop" },
  { "upgrades", 41775, "the checks missed an agreement just before a stop" },
  { "slow", 6453, "the quiet phase began with a dead connection" },
  { "full_disks", 533, "a term below that of the log's last entry" },
  { "contested_five", 133, "a term below that of the last entry", FULL },
  { "contested_five", 216, "two log segments closed at once", FULL },
}

-- The same, for seeds that failed with their profile's own settings.
local FAILED_AS_IS = {
  { "everything", 214772089301725,
    "a snapshot was restored with the code of a discarded version 1" },
  { "swarm", 214772089300011, "an older process's greeting arrived late" },
  { "swarm", 214772089300824, "a client still skipped the only voter" },
  { "full_disks", 280090096403223,
    "the quiet phase began before a log had retried its write",
    { heal = "some" } },
}

describe("a seed that failed once", function ()
  for _, row in ipairs(FAILED_AS_IS) do
    it(("%s %.0f: %s"):format(row[1], row[2], row[3]), function ()
      local options = sim.mix(sim.profiles[row[1]], row[4] or {})
      local result = sim.run(sim.mix(options, { seed = row[2] }))
      assert(result.ok, result.violation and result.violation.text)
    end)
  end

  for _, row in ipairs(FAILED) do
    it(("%s %d: %s"):format(row[1], row[2], row[3]), function ()
      local options = sim.mix(sim.profiles[row[1]], row[4] or {})
      -- These seeds failed with the first settings, and without read-ahead.
      local result = sim.run(sim.mix(options,
        { seed = row[2], read_ahead_bytes = 0 }))
      assert(result.ok, result.violation and result.violation.text)
    end)
  end
end)
