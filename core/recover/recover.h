/* SPDX-License-Identifier: MIT
**
** recover.h - creates a new cluster from one member after the majority is lost
** permanently.
**
** Recovery reads the directory of a member that is not running, and creates a
** new directory whose member is the only voter. The operator must make sure
** that the other members are really lost.
**
**   old   1   2 … 40 | 41 … 57         configurations { 1, 2, 3 }, term 4
**         |   snapshot   |
**   new   1' [2 … 40]  41 … 57  58     1' and 58 are { 1 }; 58 has term 5
**
** Rule: the old directory is not changed, and must not be in use. Simply
**       appending a one-voter configuration to the old log would be unsafe: two
**       members recovered in that way would have different entries with the
**       same index and term, and no later check could notice (Log Matching,
**       Paper 5.3).
** Rule: the new directory gets a new entry 1 that contains a random number. A
**       cluster's id is the hash of entry 1, so the new cluster has a different
**       id. Members of the old and the new cluster refuse each other's
**       connections.
** Rule: that entry also has the old directory's incarnation, by which the old
**       members recognise their successor (replica/members/greeting.c).
** Rule: until the new directory is complete and durable, it is marked as
**       unfinished and cannot be opened (wal/record.h). Recovery creates the
**       marker file first and removes it last, so the marker remains after an
**       error.
** Rule: the entries after entry 1, the client sessions and the machine's state
**       are copied unchanged. Committed entries that this member lacks are
**       lost; its uncommitted entries become committed.
** Rule: an interim snapshot stays one, with the regular snapshot and the log
**       before it. The new member can then do without it, as the old one could.
** Source: Raft has no such operation (Diss. 4.3), and the engine does not know
**         about it. */

#ifndef RAFT_RECOVER_RECOVER_H
#define RAFT_RECOVER_RECOVER_H

#include "base/error.h"
#include "base/limit.h"
#include "base/memory.h"
#include "port/clock.h"
#include "port/fs.h"
#include "wal/wal.h"
#include "wire/configuration.h"

/* Describes a data directory or a backup: the state that a member would have if
** it started from there. */
struct replica_survivor {
  struct wal_identity identity;
  raft_term term;               /* the current term */
  raft_term last_term;          /* term of the last entry */
  raft_index last_index;
  raft_time last_time;
  raft_index snapshot_index;    /* the newest usable snapshot; 0: none */
  /* If the log has been compacted but no snapshot is usable, this text
  ** describes the damage. It is empty otherwise. A member with such damage can
  ** still take part in its cluster, but a new cluster cannot be created from
  ** its directory. */
  struct raft_detail damage;
  raft_index configuration_index;
  struct wire_configuration configuration;
  /* Set only for a backup: */
  uint64_t bytes;               /* size of the file */
  uint64_t checksum;            /* checksum of its content */
  uint64_t machine_number;      /* the active machine version; 0: none */
  uint64_t machine_hash;
};

/* A backup to read instead of a member's directory (read_backup.c). */
struct replica_backup_source {
  const char *name;             /* name of the backup file in 'from' */
  /* The member to restore, which must be listed in 'value'. Used only if a new
  ** directory is created (replica_recover_options.into). */
  raft_id id;
  const struct wire_configuration *value; /* members of the new cluster */
};

struct replica_recover_options {
  struct raft_memory *memory;
  struct port_fs *from;         /* locked and read, never written */
  struct port_fs *into;         /* an empty directory; NULL: only read
                                   'from' */
  const struct replica_backup_source *backup; /* NULL unless a backup is read */
  struct port_clock *clock;
  struct raft_limits limits;
  void *owner;
  /* Called once, when the recovery ends. On success 'survivor' describes the
  ** new directory, which is durable by then, or the directory 'from' if 'into'
  ** is NULL. 'survivor' is valid only during the call. On failure *detail
  ** explains the error in 'status'.
  ** Errors: RAFT_ENOT_INITIALISED, RAFT_ELOCKED, RAFT_ECORRUPT (*detail names
  ** the file and offset), RAFT_EUNSUPPORTED, RAFT_ENOT_FOUND (the member is not
  ** in its own configuration), RAFT_EDISK_FULL, RAFT_EIO, RAFT_ENOMEM, and the
  ** errors of wal_init. */
  void (*done) (void *owner, int status,
                const struct replica_survivor *survivor,
                const struct raft_detail *detail);
};

struct recover_job;

/* Starts the recovery, which ends by calling options->done. Sets *job to a
** handle that the caller must pass to replica_recover_free. Errors: RAFT_ENOMEM
** (then 'done' is not called). */
int replica_recover (struct recover_job **job,
                     const struct replica_recover_options *options);
/* Frees the recovery. Call this function after options->done has returned, or
** once it is certain that none of the recovery's pending disk requests will
** complete. NULL is ignored. */
void replica_recover_free (struct recover_job *job);

#endif
