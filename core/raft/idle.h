/* SPDX-License-Identifier: MIT
**
** idle.h - one heartbeat per second while a cluster has no work.
**
** A leader without work is idle: it pauses its heartbeats for a second at a
** time. It announces each pause in a heartbeat, and the followers confirm the
** pause in their responses. Being idle changes only when timeouts expire.
** Votes, reads and leases follow the same rules as in a busy cluster, so a
** member that is wrong about being idle can cause a delay, but cannot violate
** safety. */

#ifndef RAFT_RAFT_IDLE_H
#define RAFT_RAFT_IDLE_H

#include "raft/progress.h"

struct raft_idle {
  /* True on a leader that has paused its heartbeats at least once since it last
  ** had work, and on a follower that expects such a pause. */
  bool is_idle;
  raft_time ended; /* when 'is_idle' last became false; 0: never */
  /* On a leader: */
  bool is_pausing;
  raft_time worked; /* when the leader last had work */
  /* The heartbeats of rounds 'first_round' to 'last_round' announce the next
  ** pause. Both are 0 while no pause is announced. */
  uint64_t first_round;
  uint64_t last_round;
};

/* Called after each event. Ends idleness if the event brings work or suggests
** that a member has failed. */
void raft_idle_after_event (struct raft *raft, const struct raft_event *event);
/* Clears this member's idle state. This function sends no message, and leaves
** the heartbeat and election deadlines as they are. */
void raft_idle_reset (struct raft *raft);

/* On a leader: sends the heartbeat that is due. */
void raft_idle_send_heartbeat (struct raft *raft);
/* Called on a follower when the leader announces a pause of heartbeats. */
void raft_idle_on_announcement (struct raft *raft);
/* Returns how much longer than the election timeout an idle follower waits for
** its leader. The result is 0 if the follower is not idle. */
raft_time raft_idle_grace_us (const struct raft *raft);

/* Returns the time from which the leader measures a follower's silence. That is
** the time of the follower's last response, or the end of a heartbeat pause
** that the follower has confirmed, whichever is later. The result may be in the
** future. */
static inline uint64_t raft_silent_since (
  const struct raft_progress *progress) {
  return progress->heard > progress->paused_until ? progress->heard
                                                  : progress->paused_until;
}

/* Returns the time elapsed since raft_silent_since, or 0 if that is in the
** future. */
raft_time raft_silence_us (const struct raft *raft,
                           const struct raft_progress *progress);
/* Returns whether the follower was silent for less than check_quorum_us. */
bool raft_responds (const struct raft *raft,
                    const struct raft_progress *progress);

#endif
