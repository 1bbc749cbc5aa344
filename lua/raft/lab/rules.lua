-- SPDX-License-Identifier: MIT
--
-- rules.lua - the rules of Raft that the course checks, by name.
--
-- The names are stable: pages, specs and the TLA+ specification use them.
-- monitor.lua checks the rules. There are three kinds:
--
--   safety    a run that breaks the rule fails, even if no harm follows
--   progress  the rule only explains a cluster that does not recover
--   answer    the rule only explains a history that is not linearizable
--
-- A correct Raft may break a rule of the last two kinds, for example if it
-- ignores candidates while it has a leader. So these never fail a run.

---@class LabRule
---@field name string
---@field kind "safety"|"progress"|"answer"
---@field stage integer the first stage of the course that checks it
---@field source string where the paper or the dissertation states it
---@field text string

---@type table<string|integer, LabRule> by name, and as a list
local rules = {}

local stage

local function add(kind, name, source, text)
  rules[name] = { name = name, kind = kind, stage = stage, source = source,
    text = text:gsub("%s+", " ") }
  rules[#rules + 1] = rules[name]
end

stage = 1
add("safety", "term_never_decreases", "Figure 2, section 5.1",
  "A member's term only grows.")
add("safety", "campaign_in_new_term", "Figure 2, section 5.2",
  "To start an election, a member increments its term and votes for itself.")
add("safety", "majority_elects", "Figure 2, section 5.2",
  [[A candidate becomes leader only with the votes of a majority of all members.
  A vote counts once, and only in the term in which it was granted.]])
add("progress", "majority_wins", "Figure 2, section 5.2",
  [[A candidate becomes leader as soon as a majority has voted for it. Its own
  vote counts.]])
add("progress", "timeout_starts_election", "Figure 2, section 5.2",
  [[A follower or candidate asks all peers for votes whenever its election
  timeout passes without a leader. So does a leader after it has stepped down.
  A vote that a member refuses does not restart its timeout.]])
add("progress", "only_silence_starts_election", "Figure 2, section 5.2",
  [[A leader has no election timeout, and a follower restarts its timeout at
  each append from the leader of its term, and at each vote that it grants.]])

stage = 2
add("safety", "adopt_higher_term", "Figure 2, section 5.1",
  [[A member that sees a higher term, in a request or in an answer, adopts that
  term and becomes a follower.]])
add("safety", "reject_stale_term", "Figure 2, section 5.1",
  "A member rejects a request from an earlier term, and changes nothing.")
add("safety", "one_vote_per_term", "Figure 2, section 5.2",
  "A member votes for at most one candidate in a term, itself included.")
add("safety", "new_term_clears_vote", "Figure 2, section 5.2",
  "A vote belongs to one term. In a new term, a member has not voted yet.")
add("safety", "candidate_yields", "Figure 2, section 5.2",
  "A candidate that hears from a leader of its own term becomes a follower.")
add("safety", "only_leader_appends", "Figure 2, section 5.3",
  [[Only the leader of a term sends appends in that term, and only it creates
  entries.]])
add("progress", "leader_sends_heartbeats", "Figure 2, section 5.2",
  [[A leader sends an append to each follower when it is elected, and then again
  and again, well within the election timeout.]])
add("progress", "grant_first_vote", "Figure 2, section 5.2",
  [[A member that has not voted in a term grants its vote to the first candidate
  of that term whose log is up to date.]])
add("progress", "random_timeouts", "section 5.2",
  [[Each election timeout is drawn at random, so that one member usually times
  out before the others.]])

stage = 3
add("safety", "append_commands", "Figure 2, section 5.3",
  "A leader appends each command that it accepts to its log, with its term.")
add("safety", "send_own_log", "Figure 2, section 5.3",
  [[An append describes the leader's log: prev_term is the term of the entry at
  prev_index, the entries are those that follow it, and commit is the leader's
  commit index.]])
add("safety", "check_previous_entry", "Figure 2, section 5.3",
  [[A follower rejects an append unless its log has an entry at prev_index whose
  term is prev_term.]])
add("safety", "append_new_entries", "Figure 2, section 5.3",
  [[A follower that accepts an append stores the entries that it lacks, each at
  the index that it has in the leader's log.]])
add("safety", "truncate_only_conflicts", "Figure 2, section 5.3",
  [[A follower removes entries only from the first one that conflicts with the
  leader's log. A late message must not shorten the log.]])
add("safety", "acknowledge_only_matches", "section 5.3",
  [[A follower acknowledges only what the append has shown to match the leader's
  log: prev_index plus the number of entries.]])
add("progress", "retry_rejected", "Figure 2, section 5.3",
  [[If a follower rejects an append, the leader tries again from an earlier
  index.]])
add("progress", "send_missing_entries", "Figure 2, section 5.3",
  "A leader sends each follower the entries that it lacks, until it has them.")

stage = 4
add("safety", "remove_conflicts", "Figure 2, section 5.3",
  [[If an entry has the index of a new one but another term, the follower
  removes it and all entries after it.]])
add("safety", "describe_own_log", "Figure 2, section 5.4.1",
  "A candidate sends the index and the term of the last entry in its log.")
add("safety", "up_to_date_vote", "Figure 2, section 5.4.1",
  [[A member votes only for a candidate whose log is at least as up to date as
  its own. The later last term wins; only for equal terms, the longer log.]])

stage = 5
add("safety", "commit_by_majority", "Figure 2, section 5.3",
  [[A leader commits an entry only when a majority has acknowledged it in the
  leader's term. The leader's own copy counts.]])
add("safety", "commit_own_term", "Figures 2 and 8, section 5.4.2",
  [[A leader commits by counting copies only an entry of its own term. Earlier
  entries are committed along with such an entry.]])
add("safety", "follower_commit", "Figure 2, section 5.3",
  [[A follower commits up to the leader's commit index, but not beyond the last
  entry that the append has shown to match the leader's log.]])
add("safety", "commit_never_decreases", "Figure 2",
  "While a member runs, its commit index only grows.")
add("safety", "answer_after_commit", "Figure 2, section 5.3",
  [[A leader answers a command only after that very command is committed. After
  a change of leader, another entry may be committed at its index.]])
add("safety", "refuse_without_effect", "section 8",
  [[A refusal promises that a request has no effect. A command that is in the
  log may still be committed by a later leader, so it cannot be refused.]])
add("safety", "answer_each_request", "Figure 2",
  [[The commit index may rise by several entries at once. The leader then
  answers the request of each of them.]])
add("progress", "commit_when_replicated", "Figure 2, section 5.3",
  "A leader commits an entry of its term as soon as a majority has it.")
add("progress", "learn_commit", "Figure 2, section 5.3",
  [[Each append carries the leader's commit index, and a follower adopts it,
  also from an append without entries.]])
add("progress", "answer_clients", "Figure 2, section 8",
  "A leader answers a request when it has applied its entry.")

stage = 6
add("safety", "term_survives_restart", "Figure 2, section 5.1",
  [[A member's term is on its disk, and synced, before it grants a vote,
  acknowledges entries or acts as leader in that term.]])
add("safety", "vote_survives_restart", "Figure 2, section 5.2",
  [[A vote is on the disk, and synced, before it is sent or, if it is a
  candidate's own, before the candidate acts as leader.]])
add("safety", "log_survives_restart", "Figure 2, section 5.3",
  [[Entries are on the disk, and synced, before a follower acknowledges them, a
  leader counts its own copy, or a candidate asks for votes with them. A removed
  entry leaves the disk too.]])

stage = 7
add("answer", "read_latest", "section 8",
  [[A leader may have been replaced without knowing it. It answers a read only
  after a majority has confirmed it, for example by committing the read.]])
add("answer", "apply_once", "section 8; dissertation 6.3",
  [[A command that is in the log twice takes effect once, and both copies have
  the same result. The table of clients is part of the replicated state, and so
  of each snapshot.]])
add("answer", "apply_in_order", "Figure 2, section 5.3",
  [[Each member applies all committed commands in the order of the log, and an
  answer is the result of that.]])

stage = 8
add("safety", "snapshot_only_committed", "section 7",
  "A snapshot replaces only entries that are committed and applied.")
add("safety", "discard_log", "section 7",
  "A member removes what a snapshot replaces, from its log and from its disk.")
add("safety", "describe_snapshot", "Figure 13, section 7",
  [[A snapshot has the term of the last entry that it replaces, which need not
  be the member's current term.]])
add("answer", "snapshot_holds_state", "section 7",
  [[A snapshot holds the values and the table of clients as of its index. It
  shares no table with the store, or later commands would change it.]])
add("progress", "send_snapshot", "Figure 13, section 7",
  [[If a leader has discarded the next entry that a follower needs, it sends its
  snapshot.]])

stage = 9
add("safety", "latest_configuration", "dissertation 4.1",
  [[A member uses the latest voters in its log, committed or not. If that entry
  is removed, the previous voters apply again.]])
add("safety", "change_one_voter", "dissertation 4.1",
  "An entry adds or removes the one voter that its command names.")
add("safety", "one_change_at_a_time", "dissertation 4.1",
  "A leader appends a change of voters only when the last one is committed.")
add("safety", "commit_before_change", "the correction to dissertation 4.1",
  [[A leader appends a change of voters only after it has committed an entry of
  its own term.]])
add("progress", "leave_when_removed", "dissertation 4.2.2",
  [[A member may lead and campaign until it knows that its removal is committed.
  Then it steps down, and starts no election.]])

stage = 10
add("safety", "share_syncs", "dissertation 10.2.2",
  "Commands that arrive together share one sync on each member.")
add("safety", "share_messages", "dissertation 10.2.2",
  "Commands that arrive together travel in one append to each follower.")
add("safety", "send_entries_once", "dissertation 10.2.2",
  [[A leader repeats entries only in a heartbeat or after a rejection. An answer
  that acknowledges nothing new, such as the second one for the same entries,
  causes no further append.]])

return rules
