-- SPDX-License-Identifier: MIT
--
-- Each known engine bug must make at least one spec in spec/paper fail. Each
-- case runs one file in a separate process, with RAFT_BUG naming the bug.
-- This needs the build of scripts/bugs.

local probe = require("raft.probe")

-- Maps files of spec/paper to the bugs that they must detect.
local BUGS = {
  { file = "diss_3_10_transfer", "campaign_before_sync", "pre_vote_stale_term",
    "pre_vote_bound_by_vote", "late_step_down", "campaign_forgets_vote",
    "campaign_not_persisted", "commit_stops_at_old_term", "commit_unsynced",
    "transfer_refused", "transfer_for_ever" },
  { file = "diss_4_membership", "last_term_is_current", "ack_own_last",
    "apply_before_truncate", "commit_past_match", "change_before_noop",
    "changes_overlap", "change_too_wide" },
  { file = "diss_6_4_1_leases", "commit_old_term", "quorum_unsorted",
    "ack_before_sync", "read_without_round", "read_old_round",
    "lease_ignores_drift", "lease_through_transfer", "lease_before_noop",
    "lease_forgotten", "lease_gone_with_link" },
  { file = "diss_6_4_followers", "read_before_noop", "follower_read_unasked" },
  { file = "diss_6_4_reads", "commit_capped_by_page" },
  { file = "diss_9_6_pre_vote", "leader_votes", "reject_truncates",
    "next_not_moved" },
  { file = "section_5_1_terms", "vote_for_zero", "time_32_bit" },
  { file = "section_5_2_leader_election", "stale_vote",
    "step_down_forgets_vote", "pre_step_down_forgets_vote",
    "vote_before_sync" },
  { file = "section_5_3_log_replication", "match_assigned", "truncate_always",
    "conflict_outside_log", "stale_ack" },
  { file = "section_5_5_crashes", "stable_by_index" },
  { file = "section_7_compaction", "compacted_term_zero", "install_takes_term",
    "install_stale", "install_keeps_members", "first_append_unchecked" },
  { file = "section_7_lost_snapshot", "awaited_cuts_log" },
}

local function failures(bug, path)
  local pipe = assert(io.popen(("RAFT_BUG=%s SPEC_BUILD=%s scripts/spec 5.4 "
    .. "-o plainTerminal --no-keep-going %s 2>&1"):format(bug,
    os.getenv("SPEC_BUILD") or "build/gcc", path)))
  local text = pipe:read("*a")
  pipe:close()
  local failed, errors = text:match("(%d+) failures? / (%d+) errors?")
  return tonumber(failed) + tonumber(errors)
end

if probe.bugs and not os.getenv("RAFT_BUG") then
  describe("spec/paper", function()
    it("passes without a bug", function()
      assert.equal(0, failures("none", "spec/paper"))
    end)

    for _, row in ipairs(BUGS) do
      local path = ("spec/paper/%s_spec.lua"):format(row.file)
      for _, bug in ipairs(row) do
        it("fails with " .. bug, function()
          assert(io.open(path)):close() -- a missing file also fails a run
          assert.is_true(failures(bug, path) > 0)
        end)
      end
    end
  end)
end
