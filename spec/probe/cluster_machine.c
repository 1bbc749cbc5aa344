/* SPDX-License-Identifier: MIT
**
** cluster_machine.c - the state machine of the test cluster. */

#include "spec/probe/cluster_machine.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/checksum.h"
#include "base/panic.h"
#include "bindings/compat.h"
#include "bindings/value/field.h"
#include "replica/checks.h"
#include "replica/host.h"
#include "replica/slow.h"
#include "wire/message.h"
#include "wire/upgrade.h"
#include "wire/value.h"

void raft_probe_cluster_machine (lua_State *L);

void raft_probe_cluster_machine (lua_State *L) {
  (void)L; /* nothing to add here: replica.c registers the Lua methods */
}

void cluster_machine_clear (struct cluster_member *member) {
  size_t i;
  for (i = 0; i < member->applied_count; i++) {
    free (member->applied[i].payload);
  }
  member->applied_count = 0;
}

static void add_applied (struct cluster_member *member,
                         const struct machine_entry *entry) {
  struct cluster_applied *applied;
  if (member->applied_count == member->applied_capacity) {
    member->applied_capacity = member->applied_capacity * 2 + 64;
    member->applied = realloc (member->applied, member->applied_capacity
                                                  * sizeof *applied);
    raft_assert (member->applied != NULL);
  }
  applied = &member->applied[member->applied_count++];
  applied->index = entry->index;
  applied->size = entry->payload_size;
  applied->payload = malloc (entry->payload_size + 1);
  raft_assert (applied->payload != NULL);
  memcpy (applied->payload, entry->payload, entry->payload_size);
}

/* Returns whether 'data' encodes a string that begins with 'word'. */
static bool begins_with (const uint8_t *data, size_t size, const char *word,
                         struct wire_value *value) {
  struct wire_cursor cursor = { data, size, 0 };
  return wire_cursor_next (&cursor, value) == RAFT_OK
         && value->type == WIRE_STRING && value->count >= strlen (word)
         && memcmp (value->data, word, strlen (word)) == 0;
}

static void put_big (struct raft_buffer *out, uint32_t bytes) {
  uint8_t *filler = malloc (bytes);
  raft_assert (filler != NULL);
  memset (filler, 'b', bytes);
  (void)wire_value_string (out, filler, bytes);
  free (filler);
}

static void answer_one (struct cluster_member *member,
                        const struct machine_entry *entry, bool is_apply,
                        struct raft_buffer *out,
                        struct machine_result *result) {
  struct wire_value value;
  uint64_t count = member->applied_count;
  result->status = RAFT_OK;
  result->offset = out->size;
  if (begins_with (entry->payload, entry->payload_size, "fail", &value)
      || begins_with (entry->payload, entry->payload_size, "refused(",
                      &value)) {
    result->status = RAFT_EAPPLY_FAILED;
    (void)wire_value_string (out, value.data, value.count);
  } else if (is_apply
             && begins_with (entry->payload, entry->payload_size, "who",
                             &value)) {
    (void)wire_value_string (out, entry->client, entry->client_size);
  } else if (is_apply
             && begins_with (entry->payload, entry->payload_size, "big",
                             &value)) {
    put_big (out, value.count * 1000);
  } else {
    if (is_apply && member->skew_from != 0
        && entry->index >= member->skew_from) {
      count += 1000000;
    }
    (void)wire_value_unsigned (out, count);
  }
  result->size = out->size - result->offset;
}

/* Returns the topic that a digit after four letters names; 0: none. All topics
** but "any" are in one bucket of the member's table. */
static uint64_t topic_of (const struct wire_value *value) {
  uint64_t digit = value->count == 5 ? (uint64_t)(value->data[4] - '0') : 0;
  return digit == MACHINE_TOPIC_ANY ? digit : digit << 32;
}

/* The commands "wakeN" and "doneN" wake topic N. */
static void maybe_wake (const struct machine_entry *entry,
                        struct machine_signals *signals) {
  struct wire_value value;
  if (begins_with (entry->payload, entry->payload_size, "wake", &value)
      || begins_with (entry->payload, entry->payload_size, "done", &value)) {
    uint64_t topic = topic_of (&value);
    (void)raft_buffer_append (&signals->woken, &topic, sizeof topic);
  }
}

static bool is_done (const struct cluster_member *member) {
  struct wire_value value;
  size_t count = member->applied_count;
  return count > 0
         && begins_with (member->applied[count - 1].payload,
                         member->applied[count - 1].size, "done", &value);
}

