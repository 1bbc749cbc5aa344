/* SPDX-License-Identifier: MIT
**
** status.c - the status page of a member: one map for people and programs.
**
** Each part adds its own keys, so that its state can stay private. trouble.c
** then derives the member's troubles from what the parts have reported, and
** privacy.c hides texts from callers that are not trusted.
** docs/reference/status.md explains the keys. */

#include <stdio.h>
#include <string.h>

#include "replica/common/status_map.h"
#include "replica/log/log.h"
#include "replica/machine/machine.h"
#include "replica/members/members.h"
#include "replica/privacy.h"
#include "replica/replies/replies.h"
#include "replica/requests/fair_queue.h"
#include "replica/requests/requests.h"
#include "replica/snapshot/snapshot.h"
#include "replica/top.h"
#include "replica/trouble.h"
#include "replica/upgrade/upgrade.h"

/* ---- the status map --------------------------------------------------- */

static void map_raft (const struct replica *replica,
                      const struct raft_status *raft,
                      struct status_map *map) {
  const char *address = replica_address_of (replica, raft->leader);
  map_text (map, "role", replica->options.is_waiting
                           ? "waiting" : replica_role_name (raft->role));
  MAP_NUMBER (map, term, raft->term);
  MAP_NUMBER (map, leader, raft->leader);
  if (address != NULL) {
    map_text (map, "leader_address", address);
  }
  if (raft->leader != RAFT_ID_NONE) {
    MAP_NUMBER (map, leader_age_us,
                replica->now - replica->counts.leader_since);
  }
  map_number (map, "commit", raft->commit);
  MAP_NUMBER (map, commit_term, raft->commit_term);
  MAP_NUMBER (map, commit_stuck_us, raft->stuck_us);
  map_number (map, "last", raft->last);
  map_number (map, "elections", replica->counts.elections);
  map_number (map, "leaderships", replica->counts.leaderships);
  map_number (map, "leader_changes", replica->counts.leader_changes);
  map_number (map, "stable", raft->stable);
  map_number (map, "first_cached", raft->first_cached);
  map_number (map, "log_base", raft->base);
  replica_members_map (replica, raft, map);
}

static void map_identity (const struct replica *replica,
                          struct status_map *map) {
  const char *name = replica_configuration (replica)->name;
  bool is_waiting = replica->options.is_waiting; /* its ids mean nothing */
  MAP_NUMBER (map, id, is_waiting ? RAFT_ID_NONE : replica->identity.member);
  map_text (map, "name", name);
  map_text (map, "cluster_name", name);
  if (is_waiting) {
    map_text (map, "cluster", "");
    map_text (map, "cluster_id", "");
  } else {
    map_hash (map, "cluster", replica->identity.cluster);
    map_hash (map, "cluster_id", replica->identity.cluster);
  }
  map_number (map, "group", replica->options.group);
  map_number (map, "incarnation", replica->identity.incarnation);
  map_hash (map, "incarnation_id", replica->identity.incarnation);
  map_number (map, "protocol", replica->version.protocol);
  map_number (map, "features", replica->version.features);
  if (replica_features_holder (replica) != RAFT_ID_NONE) {
    map_number (map, "features_held_by", replica_features_holder (replica));
  }
}

static void map_queues (const struct replica *replica,
                        const struct raft_status *raft,
                        struct status_map *map) {
  const struct raft_limits *limits = &replica->options.limits;
  MAP_NUMBER (map, unapplied_bytes,
              raft->unapplied_bytes + replica_fair_queue_bytes (replica));
  MAP_NUMBER (map, unapplied_bytes_limit, limits->unapplied_bytes);
  MAP_NUMBER (map, pending_reads_limit, limits->reads);
  MAP_NUMBER (map, waiting_reads_limit, limits->waits);
  map_number (map, "messages_refused", replica->malformed);
  map_number (map, "messages_dropped", replica->dropped);
}

static void map_health (const struct replica *replica,
                        struct status_map *map) {
  MAP_BOOLEAN (map, apply_stalled, replica->stall.is_apply);
  MAP_BOOLEAN (map, sync_stalled, replica->stall.is_sync);
  map_number (map, "apply_age_us", replica->stall.apply_age);
}

/* Adds the most recent error or warning to the status page. */
static void map_last_error (const struct replica *replica,
                            struct status_map *map) {
  const struct replica_trouble *last = &replica->trouble;
  struct raft_buffer text;
  struct raft_trace trace;
  int status;
  if (last->kind == RAFT_TRACE_NONE) {
    return;
  }
  memset (&trace, 0, sizeof trace);
  trace.kind = last->kind;
  memcpy (trace.fields, last->fields, sizeof last->fields);
  trace.text = last->text.text[0] != '\0' ? last->text.text : NULL;
  raft_buffer_init (&text, replica->memory);
  status = raft_trace_text (&trace, &text);
  if (status == RAFT_OK) {
    status = wire_value_string (&map->values, (const char *)text.data,
                                text.size);
  }
  raft_buffer_free (&text);
  map_add (map, "last_error", status);
  map_number (map, "last_error_ms_ago",
              (replica->now - last->time) / RAFT_MILLISECOND);
  map_number (map, "last_error_age_us", replica->now - last->time);
}

static int end_public (struct status_map *map, struct raft_buffer *out) {
  struct raft_buffer whole;
  int status;
  raft_buffer_init (&whole, map->values.memory);
  status = map_end (map, &whole);
  if (status == RAFT_OK) {
    status = replica_privacy_status (
      (struct wire_view){ whole.data, whole.size }, out);
  }
  raft_buffer_free (&whole);
  return status;
}

int replica_status_encode (struct replica *replica,
                           const struct replica_caller *caller,
                           struct raft_buffer *out,
                           const struct replica_state_hash *state) {
  struct port_clock *clock = replica->options.clock;
  struct replica_facts facts = { .wall_s = clock->wall (clock) / RAFT_SECOND };
  struct raft_status raft;
  struct status_map map;
  raft_get_status (replica->raft, &raft);
  map_init (&map, replica->memory);
  map.facts = &facts;
  map_identity (replica, &map);
  map_raft (replica, &raft, &map);
  map_queues (replica, &raft, &map);
  replica_replies_map (replica, &map);
  replica_forwarding_map (replica, &map);
  replica_requests_map (replica, &raft, &map);
  replica_log_map (replica, &map);
  replica_snapshots_map (replica, &map);
  replica_machine_map (replica, &map);
  replica_upgrade_map (replica, &map);
  map_health (replica, &map);
  replica_probes_map (replica, &map);
  map_last_error (replica, &map);
  if (replica->options.describe != NULL) {
    replica->options.describe (replica->options.owner, &map);
  }
  if (state != NULL) {
    map_hash (&map, "state_hash", state->hash);
    map_number (&map, "state_hash_index", state->index);
  }
  replica_troubles_map (&map);
  return caller->is_trusted ? map_end (&map, out) : end_public (&map, out);
}
