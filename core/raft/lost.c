/* SPDX-License-Identifier: MIT
**
** lost.c - recognises a leader that lacks committed entries.
**
** Raft guarantees that a leader has every committed entry (Leader Completeness,
** Paper 5.4.3), provided that no member loses what it has synced. A member that
** votes from an older copy of its directory can elect a leader that lacks some.
** A follower that knows of such entries may have their last copy, so it must
** neither follow that leader nor drop them.
**
** Rule: only evidence that no correct run can produce counts, however late or
**       often a message arrives. */

#include "raft/state.h"

/* Returns whether a log with an entry of 'term' at 'index' cannot contain this
** member's committed entries. Terms never decrease along a log, so this can be
** decided even for many entries that this member has compacted or never had. A
** term of 0 is unknown. */
static bool contradicts_commit (const struct raft *raft, raft_index index,
                                raft_term term) {
  const struct raft_log *log = &raft->log;
  raft_index nearest = index > raft->commit ? raft->commit
                       : index < log->base  ? log->base : index;
  raft_term own = raft_log_term_at (log, nearest);
  if (own == 0 || term == 0) {
    return false;
  }
  return index > nearest ? term < own : index < nearest ? term > own
                                                        : term != own;
}

/* A member that forgot its vote can elect a second leader in one term. The two
** write different entries with equal index and term, which no comparison of
** terms can tell apart. */
static bool is_second_leader (const struct raft *raft,
                              const struct raft_message *m) {
  return m->term == raft->term && raft->term_leader != RAFT_ID_NONE
         && raft->term_leader != m->from
         && raft_log_term_at (&raft->log, raft->commit) == raft->term;
}

/* Returns the last index that is known to be committed, although the commit
** index may not have reached it, for example after a restart. A configuration
** is committed before the next one is appended, and so is a snapshot before it
** is sent. The member could not do without either entry. */
static raft_index last_settled (const struct raft *raft) {
  const struct raft_membership *membership = &raft->membership;
  raft_index index = membership->previous_index != 0
                       ? membership->previous_index : membership->latest_index;
  if (raft->is_installing && raft_install_keeps_log (raft)
      && raft->installing.index > index) {
    return raft->installing.index;
  }
  return index;
}

static bool replaces_settled (const struct raft *raft,
                              const struct raft_message_append *append) {
  raft_index settled = last_settled (raft);
  for (uint32_t i = 0;
       i < append->entry_count && append->previous_index + i < settled; i++) {
    raft_index index = append->previous_index + 1 + i;
    raft_term own;
    if (index > raft->commit
        && raft_log_term (&raft->log, index, &own) == RAFT_OK
        && own != append->entries[i].term) {
      return true;
    }
  }
  return false;
}

bool raft_snapshot_lacks_commits (const struct raft *raft,
                                  const struct raft_snapshot *value) {
  return contradicts_commit (raft, value->index, value->term);
}

bool raft_leader_lacks_commits (const struct raft *raft,
                                const struct raft_message *m) {
  const struct raft_message_append *append = &m->as.append;
  if (m->term < raft->term
      || (m->term == raft->term && raft->role == RAFT_LEADER)) {
    return false; /* the message is refused or ignored */
  }
  if (is_second_leader (raft, m)
      || contradicts_commit (raft, append->previous_index,
                             append->previous_term)) {
    return true;
  }
  for (uint32_t i = 0;
       i < append->entry_count && append->previous_index + i < raft->commit;
       i++) {
    if (contradicts_commit (raft, append->previous_index + 1 + i,
                            append->entries[i].term)) {
      return true;
    }
  }
  return replaces_settled (raft, append);
}