/* The query "waitN" waits for topic N, unless the last command was "done…". */
static void perform_query (struct cluster_member *member,
                           struct machine_request *request) {
  const struct machine_entry *entry = &request->entries[0];
  struct wire_value value;
  member->queries++;
  request->took_us = member->query_us;
  request->idle_us = member->query_idle_us;
  answer_one (member, entry, false, &request->bytes, &request->results[0]);
  if (member->is_restoring) {
    request->results[0].status = RAFT_EAPPLY_FAILED; /* it has half a state */
  } else if (begins_with (entry->payload, entry->payload_size, "wait", &value)
             && !is_done (member)) {
    request->signals.topic = topic_of (&value);
  }
}

static void perform_apply (struct cluster_member *member,
                           struct machine_request *request) {
  size_t i;
  request->status = member->machine_fails;
  for (i = 0; i < request->entry_count && request->status == RAFT_OK; i++) {
    add_applied (member, &request->entries[i]);
    maybe_wake (&request->entries[i], &request->signals);
    answer_one (member, &request->entries[i], true, &request->bytes,
                &request->results[i]);
  }
}

static uint64_t state_hash (const struct cluster_member *member) {
  uint64_t hash = 0;
  size_t i;
  for (i = 0; i < member->applied_count; i++) {
    hash = raft_checksum (member->applied[i].payload,
                          member->applied[i].size, raft_mix (hash + 1));
  }
  return hash;
}

/* ---- snapshots --------------------------------------------------------- */

/* Bytes per snapshot piece; so few that even a short state has several
** pieces. */
#define IMAGE_PIECE ((size_t)100)

/* Encodes the state: for each applied command, its log index and its size (8
** bytes each), and then its bytes. */
static void take_image (struct cluster_member *member) {
  member->image.size = 0;
  member->image_at = 0;
  for (size_t i = 0; i < member->applied_count; i++) {
    const struct cluster_applied *applied = &member->applied[i];
    uint8_t head[16];
    raft_store_u64 (head, applied->index);
    raft_store_u64 (head + 8, applied->size);
    (void)raft_buffer_append (&member->image, head, sizeof head);
    (void)raft_buffer_append (&member->image, applied->payload,
                              applied->size);
  }
}

static enum machine_evidence evidence_of (const struct cluster_member *member) {
  return member->image_hash != 0 ? MACHINE_EVIDENCE_WEAK
                                 : MACHINE_EVIDENCE_NONE;
}

static void pull_piece (struct cluster_member *member,
                        struct machine_request *request) {
  size_t left = member->image.size - member->image_at;
  size_t size = left < IMAGE_PIECE ? left : IMAGE_PIECE;
  if (member->pull_fails_in == 1) {
    request->status = RAFT_EAPPLY_FAILED;
  }
  member->pull_fails_in -= member->pull_fails_in > 0;
  (void)raft_buffer_append (&request->bytes,
                            member->image.data + member->image_at, size);
  request->hash = member->image_hash;
  /* Pretend that a test restore of the snapshot drops the last decimal digit of
  ** the state's hash. Members whose hashes differ only in that digit thus act
  ** like members with equal states that are encoded differently. */
  request->state.restored_hash
    = request->state.must_normalise ? member->image_hash / 10 : 0;
  request->state.evidence = evidence_of (member);
  member->image_at += size;
}

static void put_image (struct cluster_member *member) {
  const uint8_t *at = member->image.data;
  const uint8_t *end = at + member->image.size;
  while (member->image.size > 0 && at < end) {
    struct machine_entry entry = { 0 };
    entry.index = raft_load_u64 (at);
    entry.payload_size = (size_t)raft_load_u64 (at + 8);
    entry.payload = at + 16;
    at += 16 + entry.payload_size;
    add_applied (member, &entry);
  }
}

static void perform_image (struct cluster_member *member,
                           struct machine_request *request) {
  if (member->machine_bare) {
    request->status = RAFT_ENO_METHOD;
    return;
  }
  request->state.pause_us = member->copy_us;
  member->is_restoring = request->operation == MACHINE_PUSH;
  switch (request->operation) {
    case MACHINE_SNAPSHOT: take_image (member); break;
    case MACHINE_PULL: pull_piece (member, request); break;
    case MACHINE_PUSH:
      (void)raft_buffer_append (&member->image, request->entries[0].payload,
                                request->entries[0].payload_size);
      break;
    case MACHINE_RESTORED: put_image (member); break;
    default:
      if (request->operation == MACHINE_RESTORE) {
        cluster_machine_clear (member);
      }
      member->image.size = 0;
      break;
  }
}

