/* SPDX-License-Identifier: MIT
**
** slowness.h - a leader that is much slower than a majority lends its
** leadership to another member. */

#ifndef RAFT_RAFT_SLOWNESS_H
#define RAFT_RAFT_SLOWNESS_H

#include "raft/raft.h"

#define RAFT_GAUGES 4 /* process, disk, machine and links */
#define RAFT_WINDOWS 12

/* The delay that one part of the member causes. */
struct raft_gauge {
  uint64_t samples;                 /* in the current window */
  raft_time sum_us;                 /* of those samples */
  raft_time means_us[RAFT_WINDOWS]; /* of past windows, newest first */
};

/* All fields have 64 bits, so the struct can be hashed as a whole. */
struct raft_slowness {
  raft_time due;          /* of the next sample; 0: no samples are taken */
  raft_time worked;       /* when the latest batch or read began */
  raft_time batch_began;  /* when the machine got its latest batch */
  raft_time batch_us;     /* how long the last finished batch took */
  raft_time queries_us;   /* as in the latest MEASURED event */
  raft_time excused_us;   /* 'queries_us' of the latest APPLIED event */
  uint64_t is_needed;     /* an operator's request needs this leader */
  uint64_t is_chosen;     /* an operator wants it to lead: it returns no loan */
  raft_index applied;     /* when the current window began */
  raft_time distance_us;  /* the shortest round trip to a majority so far */
  raft_index distance_of; /* the configuration in which that was measured */
  raft_time reported_us;  /* the delay that the other members compare with */
  raft_time since;        /* when it became slow, or last tried to hand over */
  raft_time until;        /* the member counts as slow until then */
  uint64_t part;          /* the index of the gauge that says so */
  raft_time delay_us;     /* the delay in that gauge */
  raft_term accepted_in;  /* the last term that it was asked to lead */
  raft_time accepted_us;  /* its delay at the start of that term */
  uint64_t fast_windows;  /* how many in a row have lacked that delay */
  raft_time patience_us;  /* how long it must be slow before it hands over */
  raft_term lent_in;      /* in this term it may ask for the return; 0: none */
  raft_time leader_us;    /* the least delay through that term's leader */
  raft_time recalled_at;  /* when it last asked for the return */
  struct raft_gauge gauges[RAFT_GAUGES];
};

raft_time raft_slowness_deadline (const struct raft *raft);
void raft_slowness_on_time (struct raft *raft);
void raft_slowness_on_work (struct raft *raft);
void raft_slowness_on_apply (struct raft *raft);
void raft_slowness_on_applied (struct raft *raft, raft_time queries_us);
/* Called with this member's measurements of itself. */
void raft_slowness_on_measured (struct raft *raft,
                                const struct raft_event *event);
/* Called when this member has become a candidate at its leader's request. */
void raft_slowness_on_takeover (struct raft *raft);
/* Returns the least backlog that this member reports to the others. */
raft_time raft_slowness_backlog_us (const struct raft *raft);
/* Returns the member that should replace this slow leader now, or RAFT_ID_NONE.
** The caller must begin that transfer. */
raft_id raft_slowness_take_successor (struct raft *raft);
/* Returns whether a hand-over or a return would interrupt nothing. */
bool raft_slowness_may_transfer (const struct raft *raft);
/* Called when a member campaigns for 'term', and not because of a transfer. */
void raft_slowness_on_election (struct raft *raft, raft_term term);
void raft_slowness_end_loan (struct raft *raft);
/* Asks the leader to return lent leadership, if the time has come. */
void raft_slowness_maybe_recall (struct raft *raft);

#endif
