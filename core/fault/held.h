/* SPDX-License-Identifier: MIT
**
** held.h - writes and renames that fs.c holds in memory until they are synced.
**
** For each file, this module stores the writes in order of submission, the name
** that the caller sees, the name on the underlying disk, and the open handles.
** If memory runs out, an assertion fails, since this code is for tests only. */

#ifndef RAFT_FAULT_HELD_H
#define RAFT_FAULT_HELD_H

#include "base/slice.h"
#include "base/types.h"

#define HELD_NAME_BYTES 64

/* A write that has not been submitted to the underlying disk yet. */
struct held_write {
  struct held_write *next; /* in order of submission */
  uint64_t offset;
  /* If true, reads still see this data, but no sync writes it to the disk. A
  ** failed sync sets this flag. */
  bool is_settled;
  struct raft_slice bytes; /* a copy of the caller's data */
};

struct held_file {
  struct held_file *next;
  /* The name that the caller sees. Empty if the file was removed or
  ** replaced. */
  char name[HELD_NAME_BYTES];
  char name_below[HELD_NAME_BYTES];
  bool is_renamed;                  /* the names differ until the next sync */
  struct held_write *first;
  struct held_write *last;
};

struct held_handle {
  int64_t number;
  struct held_file *file;
};

struct held {
  struct held_file *files;     /* oldest first; a sync renames in this order */
  struct held_handle *handles; /* open files */
  size_t handle_count;
  size_t handle_capacity;
  uint64_t bytes;              /* total size of writes that await a sync */
};

/* Allocates zeroed memory. Never returns NULL. */
void *held_need (size_t size);
void held_free (struct held *held);

/* ---- files (lookups return NULL for an unknown name) ------------------- */
struct held_file *held_named (struct held *held, const char *name);
struct held_file *held_below (struct held *held, const char *name);
struct held_file *held_add (struct held *held, const char *name);

/* ---- handles ----------------------------------------------------------- */
void held_open (struct held *held, int64_t number, struct held_file *file);
struct held_file *held_of (const struct held *held, int64_t number);
/* Sets *number to an open handle of the file. Returns false if the file is not
** open. */
bool held_handle (const struct held *held, const struct held_file *file,
                  int64_t *number);
void held_close (struct held *held, int64_t number);

/* ---- writes ------------------------------------------------------------ */
struct held_write *held_copy (uint64_t offset, const uint8_t *data,
                              size_t size);
void held_append (struct held_file *file, struct held_write *write);
void held_free_writes (struct held_write *first);
/* Removes the writes that a sync must perform from the file's list, and returns
** them. A write whose earlier sync failed stays in the file's list, because
** reads must still see it. The list also keeps a copy of each later write that
** is returned. Otherwise reads would see the failed write in place of newer
** data at the same offset. */
struct held_write *held_take (struct held_file *file);
/* Marks all held writes of the file so that they never reach the disk. Returns
** the total size in bytes of the writes that were not marked before. */
uint64_t held_settle (struct held_file *file);
/* Returns the size of a file including its held writes. 'size' is its size on
** the underlying disk. 'file' may be NULL. */
uint64_t held_end (const struct held_file *file, uint64_t size);

#endif
