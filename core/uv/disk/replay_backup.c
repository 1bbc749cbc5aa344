/* SPDX-License-Identifier: MIT
**
** replay_backup.c - makes the directory "replay-N", which luaraft recover can
** read.
**
** Files that no longer change are hard links, so the log waits only while its
** last two segments are copied. The directory gets its name when it is
** complete and durable. */

#include "uv/disk/replay_backup.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "os/os.h"
#include "wal/record.h"
#include "wal/snapshot/format.h"

#define UNFINISHED "replay-new"
#define DIRECTORY (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

struct replay_backup {
  int from;
  struct raft_buffer names; /* of the files in 'from' */
  raft_index first;
  uint64_t last_segment;
};

/* Returns the next file to save, or NULL. Begin with *at == 0. */
static const char *next_name (const struct replay_backup *backup, size_t *at) {
  while (*at < backup->names.size) {
    const char *name = (const char *)backup->names.data + *at;
    raft_index index = wal_snapshot_index (name);
    *at += strlen (name) + 1;
    if (wal_segment_number (name) != 0
        || (index != 0 && index < backup->first)) {
      return name;
    }
  }
  return NULL;
}

/* Sets backup->last_segment, and checks for room. A link takes room too, once
** the member has removed its own name. As much again must stay free. */
static int measure (struct replay_backup *backup) {
  struct statvfs disk;
  uint64_t bytes = 0;
  const char *name;
  for (size_t at = 0; (name = next_name (backup, &at)) != NULL;) {
    struct stat about;
    if (fstatat (backup->from, name, &about, 0) == 0) {
      bytes += (uint64_t)about.st_size;
    }
    if (wal_segment_number (name) > backup->last_segment) {
      backup->last_segment = wal_segment_number (name);
    }
  }
  if (fstatvfs (backup->from, &disk) != 0) {
    return real_disk_error (errno);
  }
  return (uint64_t)disk.f_bavail * disk.f_frsize / 2 >= bytes ? RAFT_OK
                                                              : RAFT_EDISK_FULL;
}

static int copy (int from, int into, const char *name) {
  int source = openat (from, name, O_RDONLY | O_CLOEXEC);
  int target, status;
  if (source < 0) {
    return real_disk_error (errno);
  }
  target = openat (into, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  status = target >= 0 && os_copy (source, target) == 0 && os_sync (target) == 0
             ? RAFT_OK : real_disk_error (errno);
  if (target >= 0) {
    (void)close (target);
  }
  (void)close (source);
  return status;
}

static int fill (const struct replay_backup *backup, const char *final_name) {
  int into, status = RAFT_OK;
  const char *name;
  size_t at = 0;
  if (mkdirat (backup->from, UNFINISHED, 0700) != 0
      || (into = openat (backup->from, UNFINISHED, DIRECTORY)) < 0) {
    return real_disk_error (errno);
  }
  while (status == RAFT_OK && (name = next_name (backup, &at)) != NULL) {
    uint64_t number = wal_segment_number (name);
    bool may_change = number != 0 && number + 1 >= backup->last_segment;
    if (may_change || linkat (backup->from, name, into, name, 0) != 0) {
      status = copy (backup->from, into, name);
    }
  }
  /* The member syncs its directory, and so this name, before it removes any
  ** file that a new snapshot covers. */
  if (status == RAFT_OK
      && (os_sync (into) != 0
          || renameat (backup->from, UNFINISHED, backup->from, final_name)
               != 0)) {
    status = real_disk_error (errno);
  }
  (void)close (into);
  return status;
}

static void remove_unfinished (int parent) {
  int own = openat (parent, UNFINISHED, DIRECTORY);
  DIR *stream = own < 0 ? NULL : fdopendir (own);
  if (stream != NULL) {
    const struct dirent *entry;
    /* cppcheck-suppress readdirCalled ; no other thread has this stream */
    while ((entry = readdir (stream)) != NULL) {
      (void)unlinkat (own, entry->d_name, 0);
    }
    (void)closedir (stream);
    (void)unlinkat (parent, UNFINISHED, AT_REMOVEDIR);
  } else if (own >= 0) {
    (void)close (own);
  }
}

void real_replay_backup_make (struct real_disk *disk, raft_index first,
                              raft_index last, struct raft_detail *outcome) {
  struct replay_backup backup = { .from = disk->directory, .first = first };
  struct fs_request list = { .operation = FS_LIST, .bytes = &backup.names };
  char name[32];
  int status;
  (void)snprintf (name, sizeof name, "replay-%llu", (unsigned long long)last);
  if (faccessat (backup.from, name, F_OK, 0) == 0) {
    return;
  }
  remove_unfinished (backup.from);
  raft_buffer_init (&backup.names, &raft_memory_plain);
  real_disk_perform (disk, &list);
  status = list.status == RAFT_OK ? measure (&backup) : list.status;
  if (status == RAFT_OK) {
    status = fill (&backup, name);
  }
  raft_buffer_free (&backup.names);
  if (status == RAFT_OK) {
    (void)raft_fail (outcome, status, "the snapshot and the log of that replay "
                     "are set aside in %s/%s", disk->path, name);
  } else {
    remove_unfinished (backup.from);
    (void)raft_fail (outcome, status, "the snapshot and the log of that replay "
                     "cannot be set aside (%s): stop this member, and copy %s "
                     "to another disk", raft_error_name (status), disk->path);
  }
}
