/* SPDX-License-Identifier: MIT
**
** rejections.h - records the greetings that this member has refused, and the
** refusals that it has received from other members.
**
** A refused member reconnects often. To keep the trace short, a refusal is
** traced when its error code changes or the link was up in between, and not for
** each connection. */

#ifndef RAFT_REPLICA_MEMBERS_REJECTIONS_H
#define RAFT_REPLICA_MEMBERS_REJECTIONS_H

#include "replica/members/peer.h"

/* Minimum intervals between two trace records about one member. The first
** applies if the error code has changed. The second applies if the code is the
** same but a link was up in between. */
#define REJECTION_OTHER_US (5 * RAFT_SECOND)
#define REJECTION_AGAIN_US (60 * RAFT_SECOND)

/* Each member has two slots: one for our refusals of it, and one for its
** refusals of us. All ids outside the configuration share one slot, so that
** unknown senders cannot fill the trace. */
#define REPLICA_REJECTIONS_MAX (2 * RAFT_MEMBERS_MAX * 3 + 1)

struct replica_rejection {
  raft_id member;      /* 0: not in the configuration */
  bool is_theirs;      /* the other member refused this one */
  int code;            /* 0: a link has been up since the refusal */
  int traced_code;
  raft_time traced;
  bool was_linked;     /* a link was up since the last trace */
};

struct replica_rejections {
  struct replica_rejection list[REPLICA_REJECTIONS_MAX];
  uint32_t count;
  uint64_t total;      /* all refusals, traced or not */
};

/* Records a refusal with the error 'code'. 'is_theirs' is true if 'member'
** refused us, and false if we refused it. Returns true if the caller should
** trace the refusal. */
bool replica_rejection_record (struct replica_rejections *rejections,
                               raft_id member, bool is_theirs, int code,
                               raft_time now);
/* Clears a member's refusal, because a link to that member is up. */
void replica_rejection_clear (struct replica_rejections *rejections,
                              raft_id member);
/* Frees the slots of a member that was removed. */
void replica_rejection_forget (struct replica_rejections *rejections,
                               raft_id member);
/* Returns the error code of the latest refusal since a link was up, or 0.
** 'is_theirs' is as for replica_rejection_record. */
int replica_rejection_code (const struct replica_rejections *rejections,
                            raft_id member, bool is_theirs);

#endif
