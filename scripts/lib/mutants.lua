-- SPDX-License-Identifier: MIT
--
-- mutants.lua - searches for known bugs by simulation, for scripts/mutants.
--
-- For each bug the script prints the check that failed, the number of runs and
-- seconds that the search took, and the number of actions and faults in the
-- shortest failing run. The simulations use the general profiles of
-- sim/profiles.lua; no profile was written for a particular bug. A bug
-- that the simulations cannot find is listed with the spec that finds it. In
-- all functions, the parameter 'given' holds the command-line options.

local core = require "raft.core"
local impossible = require "spec.bugs.impossible"
local keep = require "scripts.lib.mutants_keep"
local patches = require "scripts.lib.patches.patches"
local shrink = require "raft.shrink"
local sim = require "raft.sim"

-- ---- the known bugs -------------------------------------------------------

-- Known bugs of other implementations. The keys are the numbers that the first
-- column of the output shows. Each value has the names of the bug's patches in
-- spec/bugs. The missing numbers are in spec/bugs/impossible.lua.
local ENTRIES = {
  [1] = { "stale_vote" },
  [2] = { "step_down_forgets_vote" },
  [3] = { "pre_step_down_forgets_vote" },
  [4] = { "vote_error_ignored" },
  [5] = { "campaign_before_sync", "vote_before_sync" },
  [7] = { "vote_for_zero" },
  [8] = { "last_term_is_current" },
  [10] = { "leader_votes" },
  [11] = { "change_too_wide" },
  [12] = { "pre_vote_stale_term" },
  [13] = { "pre_vote_bound_by_vote" },
  [14] = { "transfer_refused", "transfer_for_ever" },
  [15] = { "late_step_down" },
  [16] = { "campaign_forgets_vote" },
  [17] = { "campaign_not_persisted" },
  [18] = { "commit_old_term" },
  [19] = { "commit_stops_at_old_term" },
  [20] = { "match_assigned" },
  [21] = { "quorum_unsorted" },
  [23] = { "truncate_always" },
  [24] = { "ack_own_last", "commit_past_match" },
  [25] = { "reject_truncates" },
  [26] = { "purged_is_conflict" },
  [27] = { "first_append_unchecked" },
  [28] = { "compacted_term_zero" },
  [29] = { "conflict_outside_log" },
  [30] = { "next_not_moved" },
  [31] = { "commit_capped_by_page" },
  [32] = { "stable_by_index" },
  [34] = { "apply_before_truncate" },
  [35] = { "commit_unsynced" },
  [36] = { "install_takes_term" },
  [38] = { "compact_before_snapshot" },
  [40] = { "install_keeps_members" },
  [42] = { "install_stale" },
  [43] = { "ack_before_sync" },
  [45] = { "change_before_noop" },
  [46] = { "changes_overlap" },
  [47] = { "wiped_accepted" },
  [48] = { "joint_new_half" },
  [49] = { "leaves_on_append" },
  [50] = { "learner_refuses", "snapshot_drops_joint" },
  [51] = { "read_before_noop", "read_without_round", "read_old_round" },
  [52] = { "apply_proposes" },
  [53] = { "time_32_bit" },
  [54] = { "skip_sync", "skip_directory_sync", "retry_sync",
           "truncate_at_rot", "accept_short_segment", "accept_gap",
           "skip_checksum",
           "believe_page_cache", "snapshot_not_synced",
           "snapshot_forgets_sessions" },
  [55] = { "stale_ack" },
  [56] = { "install_keeps_members" },
}
local ENTRY_COUNT = 56

-- The check that must catch each bug. For a bug that no general simulation
-- finds within a minute, this is the path of a spec, which is not run here.
local CAUGHT = {}
for _, patch in ipairs(patches.list ".") do
  CAUGHT[patch.name] = patch.caught
end

-- ---- the search -----------------------------------------------------------

-- Each seed runs with these profiles, in this order.
local ORDER = { "swarm", "small", "members", "contested", "everything",
                "crashes", "disks", "reads", "partitions", "messages",
                "leases", "transfers", "contested_five", "clock_31", "tight",
                "priorities", "bulk", "rots", "set_backs", "upgrades",
                "extremes", "balancer", "sessions", "birth", "outages" }

