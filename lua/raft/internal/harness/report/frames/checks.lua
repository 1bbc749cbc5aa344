-- SPDX-License-Identifier: MIT
--
-- checks.lua - what the main checks of a run demand, by the name of their
-- violation. core/sim/check/check.h lists all checks.

return {
  acknowledged = "The answer to a client must agree with the log.",
  acknowledged_matches = "A follower may acknowledge only entries that match"
    .. " its leader's log (Paper 5.3).",
  changes = "A leader may change the members only one change at a time, and"
    .. " only after it has committed an entry of its term (Diss. 4.1).",
  committed_immutable = "A committed entry must never change (Paper 5.4.3).",
  committed_on_quorum = "An entry is committed only once a majority has it on"
    .. " disk (Paper 5.3).",
  durability = "What a member has synced must still be there after a restart.",
  durable_ack = "A member must sync its vote or its entries before it answers;"
    .. " otherwise a crash makes it break its promise (Figure 2).",
  elected = "A leader needs the votes of a majority in its term (Paper 5.2).",
  election_safety = "A term has at most one leader (Paper 5.2).",
  exactly_once = "A command that a client repeats must be applied only once"
    .. " (Diss. 6.3).",
  expectation = "The run must meet the expectations of its scenario.",
  invariant = "The state of a service must meet its invariants.",
  late_message = "An answer from an earlier term must have no effect"
    .. " (Paper 5.1).",
  leader_append_only = "A leader never removes or overwrites entries of its"
    .. " own log (Paper 5.3).",
  leader_completeness = "A new leader must have every entry that was committed"
    .. " before its term (Paper 5.4).",
  leader_stays = "A member that has just heard from a leader must not vote"
    .. " (Diss. 4.2.3).",
  lease = "While a leader has a lease, no other member may lead"
    .. " (Diss. 6.4.1).",
  linearizable = "A call must see every write that was acknowledged before the"
    .. " call began (Paper 8).",
  liveness = "Once all faults have ended, the cluster must elect a leader and"
    .. " answer its clients.",
  log_matching = "If two logs have an entry with the same index and term, they"
    .. " are equal up to that entry (Paper 5.3).",
  match_is_true = "A follower must have all entries up to the match index that"
    .. " its leader keeps for it (Figure 2).",
  monotone = "A member's term, commit index and applied index never decrease.",
  own_term = "A leader may count copies only for entries of its own term"
    .. " (Paper 5.4.2, Figure 8).",
  scenario = "The scenario's own code must run without an error or a failed"
    .. " assertion.",
  state_machine_safety = "All members apply the same command at an index, with"
    .. " the same result (Paper 5.4.3).",
  states_equal = "Members that have applied the same commands must have the"
    .. " same state: a machine must be deterministic.",
  vote_once = "A member votes at most once in a term, also after a restart"
    .. " (Paper 5.2).",
  workload = "The workload's judge must accept the history of its clients.",
}
