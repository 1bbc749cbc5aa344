/* SPDX-License-Identifier: MIT
**
** bootstrap.c - creates the directory of an initial member, or of a member that
** joins later.
**
** The first members write their logs separately, before they can talk, and must
** still agree on the first entry. So that entry is computed from the initial
** configuration alone. If a cluster's first member is created a second time, it
** begins a new cluster at the old address. This file stops it when a later
** member of the old cluster connects.
**
** Rule: entry 1 has the same bytes on every member, and the cluster's id is the
**       hash of that entry. A member that joins gets entry 1 from the cluster,
**       and all later entries through normal replication. Every member and
**       every snapshot keeps a copy of entry 1, because compaction removes it
**       from the log. */

#include "replica/directory.h"
#include "replica/internal.h"
#include "replica/members/internal.h"
#include "replica/replies/replies.h"

/* Returns a random number that is not 0, and below 2^53 so that every Lua can
** represent it. */
static uint64_t init_draw (struct port_clock *clock) {
  uint64_t drawn = clock->random (clock) >> 11;
  return drawn != 0 ? drawn : 1;
}

static int init_entry (const struct wal_options *options, raft_id id,
                       const struct wire_configuration *value,
                       struct wal_identity *identity,
                       struct raft_slice *entry, struct raft_detail *detail) {
  struct raft_buffer bytes;
  int status;
  if (wire_configuration_find (value, id) == NULL) {
    return raft_fail (detail, RAFT_EINVALID, "expected the id of one of the "
                      "%u members, got %llu", (unsigned)value->member_count,
                      (unsigned long long)id);
  }
  raft_buffer_init (&bytes, options->memory);
  status = wire_first_entry (&bytes, 0, value, &identity->cluster, detail);
  if (status == RAFT_OK) {
    status = raft_slice_copy (options->memory, bytes.data, bytes.size,
                              entry);
  }
  if (status == RAFT_ENOMEM) {
    raft_fail (detail, status, "out of memory");
  }
  raft_buffer_free (&bytes);
  identity->member = id;
  identity->incarnation = init_draw (options->clock);
  return status;
}

int replica_init (const struct wal_options *options, raft_id id,
                  const struct wire_configuration *value,
                  void (*done) (void *owner, int status,
                                const struct raft_detail *detail)) {
  struct wal_identity identity;
  struct raft_slice entry = raft_slice_borrowed (NULL, 0);
  struct raft_detail detail;
  int status = init_entry (options, id, value, &identity, &entry, &detail);
  if (status == RAFT_OK) {
    status = wal_init (options, &identity, entry, done);
    raft_fail (&detail, status, "%s", raft_error_text (status));
  }
  raft_slice_release (&entry);
  if (status != RAFT_OK) {
    done (options->owner, status, &detail);
  }
  return status;
}

/* ---- joining a cluster --------------------------------------------------- */

static int join_identity (raft_id id, struct raft_slice first,
                          struct wal_identity *identity,
                          struct raft_detail *detail) {
  struct wire_configuration value;
  struct wire_entry entry;
  struct wire_view payload;
  int status = wire_entry_decode (first.data, first.size, &entry);
  if (status != RAFT_OK || entry.kind != RAFT_ENTRY_CONFIGURATION
      || entry.index != 1 || entry.group != 0
      || first.size != WIRE_ENTRY_HEAD + (size_t)entry.payload_size
      || !wire_entry_is_intact (&entry)) {
    return raft_fail (detail, RAFT_EMALFORMED, "expected the first entry of "
                      "a cluster's log");
  }
  payload.data = entry.payload;
  payload.size = entry.payload_size;
  status = wire_configuration_decode (payload, &value, detail);
  if (status == RAFT_OK && id <= value.used) {
    return raft_fail (detail, RAFT_EINVALID, "expected an id above %llu, "
                      "that of the last of the first members, got %llu",
                      (unsigned long long)value.used,
                      (unsigned long long)id);
  }
  identity->cluster
    = wire_cluster_id ((struct wire_view){ first.data, first.size });
  return status;
}