int cluster_snapshot (struct cluster *cluster, raft_id id, bool is_by_product) {
  static const uint8_t request[] = "\x94\x00\x01\xa8snapshot\x90";
  struct wire_view bytes = { request, sizeof request - 1 };
  struct cluster_member *member = &cluster->members[id];
  struct raft_guard guard;
  volatile int status = RAFT_ECLOSED;
  if (member->state != CLUSTER_UP) {
    return RAFT_ECLOSED;
  }
  if (is_by_product) {
    CLUSTER_CALL (cluster, guard, status = replica_snapshot (member->replica));
  } else {
    cluster->own_error = RAFT_OK;
    status = cluster_request (cluster, id, CLUSTER_OWN, &bytes, true);
    status = status == RAFT_OK ? cluster->own_error : status;
    cluster_hang_up (cluster, id, CLUSTER_OWN);
  }
  cluster_settle (cluster);
  return status;
}

/* Answers MACHINE_OPEN for a machine whose source text a spec has set
** (cluster:set_source). Reports the hash of that text, and a map of the code
** (wire/machine_version.h) that has the text in its field "name". */
static void report_source (const struct cluster_member *member,
                           struct machine_request *request) {
  size_t size = strlen (member->source);
  request->hash = raft_checksum (member->source, size, 0);
  (void)wire_value_map (&request->bytes, 1);
  (void)wire_value_string (&request->bytes, "name", 4);
  (void)wire_value_string (&request->bytes, member->source, size);
}

/* Adds a request to 'performed', unless it repeats the previous one. */
static void note_request (struct cluster_member *member,
                          enum machine_operation operation) {
  static const char *const names[] = {
    " open", " apply", " query", " digest", " snapshot", " pull", " drop",
    " restore", " push", " restored", " prepare", " switch", " discard",
    " close", " preflight"
  };
  char *all = member->performed;
  const char *last = strrchr (all, ' ');
  size_t size = strlen (all);
  if (last == NULL || strcmp (last, names[operation]) != 0) {
    (void)snprintf (all + size, sizeof member->performed - size, "%s",
                    names[operation]);
  }
}

/* The query "runaway…" writes to the state, and spoils the machine. Returns
** whether the request has failed because of that. */
static bool is_refused_as_spoiled (struct cluster_member *member,
                                   struct machine_request *request) {
  enum machine_operation operation = request->operation;
  struct wire_value value;
  if (member->is_spoiled
      && (operation == MACHINE_OPEN || operation == MACHINE_RESTORE)) {
    member->is_spoiled = false;
    cluster_machine_clear (member);
  } else if (member->is_spoiled && operation == MACHINE_SWITCH) {
    member->is_spoiled = false;
    free (member->applied[--member->applied_count].payload);
  } else if (!member->is_spoiled && operation == MACHINE_QUERY
             && begins_with (request->entries->payload,
                             request->entries->payload_size, "runaway",
                             &value)) {
    member->is_spoiled = true;
    add_applied (member, request->entries);
    request->took_us = member->query_us;
  }
  request->is_spoiled = member->is_spoiled;
  if (!member->is_spoiled || operation == MACHINE_PULL
      || operation == MACHINE_DROP || operation == MACHINE_DISCARD) {
    return false;
  }
  request->state.should_retry = operation == MACHINE_SNAPSHOT;
  request->status
    = operation == MACHINE_SNAPSHOT ? RAFT_EAPPLY_FAILED : RAFT_ENOMEM;
  if (request->is_cancelled) {
    request->status = RAFT_ECANCELLED;
  }
  return true;
}

void cluster_machine_perform (struct cluster_member *member,
                              struct machine_request *request) {
  note_request (member, request->operation);
  if (is_refused_as_spoiled (member, request)) {
    return;
  }
  request->status = RAFT_OK;
  request->signals.has_ticks = member->has_ticks;
  request->signals.next_tick_us = 10 * RAFT_MILLISECOND;
  switch (request->operation) {
    case MACHINE_OPEN:
      member->is_restoring = false;
      request->held_index = member->held_index;
      request->held_version = member->held_version;
      if (member->machine_keeps && member->applied_count > 0) {
        request->held_index
          = member->applied[member->applied_count - 1].index;
      }
      request->hash = 7;
      if (member->lacks_file && request->version.number == 0) {
        request->status = RAFT_ENOT_FOUND;
      } else if (member->source[0] != '\0') {
        report_source (member, request);
      }
      memcpy (request->vm, member->vm, sizeof request->vm);
      break;
    case MACHINE_APPLY:
      perform_apply (member, request);
      for (size_t i = 0; i < request->entry_count; i++) {
        request->results[i].took_ns = member->command_us * 1000;
      }
      break;
    case MACHINE_QUERY:
      perform_query (member, request);
      break;
    case MACHINE_DIGEST:
      request->hash = state_hash (member);
      break;
    case MACHINE_CLOSE:
      break;
    default:
      perform_image (member, request);
      break;
  }
}

