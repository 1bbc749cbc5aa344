/* SPDX-License-Identifier: MIT
**
** reads.c - reads older entries back from the log.
**
** The cache holds only the latest entries, but a follower that lags or a
** machine that replays needs older ones. The engine then asks for a "load".
** This file reads the entries from disk, reports them to the engine, and keeps
** their bytes until they have been used.
**
** Rule: a load that lacks memory is repeated. If its entries are no longer in
**       the log, the engine decides whether it still needs them. Any other
**       failure stops the member, since its log is damaged. */

#include <string.h>

#include "replica/common/activity.h"
#include "replica/internal.h"
#include "replica/log/internal.h"

static void on_load_done (struct wal_load *wal) {
  struct replica_load *load = wal->owner;
  replica_enter (load->replica);
  raft_assert (load->state == LOAD_READING);
  raft_assert (wal->loaded <= wal->count);
  load->state = LOAD_READ;
  if (wal->status == RAFT_ENOMEM) {
    wal_load_free (wal);
    load->state = LOAD_WANTED;
    replica_retry (load->replica);
  }
  replica_leave (load->replica);
}

void replica_load_start (struct replica *replica,
                         const struct raft_effect *effect) {
  struct replica_load *load = replica->log->loads;
  while (load->state != LOAD_FREE) {
    load++;
    raft_assert (load < replica->log->loads + REPLICA_LOADS);
  }
  if (load == replica->log->loads + replica->log->load_end) {
    replica->log->load_end++;
  }
  memset (load, 0, sizeof *load);
  load->replica = replica;
  load->ticket = effect->as.load.ticket;
  load->state = LOAD_WANTED;
  load->wal.first = effect->as.load.first;
  load->wal.count = effect->as.load.count;
  load->wal.max_bytes = effect->as.load.max_bytes;
  replica->log->load_count++;
}

struct replica_load *replica_load_find (struct replica *replica,
                                        uint64_t ticket) {
  size_t i;
  for (i = 0; i < REPLICA_LOADS; i++) {
    if (replica->log->loads[i].state != LOAD_FREE
        && replica->log->loads[i].ticket == ticket) {
      return &replica->log->loads[i];
    }
  }
  return NULL;
}

struct replica_load *replica_load_use (struct replica *replica,
                                       uint64_t ticket) {
  struct replica_load *load = replica_load_find (replica, ticket);
  raft_assert (load != NULL && load->state == LOAD_READ);
  load->state = LOAD_USED;
  return load;
}

void replica_load_release (struct replica_load *load) {
  raft_assert (load->state == LOAD_READ || load->state == LOAD_USED);
  wal_load_free (&load->wal);
  load->state = LOAD_FREE;
  load->replica->log->load_count--;
}

static void load_start (struct replica *replica, struct replica_load *load) {
  load->state = LOAD_READING;
  load->wal.owner = load;
  load->wal.done = on_load_done;
  wal_read (replica->log->wal, &load->wal);
}

/* Copies the metadata of the loaded entries to replica->entries, for the LOADED
** event. */
static int load_describe (struct replica *replica,
                          const struct replica_load *load) {
  struct raft_entry *entries = replica_entries (replica, load->wal.loaded);
  if (entries == NULL) {
    return RAFT_ENOMEM;
  }
  for (uint32_t i = 0; i < load->wal.loaded; i++) {
    entries[i] = load->wal.described[i];
  }
  return RAFT_OK;
}

/* Stops the member after a failed read. Prefers the log's own error message,
** which names the file, to the standard text of the error code. */
static void load_damaged (struct replica *replica,
                          const struct replica_load *load) {
  replica_stop (replica, RAFT_ECORRUPT,
                load->wal.detail.text[0] != '\0' ? load->wal.detail.text
                                                 : NULL);
}

static bool load_step (struct replica *replica, struct replica_load *load) {
  struct raft_event event;
  int status = load_describe (replica, load);
  if (status == RAFT_OK) {
    memset (&event, 0, sizeof event);
    event.kind = RAFT_EVENT_LOADED;
    event.as.loaded.ticket = load->ticket;
    event.as.loaded.count = load->wal.loaded;
    event.as.loaded.entries = replica->entries;
    status = replica_step (replica, &event);
  }
  if (status == RAFT_ENOMEM) {
    replica_retry (replica);
    return false;
  }
  if (status != RAFT_OK) {
    load_damaged (replica, load);
    return false;
  }
  if (load->state == LOAD_READ) {
    replica_load_release (load);
  }
  return true;
}

bool replica_process_loads (struct replica *replica) {
  bool moved = false;
  size_t i;
  if (replica->log->load_count == 0
      || replica_is_active (replica, ACTIVITY_INSTALL)) {
    return false; /* nothing to read, or a snapshot is being installed */
  }
  for (i = 0; i < replica->log->load_end && replica_is_running (replica); i++) {
    struct replica_load *load = &replica->log->loads[i];
    if (load->state == LOAD_WANTED) {
      load_start (replica, load);
      moved = load->state != LOAD_WANTED || moved;
    } else if (load->state == LOAD_READ) {
      /* RAFT_EINVALID means that the entries are no longer in the log. The
      ** engine still gets a LOADED event. The engine ignores the missing
      ** entries if they are no longer needed, and otherwise reports a corrupt
      ** log. */
      if (load->wal.status != RAFT_OK && load->wal.status != RAFT_EINVALID) {
        load_damaged (replica, load);
      } else {
        moved = load_step (replica, load) || moved;
      }
    }
  }
  return moved;
}

void replica_log_read (struct replica *replica, struct wal_load *load) {
  raft_assert (!replica_is_active (replica, ACTIVITY_INSTALL));
  wal_read (replica->log->wal, load);
}

void replica_loads_free (struct replica *replica) {
  size_t i;
  for (i = 0; i < REPLICA_LOADS; i++) {
    if (replica->log->loads[i].state == LOAD_READ
        || replica->log->loads[i].state == LOAD_USED) {
      replica_load_release (&replica->log->loads[i]);
    }
  }
}
