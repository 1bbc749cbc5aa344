-- SPDX-License-Identifier: MIT
--
-- situations.lua - counts what has happened in runs of storm.lua.

local situations = { NAMES = { "lock", "jobs", "watch", "tick", "hand_over",
  "lease_expired", "job_offered_again", "event", "position_lost", "clock_jump",
  "upgrade", "snapshot", "snapshot_restored", "failover", "dead_waiters",
  "full_disk", "stalled_machine", "paused_member" } }

local WORKLOADS = { acquire = "lock", take = "jobs", read = "watch" }

local function in_history(operations)
  local seen, joined, is_held = {}, {}, false
  for _, one in ipairs(operations) do
    local output = type(one.output) == "table" and one.output or {}
    seen[WORKLOADS[one.f] or false] = true
    seen.position_lost = seen.position_lost
      or one.reason == "position_lost" and type(one.process) == "number"
    seen.event = seen.event or output.events and output.events[1]
    if output.result then
      seen.hand_over = seen.hand_over or joined[one.process]
      seen.lease_expired = seen.lease_expired or one.f == "acquire" and is_held
      seen.job_offered_again = seen.job_offered_again
        or one.f == "take" and output.result.attempt > 1
    end
    -- Only a client that dies gets that many tickets in a row.
    joined[one.process] = output.ticket and (joined[one.process] or 0) + 1
    seen.dead_waiters = seen.dead_waiters or (joined[one.process] or 0) > 16
    is_held = one.f ~= "release" and (is_held or output.result ~= nil)
  end
  return seen
end

--- Runs a seed, and adds 1 to 'counts' for each situation that has occurred.
function situations.run(storm, seed, counts)
  local status = {}
  local result = storm:run { seed = seed, keep_traces = 0,
    watch = function(handle) status = handle:status(1) end }
  local seen = in_history(result.history and result.history.operations or {})
  seen.tick = (status.ticks or 0) > 0
  seen.clock_jump, seen.upgrade = result.jumps > 0, result.versions > 1
  seen.snapshot = result.snapshots_taken > 0
  seen.snapshot_restored = result.snapshots_restored > 0
  seen.failover = result.leaders > 1
  seen.full_disk, seen.stalled_machine = result.verbs.disk, result.verbs.machine
  for _, note in ipairs(result.notes) do
    seen.paused_member = seen.paused_member or note.text:find "is paused"
  end
  for _, name in ipairs(situations.NAMES) do
    counts[name] = (counts[name] or 0) + (seen[name] and 1 or 0)
  end
  return result
end

return situations
