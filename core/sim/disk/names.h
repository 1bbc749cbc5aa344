/* SPDX-License-Identifier: MIT
**
** names.h - the directory of a simulated disk.
**
** The directory has two sorted lists of names: those visible to a process, and
** those that would survive a power loss. It also lists the creations, renames
** and removals that are not synced yet. Each name and each of these unsynced
** operations holds a reference to its file. */

#ifndef RAFT_SIM_DISK_NAMES_H
#define RAFT_SIM_DISK_NAMES_H

#include "base/types.h"
#include "sim/disk/disk.h"
#include "sim/disk/file.h"

#define SIM_NAME_BYTES 64 /* with the terminating zero */

struct sim_entry {
  char name[SIM_NAME_BYTES];
  struct sim_file *file;
};

struct sim_entries {
  struct sim_entry *items;
  size_t count;
  size_t capacity;
};

/* An unsynced rename from 'from' to 'to'. An empty 'from' means that the file
** was created, and an empty 'to' that it was removed. */
struct sim_name_operation {
  char from[SIM_NAME_BYTES];
  char to[SIM_NAME_BYTES];
  struct sim_file *file;
};

struct sim_names {
  struct sim_entries seen;
  struct sim_entries stored;
  struct sim_name_operation *operations;
  size_t count;
  size_t capacity;
};

void sim_names_free (struct sim_names *names);

struct sim_file *sim_entries_find (const struct sim_entries *entries,
                                   const char *name);
/* Makes 'name' refer to 'file'. If 'file' is NULL, removes the name. */
void sim_entries_set (struct sim_entries *entries, const char *name,
                      struct sim_file *file);

/* Renames a file; the change is visible at once, but unsynced. An empty 'from'
** creates the name, an empty 'to' removes it. */
void sim_names_move (struct sim_names *names, const char *from,
                     const char *to, struct sim_file *file);

void sim_names_sync (struct sim_names *names);
void sim_names_sync_failed (struct sim_names *names,
                            struct sim_keep_policy *policy);
void sim_names_crash (struct sim_names *names, struct sim_keep_policy *policy);

/* Calls 'visit' once for each file that a name or an operation refers to. */
void sim_names_each (const struct sim_names *names,
                     void (*visit) (struct sim_file *file, void *argument),
                     void *argument);

/* Copies names, operations and files to 'to', which must be empty. */
void sim_names_copy (struct sim_names *to, const struct sim_names *from);
/* Like sim_names_copy, but leaves out all unsynced changes. */
void sim_names_copy_durable (struct sim_names *to,
                             const struct sim_names *from);

uint64_t sim_names_hash (const struct sim_names *names, uint64_t hash);

#endif
