/* SPDX-License-Identifier: MIT
**
** standing.h - the one owner of "this member's state is wrong". Other files
** report what has happened, and ask what the member may do. */

#ifndef RAFT_REPLICA_MACHINE_STANDING_H
#define RAFT_REPLICA_MACHINE_STANDING_H

#include "raft/event.h"
#include "wire/standing.h"

struct replica;
struct status_map;

/* The result hash after an entry. */
struct standing_point {
  raft_index index; /* 0: none */
  raft_term term;   /* 0: unknown */
  uint64_t hash;
};

struct replica_standing {
  /* What a replay must reproduce. It follows the applied index, unless it is
  ** ahead of that index or 'differs_from' is set. */
  struct standing_point past;
  raft_index replay_from;  /* the entry after the last trusted snapshot */
  raft_index resumed;      /* the commit index from the record; 0: none */
  raft_index differs_from; /* where a replay began that differed; 0: none */
  raft_id lost_by;         /* a leader that lacks committed entries; 0: none */
  raft_time stop_at;       /* when to stop because of that, at the latest */
};

/* Reads the stored record. Called when the member has opened. A replay counts
** from the snapshot 'regular', because a later, interim one may stem from a
** replay that never reached its check. */
void replica_standing_start (struct replica *replica, raft_index regular);
/* Commits the log up to the record's entry, if the record proves that. Called
** once, before the engine gets any other event. */
void replica_standing_resume (struct replica *replica);
/* Returns that entry, or 0. Stale reads wait until it is applied. */
raft_index replica_standing_resumed (const struct replica *replica);
/* Lets a leader commit the entries that its machine's own database includes.
** Returns whether it did. */
bool replica_standing_commit_held (struct replica *replica);
/* Called for each applied entry. Returns true if the member may vote again. */
bool replica_standing_applied (struct replica *replica, raft_term term);
/* Called when a rebuild from the entry 'first' on has given other results. */
void replica_standing_rebuilt (struct replica *replica, raft_index first);
/* Called when a durable snapshot of 'sender' has replaced the state. */
void replica_standing_replaced (struct replica *replica, raft_id sender);
/* Called when 'leader' lacks committed entries. The member stops once it has
** told that leader. Until then it must ignore all messages but probes. */
void replica_standing_lost (struct replica *replica, raft_id leader);
void replica_standing_on_time (struct replica *replica);
/* Takes what a probe says. */
void replica_standing_heard (struct replica *replica, raft_id from,
                             const struct wire_standing *heard);

enum wire_standing_kind replica_standing_kind (const struct replica *replica);
/* Returns what this member's probes say. */
struct wire_standing replica_standing (const struct replica *replica);
/* Returns whether this member's hashes may help to stop another member. */
bool replica_standing_may_vote (const struct replica *replica);
/* Returns how far this member must leave the leadership to others. */
enum raft_deference replica_standing_deference (const struct replica *replica);
/* Returns whether this member must leave reads and backups to others. */
bool replica_standing_refuses_reads (const struct replica *replica);
/* Returns the first entry of the replay that has differed, or 0. Snapshots from
** that index on hold the wrong state. */
raft_index replica_standing_differs_from (const struct replica *replica);
/* Returns the same from the stored record, as soon as the log is open. */
raft_index replica_standing_stored_from (const struct replica *replica);
/* Returns whether another member is connected, and has a sound state. */
bool replica_standing_is_sound (const struct replica *replica, raft_id id);
/* Returns a sound voter that can lead, or 0. 'turn' rotates through them. */
raft_id replica_standing_successor (const struct replica *replica,
                                    uint32_t turn);
void replica_standing_map (const struct replica *replica,
                           struct status_map *map);

#endif
