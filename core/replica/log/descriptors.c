/* SPDX-License-Identifier: MIT
**
** descriptors.c - lets disk requests wait while no file descriptor is free.
**
** A failed disk request usually stops the member, but a lack of descriptors
** passes and damages nothing. So this file wraps the disk, holds back a request
** that has failed for that reason, and submits it again later. descriptors.h
** has the rules. */

#include "replica/log/descriptors.h"

#include "replica/internal.h"
#include "replica/log/internal.h"

#define RETRY_US (100 * RAFT_MILLISECOND)
#define QUIET_US (60 * RAFT_SECOND)

static struct descriptors_slot *slot_of (struct replica_descriptors *self,
                                         const struct fs_request *request) {
  struct descriptors_slot *slot = self->slots;
  while (slot->request != request) {
    slot++;
    raft_assert (slot < self->slots + DESCRIPTORS_REQUESTS);
  }
  return slot;
}

static void maybe_warn (struct replica_descriptors *self) {
  struct replica *replica = self->replica;
  if (replica->now >= self->quiet_until) {
    self->quiet_until = replica->now + QUIET_US;
    replica_trace_text (replica, RAFT_TRACE_WARNING, 0, 0,
                        "no file descriptor is free, so the log and snapshots "
                        "wait: raise ulimit -n, or lower the limit "
                        "connections");
  }
}

static void complete (struct descriptors_slot *slot) {
  struct fs_request *request = slot->request;
  request->done = slot->done;
  request->owner = slot->owner;
  slot->request = NULL;
  request->done (request);
}

static void on_done (struct fs_request *request) {
  struct replica_descriptors *self = request->owner;
  struct descriptors_slot *slot = slot_of (self, request);
  struct replica *replica = self->replica;
  if (request->status != RAFT_EOVERLOADED) {
    complete (slot);
    return;
  }
  replica_enter (replica);
  if (replica->state == REPLICA_OPENING) {
    /* The start would take the file for damaged, and do without it. */
    replica_stop (replica, RAFT_EOVERLOADED, "expected a free file descriptor "
                  "for the member's files, got none: raise ulimit -n");
  } else if (replica->state == REPLICA_OPEN) {
    maybe_warn (self);
    slot->is_waiting = !request->never_waits;
  }
  if (!slot->is_waiting) {
    complete (slot);
  } else if (self->retry_at == RAFT_TIME_MAX) {
    self->retry_at = replica->now + RETRY_US;
  }
  replica_leave (replica);
}

static void submit (struct port_fs *port, struct fs_request *request) {
  struct replica_descriptors *self = (struct replica_descriptors *)port;
  if (fs_needs_descriptor (request->operation)) {
    *slot_of (self, NULL)
      = (struct descriptors_slot){ .request = request, .done = request->done,
                                   .owner = request->owner };
    request->done = on_done;
    request->owner = self;
  }
  self->below->submit (self->below, request);
}

void replica_descriptors_init (struct replica_descriptors *self) {
  self->port.submit = submit;
  self->retry_at = RAFT_TIME_MAX;
}

struct port_fs *replica_descriptors_wrap (struct replica *replica) {
  struct replica_descriptors *self = &replica->log->descriptors;
  self->replica = replica;
  self->below = replica->options.fs;
  self->port.read_ahead_bytes = self->below->read_ahead_bytes;
  return &self->port;
}

void replica_descriptors_retry (struct replica *replica) {
  struct replica_descriptors *self = &replica->log->descriptors;
  self->retry_at = RAFT_TIME_MAX;
  for (size_t i = 0; i < DESCRIPTORS_REQUESTS; i++) {
    struct descriptors_slot *slot = &self->slots[i];
    if (slot->is_waiting) {
      slot->is_waiting = false;
      self->below->submit (self->below, slot->request);
    }
  }
}
