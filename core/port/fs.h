/* SPDX-License-Identifier: MIT
**
** fs.h - the interface to the disk: one directory of one member.
**
** All operations are asynchronous. Quoted names such as 'bytes' are fields of
** struct fs_request. A runtime performs requests in the order of submission and
** calls each 'done' exactly once, in that order, on the member's thread, and
** never from inside submit().
**
** After a failed FS_SYNC, data written earlier may or may not be on the disk,
** even if a later sync succeeds (Rebello et al., "Can Applications Recover from
** fsync Failures?", USENIX ATC 2020). */

#ifndef RAFT_PORT_FS_H
#define RAFT_PORT_FS_H

#include "base/buffer.h"
#include "base/slice.h"
#include "base/types.h"

enum fs_operation {
  /* Lock the directory until this port_fs is closed. Fails with RAFT_ELOCKED if
  ** another process holds the lock; the request's 'size' is then set to the id
  ** of that process, or to 0 if it is unknown. Fails with RAFT_ENOT_FOUND if
  ** the directory does not exist. */
  FS_LOCK,
  /* Create the directory and its parents durably. Succeeds if it exists. */
  FS_MAKE,
  /* Append the names of all files in the directory to 'bytes', sorted by
  ** memcmp, each followed by a zero byte. If 'magic' is set, a real disk adds
  ** '/' to the names of files that begin with that string and a zero byte. */
  FS_LIST,
  FS_OPEN,   /* open 'name' to read and write; sets file, size */
  FS_CREATE, /* create 'name', which must not exist; sets file */
  FS_CLOSE,  /* close 'file' */
  /* Fill 'file' with zeros to a length of 'size' bytes, and reserve disk blocks
  ** for these bytes. */
  FS_ALLOCATE,
  /* Read 'size' bytes at 'offset' and append them to 'bytes'. Reads fewer bytes
  ** at the end of the file. */
  FS_READ,
  FS_WRITE,          /* write all slices one after another at 'offset' */
  FS_SYNC,           /* make everything written to 'file' durable (fdatasync) */
  FS_RENAME,         /* rename 'name' to 'target', replacing an existing file */
  FS_REMOVE,         /* remove 'name' */
  /* Make the creation, renaming and removal of files durable. */
  FS_SYNC_DIRECTORY,
};

/* Returns whether the operation needs a free file descriptor, even once the
** directory is locked. */
static inline bool fs_needs_descriptor (enum fs_operation operation) {
  return operation == FS_LIST || operation == FS_OPEN || operation == FS_CREATE;
}

struct fs_request {
  enum fs_operation operation;
  int64_t file;       /* file handle, returned by OPEN and CREATE */
  const char *name;   /* a file in the directory, without '/' */
  const char *target; /* FS_RENAME: the new name */
  const char *magic;  /* FS_LIST: NULL, or at most 15 bytes */
  uint64_t offset;    /* in bytes */
  uint64_t size;      /* in bytes; FS_OPEN: returns the file size */
  /* FS_WRITE: the data to write. The submitter keeps the array and the data
  ** valid until 'done' is called. */
  const struct raft_slice *slices;
  size_t slice_count;
  /* FS_READ, FS_LIST: receives the data; its allocator must be
  ** raft_memory_plain (malloc). */
  struct raft_buffer *bytes;
  /* The submitter handles RAFT_EOVERLOADED (replica/log/descriptors.h). */
  bool never_waits;
  /* Result: 0 or an error such as RAFT_EIO, RAFT_EDISK_FULL, RAFT_ENOT_FOUND,
  ** RAFT_EEXISTS, RAFT_EDENIED or RAFT_ENOMEM. RAFT_EOVERLOADED says that no
  ** file descriptor was free, and that nothing has changed. */
  int status;
  void (*done) (struct fs_request *request);
  void *owner; /* the submitter's context, for use in 'done' */
  void *runtime_data; /* for the runtime while the request is pending */
};

struct port_fs {
  /* Starts a request. 'request' must stay valid until its 'done' callback is
  ** called. This function cannot fail. */
  void (*submit) (struct port_fs *fs, struct fs_request *request);
  /* Code that reads the log sequentially may request up to this many bytes in
  ** advance. 0 disables reading ahead. */
  uint64_t read_ahead_bytes;
};

#endif
