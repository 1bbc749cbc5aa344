/* SPDX-License-Identifier: MIT
**
** directory.c - creates and recovers directories synchronously.
**
** The code that creates or recovers a directory (core/replica) submits
** asynchronous disk requests. This file queues them, and then performs them one
** after another on the caller's thread. */

#include "uv/disk/directory.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/list.h"
#include "base/panic.h"
#include "os/os.h"
#include "replica/directory.h"
#include "replica/replica.h"
#include "uv/clock.h"
#include "uv/disk/disk.h"
#include "wal/record.h"

struct waiting_disk {
  struct port_fs port; /* must be first */
  struct real_disk disk;
  struct fs_request *first;
  struct fs_request *last;
};

struct directory_maker {
  struct waiting_disk disk;
  /* The directory to recover from. Its path is NULL if the operation needs no
  ** such directory. */
  struct waiting_disk from;
  struct port_clock clock;
  struct raft_arena arena;
  /* The configuration of a new cluster. If NULL, the member joins an existing
  ** cluster, and 'entry' is that cluster's first log entry. */
  const struct wire_configuration *value;
  struct raft_slice entry;
  raft_id id;
  bool only_looks;
  const struct replica_backup_source *backup; /* or NULL */
  const struct raft_limits *limits;
  bool (*is_interrupted) (void); /* may be NULL */
  bool is_done;
  int status;
  struct raft_detail detail;
  struct recover_job *job;    /* NULL: not a recovery */
  struct replica_survivor *survivor;
};

static void submit (struct port_fs *port, struct fs_request *request) {
  struct waiting_disk *disk = (struct waiting_disk *)(void *)port;
  RAFT_QUEUE_PUSH (disk->first, disk->last, request, runtime_data);
}

/* Performs the oldest queued request, or returns false if there is none. Once
** the user has interrupted the command, all requests except FS_CLOSE fail, so
** the operation cleans up as it would after a disk error. */
static bool perform_one (const struct directory_maker *maker,
                         struct waiting_disk *disk) {
  struct fs_request *request = disk->first;
  if (request == NULL) {
    return false;
  }
  disk->first = request->runtime_data;
  request->runtime_data = NULL;
  if (maker->is_interrupted != NULL && maker->is_interrupted ()
      && request->operation != FS_CLOSE) {
    request->status = RAFT_ECANCELLED;
  } else {
    real_disk_perform (&disk->disk, request);
  }
  request->done (request);
  return true;
}

static void perform_all (struct directory_maker *maker) {
  while (perform_one (maker, &maker->disk)
         || perform_one (maker, &maker->from)) {
  }
}

/* ---- operations --------------------------------------------------------- */

static void on_done (void *owner, int status,
                     const struct raft_detail *detail) {
  struct directory_maker *maker = owner;
  maker->is_done = true;
  maker->status = status;
  maker->detail = *detail;
}

static void on_recovered (void *owner, int status,
                          const struct replica_survivor *survivor,
                          const struct raft_detail *detail) {
  struct directory_maker *maker = owner;
  on_done (owner, status, detail);
  if (status == RAFT_OK) {
    *maker->survivor = *survivor;
  }
}

static void begin_recovery (struct directory_maker *maker) {
  struct replica_recover_options options;
  memset (&options, 0, sizeof options);
  options.memory = &maker->arena.memory;
  options.backup = maker->backup;
  options.from = &maker->from.port;
  options.into = maker->only_looks ? NULL : &maker->disk.port;
  options.clock = &maker->clock;
  options.limits = *maker->limits;
  options.owner = maker;
  options.done = on_recovered;
  if (replica_recover (&maker->job, &options) != RAFT_OK) {
    struct raft_detail why;
    on_done (maker, raft_fail (&why, RAFT_ENOMEM, "out of memory"), &why);
  }
}

static void begin (struct directory_maker *maker) {
  struct wal_options options;
  memset (&options, 0, sizeof options);
  options.memory = &maker->arena.memory;
  options.fs = &maker->disk.port;
  options.clock = &maker->clock;
  options.limits = *maker->limits;
  options.member = maker->id;
  options.owner = maker;
  if (maker->from.disk.path != NULL) {
    begin_recovery (maker);
  } else if (maker->value != NULL) {
    (void)replica_init (&options, maker->id, maker->value, on_done);
  } else {
    (void)replica_join (&options, maker->id, maker->entry, on_done);
  }
}

