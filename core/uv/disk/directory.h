/* SPDX-License-Identifier: MIT
**
** directory.h - creates a member's directory before its first start, and
** creates a new directory from an old one after the majority was lost.
**
** All functions block until the disk operations have finished. */

#ifndef RAFT_UV_DIRECTORY_H
#define RAFT_UV_DIRECTORY_H

#include "base/error.h"
#include "base/slice.h"
#include "base/limit.h"
#include "recover/recover.h"
#include "wire/configuration.h"

/* Creates 'path' as the directory of member 'id' in a new cluster with the
** configuration 'value'.
** Errors: those of replica_init, with an explanation in *detail. */
int real_directory_create (const char *path, raft_id id,
                           const struct wire_configuration *value,
                           const struct raft_limits *limits,
                           struct raft_detail *detail);

/* Creates 'path' as the directory of member 'id', which joins an existing
** cluster. 'first' is the first log entry of the cluster.
** Errors: those of replica_join, with an explanation in *detail. */
int real_directory_join (const char *path, raft_id id,
                         struct raft_slice first,
                         const struct raft_limits *limits,
                         struct raft_detail *detail);

/* Locks and reads 'from', the directory of a surviving member, without changing
** it, and describes its contents in *survivor. 'is_interrupted', which may be
** NULL, is called before each disk operation, and cancels the work by returning
** true. Once the callback has returned true, it must always return true.
** Errors: those of replica_recover, with an explanation in *detail;
** RAFT_ECANCELLED: interrupted. */
int real_directory_inspect (const char *from, const struct raft_limits *limits,
                            bool (*is_interrupted) (void),
                            struct replica_survivor *survivor,
                            struct raft_detail *detail);

/* Creates the directory 'into' from the contents of 'from' and describes the
** result in *survivor. 'into' must be missing or empty, as for wal_init. After
** an error, the function removes the files that it has created. If it is
** killed midway, a file remains that marks 'into' as unfinished (wal/record.h),
** and no member will start from that directory.
** Errors: as real_directory_inspect; RAFT_EEXISTS. */
int real_directory_recover (const char *from, const char *into,
                            const struct raft_limits *limits,
                            bool (*is_interrupted) (void),
                            struct replica_survivor *survivor,
                            struct raft_detail *detail);

struct real_restore {
  const char *from;  /* the directory that contains the backup */
  const char *into;  /* NULL: the backup is only verified */
  struct replica_backup_source backup;
  const struct raft_limits *limits;
  bool (*is_interrupted) (void);
};

/* Like real_directory_recover, but reads from a backup. */
int real_directory_restore (const struct real_restore *restore,
                            struct replica_survivor *survivor,
                            struct raft_detail *detail);

/* Gives a finished file its final name, durably: syncs the file 'path', renames
** it to 'target' in the same directory, and syncs that directory. A replaced
** file is truncated in steps, unless 'keeps_old_whole' is set.
** Errors: those of the disk, with an explanation in *detail. */
int real_directory_publish (const char *path, const char *target,
                            bool keeps_old_whole, struct raft_detail *detail);

/* Removes a large file slowly, so that a log on the same disk need not wait. */
void real_directory_remove_file (const char *path);

/* Returns whether 'path' is inside the directory 'outer', after resolving
** links. Neither 'path' nor its parents need exist. Also returns false if this
** cannot be determined. */
bool real_directory_is_within (const char *path, const char *outer);

#endif
