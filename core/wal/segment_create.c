/* SPDX-License-Identifier: MIT
**
** segment_create.c - creates a segment file. */

#include "wal/segment_create.h"

#include <string.h>

#include "base/panic.h"

static void on_done (struct fs_request *request);

void wal_segment_create_init (struct wal_segment_create *create,
                              struct port_fs *fs) {
  memset (create, 0, sizeof *create);
  create->fs = fs;
}

const char *wal_segment_create_step_name (
  const struct wal_segment_create *create) {
  switch (create->failed) {
    case WAL_CREATE_FILE: return "create";
    case WAL_CREATE_ALLOCATE: return "allocate";
    case WAL_CREATE_HEAD:
    case WAL_CREATE_BODY: return "write";
    case WAL_CREATE_SYNC: return "sync";
    case WAL_CREATE_RENAME: return "rename";
    case WAL_CREATE_SYNC_DIRECTORY: return "sync the directory of";
    default: return "remove";
  }
}

static void submit (struct wal_segment_create *create,
                    enum wal_segment_create_step step) {
  static const enum fs_operation operations[] = {
    [WAL_CREATE_FILE] = FS_CREATE,
    [WAL_CREATE_ALLOCATE] = FS_ALLOCATE,
    [WAL_CREATE_HEAD] = FS_WRITE,
    [WAL_CREATE_BODY] = FS_WRITE,
    [WAL_CREATE_SYNC] = FS_SYNC,
    [WAL_CREATE_RENAME] = FS_RENAME,
    [WAL_CREATE_SYNC_DIRECTORY] = FS_SYNC_DIRECTORY,
    [WAL_CREATE_CLOSE] = FS_CLOSE,
    [WAL_CREATE_REMOVE] = FS_REMOVE,
  };
  struct fs_request *request = &create->request;
  memset (request, 0, sizeof *request);
  create->step = step;
  request->operation = operations[step];
  request->file = create->file;
  request->name = WAL_NAME_NEW;
  request->target = create->name;
  request->size = create->head.size;
  request->never_waits = true;
  request->done = on_done;
  request->owner = create;
  if (step == WAL_CREATE_HEAD) {
    request->slices = &create->sector_slice;
    request->slice_count = 1;
  } else if (step == WAL_CREATE_BODY) {
    request->offset = WAL_SECTOR;
    request->slices = create->slices;
    request->slice_count = create->slice_count;
  }
  create->fs->submit (create->fs, request);
}

void wal_segment_create_start (struct wal_segment_create *create) {
  raft_assert (create->step == WAL_CREATE_IDLE);
  raft_assert (create->head.size >= 2 * WAL_SECTOR
               && create->head.size % WAL_SECTOR == 0);
  wal_segment_name (create->head.number, create->name);
  wal_segment_head_encode (&create->head, create->sector);
  create->sector_slice = raft_slice_borrowed (create->sector, WAL_SECTOR);
  create->file = 0;
  submit (create, WAL_CREATE_FILE);
}

static void finish (struct wal_segment_create *create, int status) {
  if (status == RAFT_OK) {
    create->step = WAL_CREATE_IDLE;
  }
  create->failed = create->step;
  create->done (create, status);
}

/* Removes the incomplete file, to free its space on a full disk. */
static void give_up (struct wal_segment_create *create, int status) {
  create->status = status;
  create->failed = create->step;
  submit (create,
          create->step == WAL_CREATE_FILE ? WAL_CREATE_REMOVE
                                          : WAL_CREATE_CLOSE);
}

static void on_given_up (struct wal_segment_create *create) {
  if (create->step == WAL_CREATE_CLOSE) {
    submit (create, WAL_CREATE_REMOVE);
  } else {
    create->step = WAL_CREATE_IDLE;
    create->done (create, create->status);
  }
}

static void advance (struct wal_segment_create *create) {
  enum wal_segment_create_step next = create->step + 1;
  if (create->step == WAL_CREATE_FILE) {
    create->file = create->request.file;
  }
  if (next == WAL_CREATE_BODY && create->slice_count == 0) {
    next = WAL_CREATE_SYNC;
  }
  if (next == WAL_CREATE_CLOSE) {
    finish (create, RAFT_OK);
  } else {
    submit (create, next);
  }
}

static void on_done (struct fs_request *request) {
  struct wal_segment_create *create = request->owner;
  if (create->step >= WAL_CREATE_CLOSE) {
    on_given_up (create);
  } else if (request->status == RAFT_EDISK_FULL
             || request->status == RAFT_EOVERLOADED) {
    give_up (create, request->status);
  } else if (request->status != RAFT_OK) {
    finish (create, request->status);
  } else {
    advance (create);
  }
}