/* ---- creating a data directory ------------------------------------------ */

static int run (struct directory_maker *maker, struct raft_detail *detail) {
  struct raft_guard guard;
  maker->disk.port.submit = submit;
  maker->from.port.submit = submit;
  real_clock_init (&maker->clock);
  raft_arena_init (&maker->arena);
  raft_guard_enter (&guard);
  if (setjmp (guard.jump) == 0) {
    begin (maker);
    perform_all (maker);
    raft_assert (maker->is_done);
    replica_recover_free (maker->job);
  } else {
    maker->status = raft_fail (&maker->detail, RAFT_EPANIC, "assert: %s",
                               guard.what);
  }
  raft_guard_leave (&guard);
  raft_arena_clear (&maker->arena);
  real_disk_explain (&maker->disk.disk, maker->status, &maker->detail);
  if (maker->status != RAFT_OK && maker->status != RAFT_EPANIC
      && maker->is_interrupted != NULL && maker->is_interrupted ()) {
    maker->status = raft_fail (&maker->detail, RAFT_ECANCELLED,
                               "interrupted");
  }
  if (maker->status != RAFT_OK) {
    (void)raft_fail (detail, maker->status, "%s", maker->detail.text);
  }
  return maker->status;
}

static int make_at (struct directory_maker *given, const char *path,
                    struct raft_detail *detail) {
  struct directory_maker maker = *given;
  int status = real_disk_init (&maker.disk.disk, path);
  if (status != RAFT_OK) {
    return raft_fail (detail, RAFT_ENOMEM, "out of memory");
  }
  status = run (&maker, detail);
  real_disk_free (&maker.disk.disk);
  return status == RAFT_OK ? RAFT_OK
                           : raft_fail (detail, status, "%s: %s", path,
                                        maker.detail.text);
}

int real_directory_create (const char *path, raft_id id,
                           const struct wire_configuration *value,
                           const struct raft_limits *limits,
                           struct raft_detail *detail) {
  struct directory_maker maker
    = { .value = value, .id = id, .limits = limits };
  return make_at (&maker, path, detail);
}

int real_directory_join (const char *path, raft_id id,
                         struct raft_slice first,
                         const struct raft_limits *limits,
                         struct raft_detail *detail) {
  struct directory_maker maker
    = { .entry = first, .id = id, .limits = limits };
  return make_at (&maker, path, detail);
}

/* ---- recovering from a lost majority ------------------------------------ */

int real_directory_inspect (const char *from, const struct raft_limits *limits,
                            bool (*is_interrupted) (void),
                            struct replica_survivor *survivor,
                            struct raft_detail *detail) {
  struct directory_maker maker = { .is_interrupted = is_interrupted,
                                   .only_looks = true,
                                   .limits = limits,
                                   .survivor = survivor };
  int status;
  if (real_disk_init (&maker.from.disk, from) != RAFT_OK) {
    return raft_fail (detail, RAFT_ENOMEM, "out of memory");
  }
  maker.from.disk.is_read_only = true;
  status = run (&maker, detail);
  real_disk_free (&maker.from.disk);
  return status == RAFT_OK ? RAFT_OK
                           : raft_fail (detail, status, "%s: %s", from,
                                        maker.detail.text);
}

/* Returns the parent directory of 'path', which need not exist. The caller
** frees it. NULL: out of memory. */
static char *parent_of (const char *path) {
  char *parent = strdup (path);
  char *slash = parent != NULL ? strrchr (parent, '/') : NULL;
  if (slash != NULL) {
    slash[slash == parent ? 1 : 0] = '\0';
  } else if (parent != NULL) {
    free (parent);
    parent = strdup (".");
  }
  return parent;
}

/* Returns the real path of the nearest ancestor of 'path' that exists, or NULL.
** The caller frees it. */
static char *resolve_ancestor (const char *path) {
  char *parent = parent_of (path), *where = NULL;
  while (parent != NULL && (where = realpath (parent, NULL)) == NULL
         && errno == ENOENT && strcmp (parent, ".") != 0) {
    char *next = parent_of (parent);
    free (parent);
    parent = next;
  }
  free (parent);
  return where;
}

