/* SPDX-License-Identifier: MIT
**
** probe.h - measures links, disk, machine and clock for the engine. */

#ifndef RAFT_REPLICA_PROBE_H
#define RAFT_REPLICA_PROBE_H

#include "wire/message.h"

struct replica;
struct status_map;

struct replica_probes {
  raft_time due;         /* when to send probes; 0: no link was up yet */
  raft_time since;       /* when the first probe was sent */
  uint64_t syncs;        /* the log's sync count at the last measurement */
  /* The total duration of those 'syncs' syncs. */
  raft_time synced_us;
  raft_time sync_us;     /* mean duration of the most recent syncs */
  raft_time queries_us;  /* how long queries have run ahead of batches */
  /* Number of consecutive checks that found a wrong clock. Either this member's
  ** clock was far from the clocks of the majority, or the log's timestamps were
  ** far ahead of those clocks. */
  unsigned wrong_clocks;
  enum wire_integrity_kind announced;
  bool has_to_wake;      /* see replica_wake_soon */
};

/* Tells the engine how slow this member's disk and machine are, and sends the
** probes that are due. */
void replica_probes_on_time (struct replica *replica);
/* Sends probes at once if this member's integrity has changed. */
void replica_probes_announce (struct replica *replica);
/* Makes sure that the receiver of a snapshot knows if its state is wrong. */
void replica_probes_warn (struct replica *replica, raft_id receiver);
raft_time replica_probes_deadline (const struct replica *replica);
void replica_on_probe (struct replica *replica, raft_id from,
                       const struct wire_probe *probe);
/* Adds timeouts and clocks to the status page. */
void replica_probes_map (const struct replica *replica, struct status_map *map);

#endif