int cluster_status_push (lua_State *L, const struct cluster_member *member) {
  static const char *const roles[]
    = { "", "follower", "pre_candidate", "candidate", "leader" };
  struct replica_status status;
  if (member->replica == NULL) {
    return 0;
  }
  replica_get_status (member->replica, &status);
  lua_newtable (L);
  field_set_string (L, "role", roles[status.raft.role]);
  field_set_number (L, "term", status.raft.term);
  field_set_number (L, "vote", status.raft.vote);
  field_set_number (L, "leader", status.raft.leader);
  field_set_number (L, "commit", status.raft.commit);
  field_set_number (L, "applied", status.applied);
  field_set_number (L, "last", status.raft.last);
  field_set_number (L, "stable", status.raft.stable);
  field_set_number (L, "first_cached", status.raft.first_cached);
  field_set_number (L, "sessions", status.sessions);
  field_set_number (L, "session_bytes", status.session_bytes);
  field_set_number (L, "pending_proposals", status.pending_proposals);
  field_set_number (L, "pending_reads", status.pending_reads);
  field_set_number (L, "compared", status.hash_index);
  field_set_number (L, "base", status.raft.base);
  field_set_boolean (L, "awaits_snapshot", status.raft.awaits_snapshot);
  field_set_number (L, "snapshot", status.snapshot);
  field_set_number (L, "queries_run", member->queries);
  field_set_number (L, "blocks_sent", member->blocks);
  field_set_number (L, "messages_sent", member->messages);
  field_set_number (L, "snapshots_taken", status.snapshots_taken);
  field_set_boolean (L, "stalled", status.stalled);
  field_set_number (L, "syncs", status.wal.syncs);
  field_push_hex (L, status.result_hash);
  lua_setfield (L, -2, "result_hash");
  return 1;
}

/* ---- methods with which specs configure the machine -------------------- */

/* Sets whether a member's state machine lacks support for snapshots. */
static int cluster_l_bare_machine (lua_State *L) {
  cluster_member_at (L, 2)->machine_bare = lua_toboolean (L, 3);
  return 0;
}

/* cluster:fail_pull (id, n): reading the nth piece of a snapshot fails. */
static int cluster_l_fail_pull (lua_State *L) {
  cluster_member_at (L, 2)->pull_fails_in = (size_t)luaL_checknumber (L, 3);
  return 0;
}

static int cluster_l_keep_machine (lua_State *L) {
  cluster_member_at (L, 2)->machine_keeps = lua_toboolean (L, 3);
  return 0;
}

/* cluster:set_held (id, index, version): what opened () reports from now on. */
static int cluster_l_set_held (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  member->held_index = (raft_index)luaL_checknumber (L, 3);
  member->held_version = (uint64_t)luaL_checknumber (L, 4);
  return 0;
}

static int cluster_l_set_ticks (lua_State *L) {
  cluster_member_at (L, 2)->has_ticks = lua_toboolean (L, 3);
  return 0;
}

static int cluster_l_lose_file (lua_State *L) {
  cluster_member_at (L, 2)->lacks_file = true;
  return 0;
}

/* cluster:performed (id) returns what the machine has done since the last call,
** such as "restore push restored". */
static int cluster_l_performed (lua_State *L) {
  char *all = cluster_member_at (L, 2)->performed;
  lua_pushstring (L, all[0] != '\0' ? all + 1 : "");
  all[0] = '\0';
  return 1;
}

/* cluster:flush_late (id, us): the member ends a turn of its loop that has
** taken so long. No timer fires. */
static int cluster_l_flush_late (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  struct raft_guard guard;
  member->cluster->now += (raft_time)luaL_checknumber (L, 3);
  CLUSTER_CALL (member->cluster, guard, replica_flush (member->replica));
  return 0;
}

/* cluster:should_cancel (id, us) returns whether the member would cut off the
** query that its held machine has got, after it has run for so long. If so,
** the query is cancelled. */
static int cluster_l_should_cancel (lua_State *L) {
  const struct cluster_member *member = cluster_member_at (L, 2);
  raft_time ran_us = (raft_time)luaL_checknumber (L, 3);
  struct machine_request *query = member->requests[0];
  query->is_cancelled = replica_should_cancel (member->replica, query, ran_us);
  lua_pushboolean (L, query->is_cancelled);
  return 1;
}

static int cluster_l_set_command_us (lua_State *L) {
  cluster_member_at (L, 2)->command_us = (uint32_t)luaL_checknumber (L, 3);
  return 0;
}