bool real_directory_is_within (const char *path, const char *outer) {
  char *where = realpath (path, NULL);
  char *from = realpath (outer, NULL);
  bool exists = where != NULL, is_within = false;
  where = exists ? where : resolve_ancestor (path);
  if (where != NULL && from != NULL) {
    size_t size = strlen (from);
    is_within = strncmp (where, from, size) == 0
                && (where[size] == '/' || (where[size] == '\0' && !exists));
  }
  free (where);
  free (from);
  return is_within;
}

static int sync_parent (const char *path) {
  char *parent = parent_of (path);
  int directory = parent == NULL ? -1
                                 : open (parent, O_RDONLY | O_DIRECTORY
                                                   | O_CLOEXEC);
  int status = RAFT_OK;
  if (directory < 0 || os_sync (directory) != 0) {
    int number = parent == NULL ? ENOMEM : errno;
    /* The directory has just changed, so EROFS means that the disk failed. */
    status = number == EROFS ? RAFT_EIO : real_disk_sync_error (number);
  }
  if (directory >= 0) {
    (void)close (directory);
  }
  free (parent);
  return status;
}

static int perform (struct real_disk *disk, enum fs_operation operation,
                    struct raft_buffer *bytes) {
  struct fs_request request = { .operation = operation, .bytes = bytes };
  real_disk_perform (disk, &request);
  return request.status;
}

/* Returns RAFT_EEXISTS if the directory has a file that wal_init refuses. */
static int check_unused (struct real_disk *disk) {
  struct raft_buffer names;
  int status;
  raft_buffer_init (&names, &raft_memory_plain);
  status = perform (disk, FS_LIST, &names);
  for (size_t at = 0; status == RAFT_OK && at < names.size;) {
    const char *name = (const char *)names.data + at;
    status = wal_init_allows (name) ? RAFT_OK : RAFT_EEXISTS;
    at += strlen (name) + 1;
  }
  raft_buffer_free (&names);
  return status;
}

/* Creates the directory if necessary, and locks it. If this succeeds, all files
** that appear in the directory are ours, and may be removed after a failure.
** The first check keeps a lock file out of a directory that is in use; the
** second one sees what another process wrote before we had the lock. */
static int claim (struct real_disk *disk, bool exists,
                  struct raft_detail *detail) {
  int status = perform (disk, FS_MAKE, NULL);
  bool is_unfinished;
  if (status != RAFT_OK && !(exists && disk->directory < 0
                             && status != RAFT_EDENIED)) {
    return raft_fail (detail, status, "cannot create %s: %s", disk->path,
                      raft_error_text (status));
  }
  status = status == RAFT_OK ? check_unused (disk) : RAFT_EEXISTS;
  status = status == RAFT_OK ? perform (disk, FS_LOCK, NULL) : status;
  status = status == RAFT_OK ? check_unused (disk) : status;
  if (status != RAFT_EEXISTS && status != RAFT_ELOCKED) {
    return status == RAFT_OK ? RAFT_OK
                             : raft_fail (detail, status, "%s: %s", disk->path,
                                          raft_error_text (status));
  }
  is_unfinished = disk->directory >= 0
                  && faccessat (disk->directory, WAL_NAME_UNFINISHED, F_OK, 0)
                       == 0;
  return raft_fail (detail, RAFT_EEXISTS, "%s already exists%s", disk->path,
                    !is_unfinished ? ""
                    : ": it contains an unfinished recovery, wait for it to "
                      "finish or remove the directory");
}

/* Removes the files that a failed recovery or restore has created. The file
** that marks the directory as unfinished is removed last, after the other
** removals are durable. Returns false if anything could not be removed. */
static bool remove_made (struct real_disk *disk) {
  struct fs_request request;
  struct raft_buffer names;
  bool is_gone;
  raft_buffer_init (&names, &raft_memory_plain);
  memset (&request, 0, sizeof request);
  request.operation = FS_LIST;
  request.bytes = &names;
  real_disk_perform (disk, &request);
  is_gone = request.status == RAFT_OK;
  for (size_t at = 0; at < names.size; at += strlen (request.name) + 1) {
    request.operation = FS_REMOVE;
    request.name = (const char *)names.data + at;
    if (strcmp (request.name, WAL_NAME_UNFINISHED) != 0) {
      real_disk_perform (disk, &request);
      is_gone = is_gone && request.status == RAFT_OK;
    }
  }
  raft_buffer_free (&names);
  request.operation = FS_SYNC_DIRECTORY;
  real_disk_perform (disk, &request);
  if (!is_gone || request.status != RAFT_OK) {
    return false;
  }
  request.operation = FS_REMOVE;
  request.name = WAL_NAME_UNFINISHED;
  real_disk_perform (disk, &request);
  return request.status == RAFT_OK || request.status == RAFT_ENOT_FOUND;
}

