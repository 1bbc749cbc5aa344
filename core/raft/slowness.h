/* SPDX-License-Identifier: MIT
**
** slowness.h - detects that this member is much slower than a majority. */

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
  raft_time patience_us;  /* how long it must be slow before it hands over */
  struct raft_gauge gauges[RAFT_GAUGES];
};

RAFT_HIDDEN_BEGIN

raft_time raft_slowness_deadline (const struct raft *raft);
void raft_slowness_on_time (struct raft *raft);
void raft_slowness_on_work (struct raft *raft);
void raft_slowness_on_apply (struct raft *raft);
void raft_slowness_on_applied (struct raft *raft);
/* Called when this member has become a candidate at its leader's request. */
void raft_slowness_on_takeover (struct raft *raft);
/* Returns the least backlog that this member reports to the others. */
raft_time raft_slowness_backlog_us (const struct raft *raft);
/* Returns the member that should replace this slow leader now, or RAFT_ID_NONE.
** The caller must begin that transfer. */
raft_id raft_slowness_take_successor (struct raft *raft);

RAFT_HIDDEN_END

#endif
