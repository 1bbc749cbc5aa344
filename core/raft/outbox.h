/* SPDX-License-Identifier: MIT
**
** outbox.h - the effects of a step (one call of raft_step), and messages that
** wait for the disk.
**
** A message that depends on data being durable is withheld until the write
** with that data has finished (Paper Fig. 2: "updated on stable storage before
** responding"; Diss. 10.2.1).
**
** For each receiver, at most one message of each kind is withheld. A newer
** message supersedes the older message and takes its slot. */

#ifndef RAFT_RAFT_OUTBOX_H
#define RAFT_RAFT_OUTBOX_H

#include "raft/raft.h"

/* Four messages can be withheld per member: a vote request, and the results of
** a pre-vote, a vote and an AppendEntries. The factor 3 allows for the three
** sets of members: voters, outgoing voters and learners. */
#define RAFT_WITHHELD_MAX (RAFT_MEMBERS_MAX * 3 * 4)

struct raft_withheld {
  uint64_t ticket;
  bool is_vote; /* needs only term and vote to be durable */
  struct raft_message message;
};

struct raft_outbox {
  struct raft_effect *effects;
  size_t effect_count;
  size_t effect_capacity;
  struct raft_withheld *withheld; /* array of RAFT_WITHHELD_MAX */
  size_t withheld_count;
  uint64_t steps; /* number of calls of raft_step so far */
};

/* What must be durable before a message may be sent. */
enum raft_need {
  RAFT_NEED_NOTHING,
  RAFT_NEED_TERM, /* the current term and vote */
  RAFT_NEED_ALL   /* the term, the vote and all log entries */
};

/* Reserves memory for the effects of one step. 'reads' is the maximum number of
** read requests that the step's event brings. Errors: RAFT_ENOMEM. */
int raft_outbox_reserve (struct raft *raft, size_t reads);
struct raft_effect *raft_outbox_add (struct raft *raft,
                                     enum raft_effect_kind kind);
/* Sends a message, or withholds it until the data named by 'need' is durable.
** Sets message->from to this member, and message->term to the current term if
** it is 0. */
void raft_outbox_send (struct raft *raft, struct raft_message *message,
                       enum raft_need need);
/* Sends the withheld messages whose write has finished. */
void raft_outbox_release (struct raft *raft);
/* Drops withheld vote requests. Called when this member's election ends. */
void raft_outbox_drop_campaign (struct raft *raft);
/* Adds one PERSIST effect if this step has changed the term, the vote or the
** log. */
void raft_outbox_persist (struct raft *raft);
/* Adds a trace record, whose 'fields' the caller must set. Returns NULL if
** options.trace_levels disables records of this kind. */
struct raft_trace *raft_outbox_trace (struct raft *raft,
                                      enum raft_trace_kind kind);

/* The fields are assigned one by one, not with memcpy, so that the compiler can
** optimise away the caller's temporary array. */
static inline void raft_trace_fill (struct raft_trace *trace,
                                    const uint64_t fields[6]) {
  if (trace != NULL) {
    trace->fields[0] = fields[0];
    trace->fields[1] = fields[1];
    trace->fields[2] = fields[2];
    trace->fields[3] = fields[3];
    trace->fields[4] = fields[4];
    trace->fields[5] = fields[5];
  }
}

/* Adds a trace record with up to six fields, if its level is enabled. */
#define raft_trace_event(raft, kind, ...)                          \
  raft_trace_fill (raft_outbox_trace ((raft), RAFT_TRACE_##kind),  \
                   (const uint64_t[6]){ __VA_ARGS__ })

#endif
