-- SPDX-License-Identifier: MIT
--
-- course.lua - the stages of the course, and where their files are.

local input = require "raft.internal.support.input"

local course = {}

---@class LabStage
---@field title string
---@field [integer] { [1]: string, [2]: integer } each scenario file, without
--- ".lua", and how many seeds a check runs

---@type LabStage[]
course.stages = {
  { title = "one member", { "alone", 5 }, { "no_winner", 1 },
    { "cut_off", 5 } },
  { title = "elections", { "equal_delays", 20 }, { "split_vote", 1 },
    { "rivals", 1 }, { "late_votes", 1 }, { "just_in_time", 1 },
    { "old_leader", 1 }, { "one_missing", 1 }, { "partitions", 40 },
    { "slow_votes", 40 } },
  { title = "replication", { "quiet", 1 }, { "steady", 10 },
    { "late_append", 1 }, { "late_messages", 25 } },
  { title = "conflicts", { "stale_tail", 1 }, { "who_may_win", 1 },
    { "refused_vote", 1 }, { "two_members", 5 }, { "figure_7", 15 },
    { "partitions", 15 }, { "new_leaders", 15 } },
  { title = "commits", { "alone", 2 }, { "half", 1 }, { "bare_majority", 1 },
    { "old_entries", 1 }, { "stale_commit", 1 }, { "deposed", 1 },
    { "second_term", 1 }, { "all_at_once", 1 }, { "figure_8", 20 },
    { "new_leaders", 15 }, { "late_answers", 20 } },
  { title = "restarts", { "promises", 1 }, { "known_term", 1 },
    { "own_copy", 1 }, { "torn_writes", 1 }, { "replaced", 1 },
    { "power_losses", 15 }, { "blackouts", 6 }, { "shorter_log", 5 },
    { "alone", 3 } },
  { title = "a key-value store", { "commands", 1 }, { "asked_again", 1 },
    { "appended_twice", 1 }, { "late_request", 1 }, { "stale_read", 1 },
    { "early_read", 1 }, { "retries", 15 }, { "lost_results", 5 },
    { "old_leaders", 15 } },
  { title = "snapshots", { "handed_on", 1 }, { "clients_kept", 1 },
    { "stale_suffix", 1 }, { "own_snapshot", 1 }, { "kept_suffix", 1 },
    { "snapshot_term", 1 }, { "old_snapshot", 1 }, { "late_snapshot", 1 },
    { "short_snapshot", 1 }, { "below_base", 1 }, { "laggards", 12 },
    { "power_losses", 15 } },
  { title = "membership", { "too_soon", 1 }, { "who_counts", 1 },
    { "leader_leaves", 1 }, { "snapshot_voters", 1 }, { "replace_all", 5 },
    { "lost_change", 1 }, { "changes", 25 } },
  { title = "batching", { "deposed", 1 }, { "own_copy", 1 }, { "crowd", 2 },
    { "everything", 12 } },
}

--- Returns the directory of a stage, relative to that of the course.
---@param number integer
---@return string
function course.folder(number)
  return ("stages/%02d/"):format(number)
end

local HERE = input.here()

--- Reads a file that is installed with the course.
---@param path string relative to this directory
---@return string
function course.read(path)
  return input.installed(HERE, { path })
end

return course
