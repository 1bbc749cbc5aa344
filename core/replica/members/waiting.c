/* SPDX-License-Identifier: MIT
**
** waiting.c - lets a host that has no log yet answer status and /health.
**
** With --peers, such a host waits until it can join a cluster or bootstrap one,
** and its peers and operators must be able to query it meanwhile. So its
** program (member/node/peers) runs a temporary member on a scratch directory,
** with the option 'is_waiting'. The program makes all decisions, and this file
** only passes data between it and the status:
**
**   show   [reason, founding]   the keys waiting_for and founding
**   greet  ["host:port"]        counts as a greeting of the member at that
**                               address, and is answered like 'status'
**   bootstrap  []               is counted in the key bootstrap_requests, which
**                               the program watches
**
** A member with the option 'has_peers' serves 'show' and 'greet' too. It
** ignores the address, and shows what its program has found out about the
** peers:
**
**   show   [other_cluster, list_mismatch, list_mismatch_us]   false: absent
**
** Rule: only a caller that could be a member may greet, because a greeting
**       prevents a bootstrap, and makes the host look at the sender's cluster.
** Rule: it connects to no member, and drops each greeting without a refusal.
**       Refusals by two empty hosts would stop the only survivor (is_shut_out).
** Rule: a status that is made after the answer to 'show' has the new values. */

#include <string.h>

#include "replica/common/status_map.h"
#include "replica/internal.h"
#include "replica/members/internal.h"
#include "replica/replies/replies.h"

void replica_admin_show (struct replica *replica,
                         const struct replica_caller *caller,
                         struct wire_view params) {
  struct replica_waiting *waiting = &replica->members->waiting;
  struct raft_slice shown;
  int status = RAFT_ENO_METHOD;
  if (replica->options.is_waiting || replica->options.has_peers) {
    status = raft_slice_copy (replica->memory, params.data, params.size,
                              &shown);
  }
  if (status != RAFT_OK) {
    replica_answer_error (replica, caller, status, NULL);
    return;
  }
  raft_slice_release (&waiting->shown);
  waiting->shown = shown;
  replica_answer_number (replica, caller, 0);
}

void replica_admin_bootstrap (struct replica *replica,
                              const struct replica_caller *caller,
                              struct wire_view params) {
  (void)params;
  if (!replica->options.is_waiting) {
    replica_answer_error (replica, caller, RAFT_EEXISTS,
                          "this host has a log, so a cluster exists");
    return;
  }
  replica_answer_number (replica, caller,
                         ++replica->members->waiting.bootstraps);
}

void replica_waiting_on_greeting (struct replica *replica,
                                  const struct wire_greeting *greeting) {
  struct replica_waiting *waiting = &replica->members->waiting;
  raft_assert (replica->options.is_waiting);
  waiting->greetings++;
  memcpy (waiting->greeter, greeting->address, sizeof waiting->greeter);
}

const char *replica_waiting_refusal (const struct replica *replica,
                                     struct raft_detail *why) {
  const struct raft_slice *shown = &replica->members->waiting.shown;
  struct wire_cursor cursor = { shown->data, shown->size, 0 };
  struct wire_view reason = { (const uint8_t *)"", 0 };
  uint32_t count;
  if (wire_cursor_array (&cursor, &count) == RAFT_OK) {
    (void)wire_cursor_string (&cursor, &reason);
  }
  (void)raft_fail (why, RAFT_OK, "this host has no log yet, and waits for its "
                   "peers%s%.*s", reason.size > 0 ? ": " : "", (int)reason.size,
                   (const char *)reason.data);
  return why->text;
}

int replica_waiting_on_greet (struct replica *replica,
                              const struct raft_client *client,
                              struct wire_view params,
                              struct raft_detail *why) {
  struct replica_waiting *waiting = &replica->members->waiting;
  struct wire_cursor cursor = { params.data, params.size, 0 };
  struct wire_member sender;
  struct wire_view address;
  uint32_t count;
  int status;
  if (wire_cursor_array (&cursor, &count) != RAFT_OK || count != 1
      || wire_cursor_string (&cursor, &address) != RAFT_OK) {
    return raft_fail (why, RAFT_EMALFORMED, "greet: expected [\"host:port\"]");
  }
  if (client->access != RAFT_ACCESS_OPEN && !client->has_any_id) {
    (void)raft_fail (why, RAFT_EDENIED, "greet: expected a member's "
                     "certificate for any id");
    replica_trace_denial (replica, why->text);
    return RAFT_EDENIED;
  }
  raft_zero (&sender, sizeof sender);
  status = replica_admin_copy_address (address, &sender, why);
  if (status == RAFT_OK && replica->options.is_waiting) {
    waiting->greetings++;
    memcpy (waiting->greeter, sender.address, sizeof waiting->greeter);
  }
  return status;
}

/* Adds the param 'place' of the latest 'show' under 'key', unless it is false.
** Returns its encoded value, which is empty if there is none. */
static struct wire_view map_shown (const struct replica *replica,
                                   struct status_map *map, uint32_t place,
                                   const char *key) {
  static const uint8_t absent = 0xc2; /* false in MessagePack */
  const struct replica_waiting *waiting = &replica->members->waiting;
  struct wire_cursor cursor = { waiting->shown.data, waiting->shown.size, 0 };
  struct wire_view value;
  uint32_t count = 0;
  (void)wire_cursor_array (&cursor, &count);
  for (uint32_t i = 0;
       i < count && wire_cursor_value (&cursor, &value) == RAFT_OK; i++) {
    if (i == place && value.data[0] != absent) {
      map_add (map, key,
               raft_buffer_append (&map->values, value.data, value.size));
      return value;
    }
  }
  return (struct wire_view){ NULL, 0 };
}

void replica_list_map (const struct replica *replica, struct status_map *map) {
  map->facts->other_cluster
    = map_text_of (map_shown (replica, map, 0, "other_cluster"));
  map->facts->list_mismatch
    = map_text_of (map_shown (replica, map, 1, "list_mismatch"));
  map->facts->list_mismatch_us
    = map_number_of (map_shown (replica, map, 2, "list_mismatch_us"));
}

void replica_waiting_map (const struct replica *replica,
                          struct status_map *map) {
  const struct replica_waiting *waiting = &replica->members->waiting;
  raft_assert (replica->members->dialled.count == 0);
  map->facts->is_waiting = true;
  map->facts->waiting_for
    = map_text_of (map_shown (replica, map, 0, "waiting_for"));
  (void)map_shown (replica, map, 1, "founding");
  map_number (map, "greetings_dropped", waiting->greetings);
  map_text (map, "greeted_by", waiting->greeter);
  map_number (map, "bootstrap_requests", waiting->bootstraps);
  map_add (map, "members", wire_value_array (&map->values, 0));
}
