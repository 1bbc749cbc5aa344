/* SPDX-License-Identifier: MIT
**
** maker.h - creates a segment file.
**
** The maker creates the file as "log-new", allocates its space, and writes its
** header and optionally a first batch. It then syncs the file, renames it, and
** syncs the directory. A segment with its final name is therefore always
** complete. After a crash before the rename, "log-new" remains and is ignored.
** Another Raft library had a bug because it omitted the sync of the directory
** (sofa-jraft#481). */

#ifndef RAFT_WAL_MAKER_H
#define RAFT_WAL_MAKER_H

#include "base/error.h"
#include "port/fs.h"
#include "wal/record.h"

enum wal_maker_step {
  WAL_MAKER_IDLE,
  WAL_MAKER_CREATE,
  WAL_MAKER_ALLOCATE,
  WAL_MAKER_HEAD,
  WAL_MAKER_BODY,
  WAL_MAKER_SYNC,
  WAL_MAKER_RENAME,
  WAL_MAKER_SYNC_DIRECTORY,
  WAL_MAKER_CLOSE, /* after an error: closes and removes the file */
  WAL_MAKER_REMOVE
};

struct wal_maker {
  struct port_fs *fs;
  enum wal_maker_step step;
  /* Remembers which step failed while the incomplete file is being removed. */
  enum wal_maker_step failed;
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
  ** maker has removed the incomplete file, and can be started again. After any
  ** other error the caller must treat the disk as failed. */
  void (*done) (struct wal_maker *maker, int status);
  void *owner;
};

void wal_maker_init (struct wal_maker *maker, struct port_fs *fs);

/* Starts to create a segment. The caller has set 'head', 'slices', 'done' and
** 'owner'. Only one segment can be created at a time. */
void wal_maker_start (struct wal_maker *maker);

/* Returns the name of the failed step, such as "sync", for error messages. */
const char *wal_maker_step_name (const struct wal_maker *maker);

#endif