-- Maps each hard-to-find bug to the profile that finds it soonest.
local HINTS = {
  commands_during_upgrade = "upgrades", conversions_not_compared = "upgrades",
  first_version_unheard = "birth", migration_skipped = "upgrades",
  old_code_after_failure = "upgrades", refused_not_restored = "upgrades",
  replay_with_newest_code = "upgrades", snapshot_with_newest_code = "upgrades",
  switch_at_later_index = "upgrades", version_not_in_snapshot = "upgrades",
  lease_forgotten = "leases", lease_before_noop = "leases",
  lease_ignores_drift = "leases", lease_through_transfer = "transfers",
  install_takes_term = "small",
  transfer_for_ever = "transfers", install_stale = "members",
  awaited_cuts_log = "rots",
  compact_too_far = "extremes", block_out_of_order = "extremes",
  lease_of_old_round = "extremes", sender_unchecked = "extremes",
  entry_time_forgotten = "extremes", outdated_change = "members",
  stale_vote = "contested", stable_by_index = "contested",
  read_old_round = "reads", read_without_round = "reads",
  change_before_noop = "members", joint_new_half = "members",
  learner_refuses = "members", transfer_refused = "everything",
  time_32_bit = "clock_31",
  refused_in_doubt = "disks",
  forwarded_refused = "balancer", forwarded_twice = "balancer",
  position_of_requests = "set_backs", position_of_earlier_start = "set_backs",
  position_without_start = "set_backs",
  results_close_sessions = "sessions", limits_of_options = "sessions",
  snapshot_ahead_of_index = "sessions",
  age_ignored = "outages", jump_expires_keys = "outages",
  outage_expires_keys = "outages",
  expire_by_clock = "tight", priority_ignores_log = "priorities",
  retry_sync = "disks", accept_short_segment = "disks",
  accept_gap = "disks",
  wiped_accepted = "everything",
  believe_page_cache = "contested_five", vote_error_ignored = "disks",
  snapshot_drops_joint = "members", stale_ack = "contested",
  format_2_too_early = "birth", skip_message_checksum = "swarm",
}

-- Maps a bug to a seed that has found it before; the search with the bug's
-- profile from HINTS starts at that seed. These seeds only save time: once a
-- code change alters the simulated runs, they are no better than other seeds.
local FIRST_SEEDS = {
  block_out_of_order = 192, lease_of_old_round = 165,
  believe_page_cache = 830, learner_refuses = 900, lease_forgotten = 435,
  lease_ignores_drift = 82, position_without_start = 207, read_old_round = 438,
  refused_in_doubt = 634, stable_by_index = 54, transfer_refused = 497,
  snapshot_drops_joint = 185, stale_ack = 12, stale_vote = 35,
  lease_before_noop = 34, install_takes_term = 3,
  position_of_earlier_start = 17, awaited_cuts_log = 19,
}

-- Runs one simulation of the profile 'name' with the bug. Returns a table that
-- describes the failed check, or nil if all checks passed.
local function attempt(bug, name, seed)
  local result = sim.run(sim.mix(sim.profiles[name],
    { seed = seed, bug = bug }))
  return not result.ok and { check = result.violation.name, seed = seed,
    profile = name, text = result.violation.text } or nil
end

local function add_cost(found, runs, started)
  found.seeds, found.seconds = runs, os.clock() - started
  return found
end

-- Runs simulations until the bug's check fails, or any check if its patch names
-- none yet. Gives up after given.seconds if that is set, and otherwise after
-- given.runs runs. If 'hint' names a simulator profile, only that profile runs.
-- Returns a table like that of attempt(), whose field 'seeds' is the number of
-- runs. If the check never failed, the field 'check' is nil, and 'other' may
-- name another check that did.
local function search(bug, given, hint)
  local started, runs = os.clock(), 0
  local seed = (hint and FIRST_SEEDS[bug] or 1) - 1
  local list = hint and { hint } or ORDER
  local other
  repeat
    seed = seed + 1
    for _, name in ipairs(list) do
      runs = runs + 1
      local found = attempt(bug, name, seed)
      if found and found.check == (CAUGHT[bug] or found.check) then
        found.is_hinted = hint ~= nil
        return add_cost(found, runs, started)
      elseif found then
        other = found.check
      end
    end
  until given.seconds and os.clock() - started >= given.seconds
    or not given.seconds and runs >= given.runs
  return add_cost({ other = other }, runs, started)
end

-- ---- shorter schedules ----------------------------------------------------

-- Records the schedule of the failed run 'found', and searches for at most
-- 'seconds' for a shorter schedule that fails the same check. Returns the
-- shortest one, and stores its number of rows in found.rows.
local function reduce(bug, found, seconds)
  local result = sim.run(sim.mix(sim.profiles[found.profile],
    { seed = found.seed, bug = bug, record = 1 }))
  local ends = os.clock() + seconds
  local bound = 2 * result.events + 100000 -- event limit for each replay
  local best = assert(shrink.run(result.schedule, function (candidate)
    if os.clock() > ends then
      return nil, nil, math.huge -- exhausts the event budget, ending the search
    end
    local again = sim.replay(candidate,
      { bug = bug, record = 2, events_max = bound })
    return again.violation and again.violation.name, again.schedule,
      again.events
  end))
  found.rows = #best.schedule
  return best
