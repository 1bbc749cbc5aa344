/* SPDX-License-Identifier: MIT
**
** snapshot.c - the snapshots as a whole: creation, pending work, deadlines,
** closing, status. */

#include "replica/snapshot/inside.h"

#include "replica/inside.h"
#include "replica/status_map.h"

struct replica_snapshots *replica_snapshots_new (
  const struct replica *replica) {
  struct replica_snapshots *snapshots
    = raft_allocate_zeroed (replica->memory, sizeof *snapshots);
  if (snapshots == NULL) {
    return NULL;
  }
  snapshots->send_rate.limit = replica->options.limits.snapshot_rate;
  replica_restore_init (&snapshots->restore, replica->memory);
  replica_take_init (&snapshots->take, replica);
  replica_receive_init (&snapshots->receive, replica->memory);
  return snapshots;
}

void replica_snapshots_free (struct replica *replica) {
  replica_opening_free (replica);
  replica_restore_free (replica);
  replica_take_free (replica);
  replica_sends_free (replica);
  replica_backups_free (replica);
  replica_receive_free (replica);
  raft_release (replica->memory, replica->snapshots,
                sizeof *replica->snapshots);
}

bool replica_process_snapshots (struct replica *replica) {
  bool (*const parts[]) (struct replica *) = { replica_process_marks,
                                               replica_process_take,
                                               replica_process_compare,
                                               replica_process_receive,
                                               replica_process_install,
                                               replica_process_backups,
                                               replica_process_sends };
  bool moved = false;
  for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
    if (replica->state == REPLICA_OPEN && parts[i](replica)) {
      moved = true;
    }
  }
  return moved;
}

void replica_snapshots_on_time (struct replica *replica) {
  replica->snapshots->take.may_continue = true;
  replica->snapshots->receive.may_continue = true;
}

raft_time replica_snapshots_deadline (const struct replica *replica) {
  const raft_time times[]
    = { replica_take_deadline (replica), replica_sends_deadline (replica),
        replica_receive_deadline (replica), replica_marks_deadline (replica),
        replica_compare_deadline (replica) };
  raft_time first = RAFT_TIME_MAX;
  for (size_t i = 0; i < sizeof times / sizeof times[0]; i++) {
    first = times[i] < first ? times[i] : first;
  }
  return first;
}

bool replica_snapshots_close (struct replica *replica) {
  const struct replica_snapshots *snapshots = replica->snapshots;
  bool take = replica_take_close (replica);
  bool sends = replica_sends_close (replica);
  bool receive = replica_receive_close (replica);
  bool backups = replica_backups_close (replica);
  return take && sends && receive && backups && !snapshots->restore.is_reading
         && !snapshots->opening.is_busy;
}

void replica_snapshots_on_applied (struct replica *replica, uint64_t bytes) {
  replica->snapshots->take.log_bytes += bytes;
  replica->snapshots->marks.bytes += bytes;
}

raft_index replica_snapshot_index (const struct replica *replica) {
  return replica->snapshots->index;
}

raft_index replica_snapshot_awaited (const struct replica *replica) {
  return replica->snapshots->awaited;
}

void replica_snapshots_get_status (const struct replica *replica,
                                   struct replica_status *status) {
  status->snapshot = replica->snapshots->index;
  status->snapshot_time = replica->snapshots->time;
  status->snapshots_taken = replica->snapshots->take.taken;
}

void replica_snapshots_map (const struct replica *replica,
                            struct status_map *map) {
  const struct replica_snapshots *snapshots = replica->snapshots;
  struct port_clock *clock = replica->options.clock;
  raft_time wall = clock->wall (clock);
  map_number (map, "snapshot_index", snapshots->index);
  map_number (map, "snapshot_awaited", snapshots->awaited);
  map_number (map, "snapshot_bytes", snapshots->bytes);
  map_number (map, "snapshot_time_us", snapshots->time);
  if (snapshots->index > 0) {
    raft_time age = wall > snapshots->time ? wall - snapshots->time : 0;
    map_number (map, "snapshot_age_ms", age / RAFT_MILLISECOND);
    map_number (map, "snapshot_age_us", age);
  }
  map_number (map, "snapshots_taken", snapshots->take.taken);
  map_number (map, "snapshots_forked", snapshots->take.forked);
  replica_compare_map (replica, map);
  map_number (map, "snapshots_sent", snapshots->sent);
  map_number (map, "snapshots_installed", snapshots->receive.installed);
  map_boolean (map, "takes_snapshots", !snapshots->take.has_no_method);
}