static int recover_at (struct directory_maker *maker, const char *into,
                       struct raft_detail *detail) {
  struct real_disk *disk = &maker->disk.disk;
  struct stat about;
  bool exists = lstat (into, &about) == 0, is_claimed, is_gone = true;
  int status;
  if (real_disk_init (disk, into) != RAFT_OK) {
    return raft_fail (detail, RAFT_ENOMEM, "out of memory");
  }
  status = claim (disk, exists, detail);
  is_claimed = status == RAFT_OK;
  if (is_claimed) {
    status = run (maker, detail);
    is_gone = status == RAFT_OK || remove_made (disk);
  }
  real_disk_free (disk);
  if (status != RAFT_OK && status != RAFT_EEXISTS && !exists) {
    (void)rmdir (into);
  }
  if (!is_claimed) {
    return status;
  }
  return status == RAFT_OK
           ? RAFT_OK
           : raft_fail (detail, status, "cannot recover %s from %s: %s%s",
                        into, maker->backup != NULL ? maker->backup->name
                                                    : maker->from.disk.path,
                        maker->detail.text,
                        is_gone ? "" : "; remove the remaining files there");
}

int real_directory_recover (const char *from, const char *into,
                            const struct raft_limits *limits,
                            bool (*is_interrupted) (void),
                            struct replica_survivor *survivor,
                            struct raft_detail *detail) {
  struct directory_maker maker = { .is_interrupted = is_interrupted,
                                   .limits = limits,
                                   .survivor = survivor };
  int status;
  if (real_disk_init (&maker.from.disk, from) != RAFT_OK) {
    return raft_fail (detail, RAFT_ENOMEM, "out of memory");
  }
  maker.from.disk.is_read_only = true;
  status = recover_at (&maker, into, detail);
  real_disk_free (&maker.from.disk);
  return status;
}

/* ---- backups ------------------------------------------------------------ */

int real_directory_restore (const struct real_restore *restore,
                            struct replica_survivor *survivor,
                            struct raft_detail *detail) {
  struct directory_maker maker = { .is_interrupted = restore->is_interrupted,
                                   .only_looks = restore->into == NULL,
                                   .backup = &restore->backup,
                                   .limits = restore->limits,
                                   .survivor = survivor };
  int status;
  if (real_disk_init (&maker.from.disk, restore->from) != RAFT_OK) {
    return raft_fail (detail, RAFT_ENOMEM, "out of memory");
  }
  maker.from.disk.is_read_only = true;
  if (maker.only_looks) {
    status = run (&maker, detail);
  } else {
    status = recover_at (&maker, restore->into, detail);
  }
  real_disk_free (&maker.from.disk);
  return status;
}

void real_directory_remove_file (const char *path) {
  int file = real_file_hold (path);
  real_file_release (file, unlink (path) == 0 && sync_parent (path) == RAFT_OK);
}

int real_directory_publish (const char *path, const char *target,
                            bool keeps_old_whole, struct raft_detail *detail) {
  int old = keeps_old_whole ? -1 : real_file_hold (target);
  int file = open (path, O_RDONLY | O_CLOEXEC); /* it may be read-only */
  int number = file >= 0 && os_sync (file) == 0 && rename (path, target) == 0
                 ? 0 : errno;
  int status = number == 0 ? sync_parent (target) : real_disk_error (number);
  if (file >= 0) {
    (void)close (file);
  }
  real_file_release (old, status == RAFT_OK);
  if (number == EBUSY) {
    return raft_fail (detail, status, "%s: a mount point cannot be replaced "
                      "atomically: mount its directory instead", target);
  }
  return status == RAFT_OK ? RAFT_OK
                           : raft_fail (detail, status, "%s: %s", target,
                                        raft_error_text (status));
}
