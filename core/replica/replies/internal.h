/* SPDX-License-Identifier: MIT
**
** internal.h - private declarations of the part that answers requests. */

#ifndef RAFT_REPLICA_REPLIES_INTERNAL_H
#define RAFT_REPLICA_REPLIES_INTERNAL_H

#include "replica/replies/calls.h"
#include "replica/replies/outcomes.h"
#include "replica/replies/replies.h"
#include "replica/replies/retries.h"
#include "replica/replies/work.h"

/* Counts the denied requests, and limits how many of them are traced
** (access.c). */
struct replica_denials {
  uint64_t count;
  raft_time period_end;
  uint32_t traced;    /* denials traced in this period */
  uint64_t last_hash; /* hash of the text that was traced last */
};

/* The state that the files in replica/replies share. */
struct replica_replies {
  replica_relay_function *relay; /* port_net.reply for forwarded clients */
  struct replica_calls calls;
  struct replica_commands commands;
  struct replica_outcomes proposed, queried;
  struct replica_denials denials;
  struct raft_buffer value;  /* the answer being encoded */
  /* When the next keep-alive is due; RAFT_TIME_MAX if none is needed. */
  raft_time keep_alive_at;
  struct replica_overload overload[OVERLOAD_KINDS];
  raft_time leader_overloaded_until; /* as it has told this follower */
  struct replica_work work;
  raft_time queued_us; /* see replica_answer_queued_us */
};

#endif