end

-- Prints the result for one bug as a line.
local function show(number, bug, what, found)
  local line
  if found then
    line = ("%3s  %-26s  %-21s %6d %7.1f  %4s  %s%s\n"):format(number, bug,
      what, found.seeds, found.seconds, found.rows or "-",
      (found.profile or "") .. (found.is_hinted and " (hint)" or ""),
      found.kept and (", kept with %d seeds"):format(found.kept) or "")
  else
    line = ("%3s  %-26s  %s\n"):format(number, bug, what)
  end
  io.write(line)
  io.flush()
end

local lengths = {}

-- Searches for one bug and prints the result.
---@return boolean is_found
local function try(number, row, given)
  local caught = CAUGHT[row.name]
  if caught and caught:find "^spec/" then
    show(number, row.name, "caught by " .. caught .. " only")
    return true
  end
  local hint = not given.seconds and HINTS[row.name]
  local found = hint and search(row.name, given, hint) or {}
  if not found.check then
    found = search(row.name, given)
  end
  if found.check and given.shrink > 0 then
    local best = reduce(row.name, found, given.shrink)
    lengths[#lengths + 1] = found.rows
    if given.keep and best then
      found.kept = keep.run(row.name, found.check, best)
    end
  end
  show(number, row.name, found.check or "NOT CAUGHT", found)
  if found.other then
    show("", "", ("its patch says Caught: %s, but %s failed"):format(caught,
      found.other))
  end
  return found.check ~= nil
end

-- Runs seeds 1 to 'count' of each profile without a bug. All must pass.
local function clean(count)
  local seeds = 0
  for seed = 1, count do
    for _, name in ipairs(ORDER) do
      local result = sim.run(sim.mix(sim.profiles[name], { seed = seed }))
      seeds = seeds + 1
      if not result.ok then
        io.write(("no bug: seed %d of %s: %s: %s\n"):format(seed, name,
          result.violation.name, result.violation.text))
        return false
      end
    end
  end
  io.write(("no bug: %d seeds pass\n"):format(seeds))
  return true
end

-- ---- arguments ------------------------------------------------------------

local function usage(message)
  io.stderr:write("scripts/mutants: ", message, "\nusage: scripts/mutants ",
    "[--seconds N | --runs N] [--shrink N] [--clean N] [--keep]\n",
    "       [bug ...]\n")
  os.exit(2)
end

local NUMBERS = { seconds = true, runs = true, clean = true, shrink = true }

local function read_arguments(list)
  local given = { runs = 600, clean = 20, shrink = 30, only = {},
                  some = false }
  local at = 1
  while list[at] do
    local name = list[at]:match("^%-%-(%a+)$")
    if name == "keep" then
      given.keep = true
    elseif name and NUMBERS[name] then
      given[name] = tonumber(list[at + 1])
        or usage(("--%s: expected a number"):format(name))
      at = at + 1
    elseif list[at]:sub(1, 1) == "-" then
      usage("unknown option " .. list[at])
    else
      given.only[list[at]], given.some = true, true
    end
    at = at + 1
  end
  return given
end

local function rows_by_name()
  local rows = {}
  for _, row in ipairs(core.bugs) do
    rows[row.name] = row
  end
  return rows
end

local function main(list)
  local given = read_arguments(list)
  local rows, seen, missed = rows_by_name(), {}, 0
  for name in pairs(given.only) do
    if not rows[name] then
      usage(("there is no bug \"%s\""):format(name))
    end
  end
  local function visit(number, name)
    seen[name] = true
    if not rows[name] then
      usage(("entry %s names \"%s\", which is not in spec/bugs"):format(number,
        name))
    end
    if (not given.some or given.only[name])
       and not try(number, rows[name], given) then
      missed = missed + 1
    end
  end
  io.write(" nr  bug                         caught by              seeds",
    " seconds  rows  in\n")
  for number = 1, ENTRY_COUNT do
    local entry = ENTRIES[number]
    if entry then
      for _, name in ipairs(entry) do
        visit(number, name)
      end
    elseif not given.some then
      show(number, "-", "impossible by design: " .. impossible[number].reason)
    end
  end
  for _, row in ipairs(core.bugs) do
    if not seen[row.name] then
      visit("+", row.name)
    end
  end
  table.sort(lengths)
  if #lengths > 0 then
    io.write(("rows of shrunk schedules: median %d, longest %d\n"):format(
      lengths[math.ceil(#lengths / 2)], lengths[#lengths]))
  end
  local is_sound = given.some or clean(given.clean)
  io.write(("mutants: %s\n"):format(missed > 0 and missed .. " not caught"
    or not is_sound and "the clean build fails" or "ok"))
  os.exit(missed == 0 and is_sound and 0 or 1)
end

main(arg)