int replica_join (const struct wal_options *options, raft_id id,
                  struct raft_slice first,
                  void (*done) (void *owner, int status,
                                const struct raft_detail *detail)) {
  struct wal_identity identity = { .member = id };
  struct raft_detail detail;
  int status = join_identity (id, first, &identity, &detail);
  if (status == RAFT_OK) {
    identity.incarnation = init_draw (options->clock);
    status = wal_init (options, &identity, first, done);
    raft_fail (&detail, status, "%s", raft_error_text (status));
  }
  if (status != RAFT_OK) {
    done (options->owner, status, &detail);
  }
  return status;
}

/* ---- entry 1 for joining members ----------------------------------------- */

struct raft_slice replica_first_entry (const struct replica *replica) {
  return replica->members->first;
}

int replica_store_first_entry (struct replica *replica,
                               struct raft_slice entry) {
  if (replica->members->first.data != NULL) {
    return RAFT_OK; /* entry 1 is known from a snapshot */
  }
  return raft_slice_copy (replica->memory, entry.data, entry.size,
                          &replica->members->first);
}

void replica_answer_first_entry (struct replica *replica,
                                 const struct replica_caller *caller) {
  const struct raft_slice *first = &replica->members->first;
  int status;
  if (first->data == NULL) {
    replica_answer_error (replica, caller, RAFT_EBUSY,
                          "nothing is committed here yet, try again later");
    return;
  }
  status = wire_value_binary (replica_answer_begin (replica), first->data,
                              first->size);
  replica_answer_end (replica, caller, status);
}

/* ---- a second founder ---------------------------------------------------- */

bool replica_is_twin_cluster (const struct replica *replica, uint64_t cluster) {
  uint64_t differing = cluster ^ replica->identity.cluster;
  return differing != 0 && (differing & WIRE_UNSALTED_BITS) == 0;
}

/* Returns whether this member has made its cluster with a salt, or has always
** been its only member. */
static bool is_founder (const struct replica *replica) {
  const struct raft_slice *first = &replica->members->first;
  struct wire_configuration value;
  struct wire_entry entry;
  return first->data != NULL
         && wire_entry_decode (first->data, first->size, &entry) == RAFT_OK
         && (entry.random != 0
             || replica->members->configuration.used
                  == replica->identity.member)
         && wire_configuration_decode (
              (struct wire_view){ entry.payload, entry.payload_size }, &value,
              NULL) == RAFT_OK
         && value.members[0].id == replica->identity.member;
}

/* The cluster that has used more ids counts as the real one. A greeting without
** an address is a joiner's, which dials even a founder that has left. */
bool replica_maybe_stop_founder (struct replica *replica,
                                 const struct wire_greeting *greeting) {
  struct raft_detail why;
  if (!replica_is_twin_cluster (replica, greeting->cluster)
      || greeting->member <= replica->members->configuration.used
      || greeting->address[0] == '\0' || !is_founder (replica)) {
    return false;
  }
  (void)raft_fail (&why, RAFT_EWIPED, "member %llu at %s expects another "
                   "cluster here: this directory was made anew. Join that "
                   "cluster with an empty directory, or stop that member",
                   (unsigned long long)greeting->member, greeting->address);
  replica_stop (replica, RAFT_EWIPED, why.text);
  return true;
}

/* A joiner does not follow the new founder by itself. The repetition may be a
** mistake, and the cluster that prepared the joiner may still want it. */
void replica_advise_joiner (const struct replica *replica,
                            const struct wire_greeting *greeting,
                            struct raft_detail *why) {
  struct raft_detail what = *why;
  bool is_joiner = !replica_is_member (replica, replica->identity.member);
  if (replica_is_twin_cluster (replica, greeting->cluster)
      && is_joiner != (greeting->address[0] == '\0')) {
    (void)raft_fail (why, RAFT_EWRONG_CLUSTER, "%s: create was repeated. If "
                     "on purpose, remove member %llu, and join with a new id "
                     "and directory", what.text,
                     (unsigned long long)(is_joiner ? replica->identity.member
                                                    : greeting->member));
  }
}
