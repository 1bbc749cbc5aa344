/* SPDX-License-Identifier: MIT
**
** segment_create.h - creates a segment file.
**
** This code creates the file as "log-new", allocates its space, and writes its
** header and optionally a first batch. It then syncs the file, renames it, and
** syncs the directory. A segment with its final name is therefore always
** complete. After a crash before the rename, "log-new" remains and is ignored.
** Another Raft library had a bug because it omitted the sync of the directory
** (sofa-jraft#481). */

#ifndef RAFT_WAL_SEGMENT_CREATE_H
#define RAFT_WAL_SEGMENT_CREATE_H

#include "base/error.h"
#include "port/fs.h"
#include "wal/record.h"

enum wal_segment_create_step {
  WAL_CREATE_IDLE,
  WAL_CREATE_FILE,
  WAL_CREATE_ALLOCATE,
  WAL_CREATE_HEAD,
  WAL_CREATE_BODY,
  WAL_CREATE_SYNC,
  WAL_CREATE_RENAME,
  WAL_CREATE_SYNC_DIRECTORY,
  WAL_CREATE_CLOSE, /* after an error: closes and removes the file */
  WAL_CREATE_REMOVE
};

struct wal_segment_create {
  struct port_fs *fs;
  enum wal_segment_create_step step;
  /* Remembers which step failed while the incomplete file is being removed. */
  enum wal_segment_create_step failed;
  struct wal_segment_head head;
  /* Data to write after the header. The caller keeps it valid until 'done'. */
  const struct raft_slice *slices;
  size_t slice_count;
  int64_t file; /* the created file, which the caller must close */
  int status;
  uint8_t sector[WAL_SECTOR];
  struct raft_slice sector_slice;
  char name[WAL_NAME_BYTES];
  struct fs_request request;
  /* Called with 0 or an error. After RAFT_EDISK_FULL or RAFT_EOVERLOADED the
  ** incomplete file has been removed, and the caller can try again. After any
  ** other error the caller must treat the disk as failed. */
  void (*done) (struct wal_segment_create *create, int status);
  void *owner;
};

void wal_segment_create_init (struct wal_segment_create *create,
                              struct port_fs *fs);

/* Starts to create a segment. The caller has set 'head', 'slices', 'done' and
** 'owner'. Only one segment can be created at a time. */
void wal_segment_create_start (struct wal_segment_create *create);

/* Returns the name of the failed step, such as "sync", for error messages. */
const char *wal_segment_create_step_name (
  const struct wal_segment_create *create);

#endif