static int cluster_l_report_space (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  uint64_t bytes = (uint64_t)luaL_checknumber (L, 3);
  struct raft_guard guard;
  CLUSTER_CALL (member->cluster, guard,
                replica_on_free_space (member->replica, bytes));
  return 0;
}

static int cluster_l_skew (lua_State *L) {
  cluster_member_at (L, 2)->skew_from = (raft_index)luaL_checknumber (L, 3);
  return 0;
}

static int cluster_l_set_image_hash (lua_State *L) {
  cluster_member_at (L, 2)->image_hash = (uint64_t)luaL_checknumber (L, 3);
  return 0;
}

static int cluster_l_set_copy_us (lua_State *L) {
  cluster_member_at (L, 2)->copy_us = (raft_time)luaL_checknumber (L, 3);
  return 0;
}

static int cluster_l_set_query_us (lua_State *L) {
  cluster_member_at (L, 2)->query_us = (raft_time)luaL_checknumber (L, 3);
  cluster_member_at (L, 2)->query_idle_us = (raft_time)luaL_optnumber (L, 4, 0);
  return 0;
}

static int cluster_l_set_vm (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  (void)snprintf (member->vm, sizeof member->vm, "%s",
                  luaL_checkstring (L, 3));
  return 0;
}

/* cluster:set_source (id, text): from its next start the member's machine has a
** source file, so that a leader can write version 1. The text only identifies
** the code; it does not affect any result. */
static int cluster_l_set_source (lua_State *L) {
  struct cluster_member *member = cluster_member_at (L, 2);
  (void)snprintf (member->source, sizeof member->source, "%s",
                  luaL_checkstring (L, 3));
  return 0;
}

/* cluster:fail_machine (id): from now on, the member's state machine reports a
** lack of memory when it applies commands. */
static int cluster_l_fail_machine (lua_State *L) {
  cluster_member_at (L, 2)->machine_fails = RAFT_ENOMEM;
  return 0;
}

/* cluster:report (from, to, term, subject, hash, error, text) sends a message
** of wire/upgrade.h in the name of member 'from'. */
static int cluster_l_report (lua_State *L) {
  struct cluster_member *from = cluster_member_at (L, 2);
  struct cluster_member *to = cluster_member_at (L, 3);
  struct wire_upgrade_report report = { 0 };
  struct raft_buffer out;
  struct raft_slice bytes;
  struct wal_position position;
  luaL_argcheck (L, from->replica != NULL, 2, "the member is down");
  position = replica_position (from->replica);
  report.term = (raft_term)luaL_checknumber (L, 4);
  report.subject = (enum wire_upgrade_subject)luaL_checkinteger (L, 5);
  report.hash = (uint64_t)luaL_checknumber (L, 6);
  report.error = (uint64_t)luaL_checknumber (L, 7);
  report.text.data
    = (const uint8_t *)luaL_checklstring (L, 8, &report.text.size);
  raft_buffer_init (&out, &raft_memory_plain);
  if (wire_upgrade_encode (&out, 0, from->id, to->id, &report) == RAFT_OK
      && wire_message_add_position (&out, position.start, position.batch)
           == RAFT_OK
      && raft_slice_copy (&raft_memory_plain, out.data, out.size, &bytes)
           == RAFT_OK) {
    from->net.send (&from->net, to->id, NET_NORMAL, bytes);
  }
  raft_buffer_free (&out);
  return 0;
}

void cluster_machine_add_methods (lua_State *L) {
  static const luaL_Reg methods[] = {
    { "bare_machine", cluster_l_bare_machine },
    { "fail_pull", cluster_l_fail_pull },
    { "keep_machine", cluster_l_keep_machine },
    { "set_held", cluster_l_set_held },
    { "set_ticks", cluster_l_set_ticks },
    { "lose_file", cluster_l_lose_file },
    { "performed", cluster_l_performed },
    { "flush_late", cluster_l_flush_late },
    { "should_cancel", cluster_l_should_cancel },
    { "set_command_us", cluster_l_set_command_us },
    { "report_space", cluster_l_report_space },
    { "skew", cluster_l_skew },
    { "set_image_hash", cluster_l_set_image_hash },
    { "set_copy_us", cluster_l_set_copy_us },
    { "set_query_us", cluster_l_set_query_us },
    { "set_vm", cluster_l_set_vm },
    { "report", cluster_l_report },
    { "set_source", cluster_l_set_source },
    { "fail_machine", cluster_l_fail_machine },
    { NULL, NULL }
  };
  luaL_setfuncs (L, methods, 0);
}
