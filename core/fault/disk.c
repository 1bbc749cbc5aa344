/* SPDX-License-Identifier: MIT
**
** disk.c - delays disk requests and makes them fail.
**
**   submit ─► | waiting … | ─► below ─► done
**                 └ a slow sync delays all requests after it
**
** For a request that is to fail, the wrapper submits an FS_LIST to the wrapped
** disk ('below') instead, and reports the error when the FS_LIST completes.
** Listing the directory changes nothing, but it makes the failed request
** complete in order with the others. If memory runs out, an assertion fails,
** since this code is for tests only. */

#include "fault/disk.h"

#include <string.h>

#include "base/error.h"
#include "base/list.h"
#include "base/memory.h"
#include "base/panic.h"

/* Pairs a request of the caller with the request that is submitted to the
** wrapped disk on its behalf. */
struct fault_task {
  struct fs_request request; /* submitted to the wrapped disk */
  struct fault_task *next_queued;
  struct fault_task *next; /* in the list of all tasks */
  struct fault_task *previous;
  struct fault_disk *fault;
  struct fs_request *above;
  /* The error to inject, or RAFT_OK to report the result of the wrapped
  ** disk. */
  int status;
  struct raft_buffer nothing;
};

struct fault_file {
  int64_t number;
  uint64_t size;
};

struct fault_disk {
  struct port_fs port; /* must be the first field */
  struct port_fs *below;
  struct port_clock *clock;
  struct fault_hits *hits;  /* may be NULL */
  struct fault_task *first; /* queue of requests that are not submitted yet */
  struct fault_task *last;
  struct fault_task *tasks; /* all tasks, newest first */
  bool is_holding; /* the first request in the queue waits until 'until' */
  raft_time until;
  raft_time slow_us;
  uint64_t left;            /* bytes by which files may still grow */
  bool refuses_writes;      /* also those that let no file grow */
  uint64_t fail;            /* the Nth write or sync fails; 0: none */
  void (*lost) (void *owner, const struct fs_request *sync);
  void *owner;              /* argument of 'lost' */
  struct fault_file *files; /* open files */
  size_t file_count;
  size_t file_capacity;
};

/* ---- files ------------------------------------------------------------- */

static struct fault_file *find (struct fault_disk *fault, int64_t number) {
  for (size_t i = 0; i < fault->file_count; i++) {
    if (fault->files[i].number == number) {
      return &fault->files[i];
    }
  }
  return NULL;
}

static void add_file (struct fault_disk *fault,
                      const struct fs_request *opened, uint64_t size) {
  void *files = fault->files;
  int status = raft_reserve (&raft_memory_plain, &files,
                             &fault->file_capacity, fault->file_count + 1,
                             sizeof *fault->files);
  raft_assert (status == RAFT_OK);
  fault->files = files;
  fault->files[fault->file_count].number = opened->file;
  fault->files[fault->file_count].size = size;
  fault->file_count++;
}

static void remove_file (struct fault_disk *fault, int64_t number) {
  struct fault_file *file = find (fault, number);
  if (file != NULL) {
    *file = fault->files[--fault->file_count];
  }
}

static uint64_t end_of (const struct fs_request *request) {
  uint64_t end = request->offset;
  for (size_t i = 0; i < request->slice_count; i++) {
    end += request->slices[i].size;
  }
  return end;
}

/* Subtracts the growth of a file from the simulated free space. Returns
** RAFT_EDISK_FULL if there is not enough. */
static int grow (struct fault_disk *fault, const struct fs_request *request,
                 uint64_t end) {
  struct fault_file *file = find (fault, request->file);
  uint64_t more;
  if (file == NULL || end <= file->size) {
    return RAFT_OK;
  }
  more = end - file->size;
  if (fault->left != FAULT_DISK_ENDLESS) {
    if (more > fault->left) {
      return RAFT_EDISK_FULL;
    }
    fault->left -= more;
  }
  file->size = end;
  return RAFT_OK;
}

/* ---- failures ---------------------------------------------------------- */

static bool is_sync (const struct fs_request *request) {
  return request->operation == FS_SYNC
         || request->operation == FS_SYNC_DIRECTORY;
}

static int next_failure (struct fault_disk *fault,
                         const struct fs_request *request) {
  bool can_fail = is_sync (request) || request->operation == FS_WRITE;
  if (can_fail && fault->fail > 0) {
    fault->fail--;
    if (fault->fail == 0) {
      return RAFT_EIO;
    }
  }
  switch (request->operation) {
    case FS_ALLOCATE:
      return grow (fault, request, request->size);
    case FS_WRITE:
      return fault->refuses_writes ? RAFT_EDISK_FULL
                                   : grow (fault, request, end_of (request));
    case FS_CREATE:
      return fault->left == 0 ? RAFT_EDISK_FULL : RAFT_OK;
    default:
      return RAFT_OK;
  }
}

/* ---- completions ------------------------------------------------------- */

static void task_free (struct fault_task *task) {
  RAFT_LIST_REMOVE (task->fault->tasks, task);
  raft_buffer_free (&task->nothing);
  raft_release (&raft_memory_plain, task, sizeof *task);
}

static void on_done (struct fs_request *request) {
  struct fault_task *task = request->owner;
  struct fs_request *above = task->above;
  above->status = task->status != RAFT_OK ? task->status : request->status;
  if (task->status == RAFT_OK) {
    above->file = request->file;
    above->size = request->size;
  }
  if (above->status == RAFT_OK && above->operation == FS_OPEN) {
    add_file (task->fault, above, above->size);
  } else if (above->status == RAFT_OK && above->operation == FS_CREATE) {
    add_file (task->fault, above, 0);
  }
  task_free (task);
  above->done (above);
}

/* ---- queueing disk requests -------------------------------------------- */

static void send (struct fault_disk *fault, struct fault_task *task) {
  task->status = next_failure (fault, &task->request);
  if (task->request.operation == FS_CLOSE) {
    remove_file (fault, task->request.file);
  }
  if (task->status != RAFT_OK) {
    fault_hit (fault->hits,
               task->status == RAFT_EIO ? RAFT_HIT_FAIL : RAFT_HIT_FULL,
               FAULT_SELF, 0, true);
    if (fault->lost != NULL && is_sync (&task->request)) {
      fault->lost (fault->owner, &task->request);
    }
    task->request.operation = FS_LIST;
    task->request.bytes = &task->nothing;
  }
  fault->below->submit (fault->below, &task->request);
}

static void pump (struct fault_disk *fault) {
  while (fault->first != NULL) {
    struct fault_task *task = fault->first;
    if (is_sync (&task->request) && fault->slow_us > 0
        && !fault->is_holding) {
      fault_hit (fault->hits, RAFT_HIT_SLOW, FAULT_SELF, 0, true);
      fault->is_holding = true;
      fault->until = fault->clock->now (fault->clock) + fault->slow_us;
    }
    if (fault->is_holding
        && fault->clock->now (fault->clock) < fault->until) {
      return;
    }
    fault->is_holding = false;
    RAFT_QUEUE_POP (fault->first, fault->last, next_queued);
    send (fault, task);
  }
}

static void submit (struct port_fs *port, struct fs_request *request) {
  struct fault_disk *fault = (struct fault_disk *)(void *)port;
  struct fault_task *task
    = raft_allocate_zeroed (&raft_memory_plain, sizeof *task);
  raft_assert (task != NULL);
  task->fault = fault;
  task->above = request;
  task->request = *request;
  task->request.done = on_done;
  task->request.owner = task;
  task->request.runtime_data = NULL;
  raft_buffer_init (&task->nothing, &raft_memory_plain);
  RAFT_LIST_PUSH (fault->tasks, task);
  RAFT_QUEUE_PUSH (fault->first, fault->last, task, next_queued);
  pump (fault);
}

/* ---- construction and fault settings ----------------------------------- */

struct fault_disk *fault_disk_new (struct port_fs *below,
                                   struct port_clock *clock) {
  struct fault_disk *fault
    = raft_allocate_zeroed (&raft_memory_plain, sizeof *fault);
  if (fault != NULL) {
    fault->port.submit = submit;
    fault->port.read_ahead_bytes = below->read_ahead_bytes;
    fault->below = below;
    fault->clock = clock;
    fault->left = FAULT_DISK_ENDLESS;
  }
  return fault;
}

void fault_disk_free (struct fault_disk *fault) {
  if (fault == NULL) {
    return;
  }
  while (fault->tasks != NULL) {
    task_free (fault->tasks);
  }
  raft_release (&raft_memory_plain, fault->files,
                fault->file_capacity * sizeof *fault->files);
  raft_release (&raft_memory_plain, fault, sizeof *fault);
}

void fault_disk_watch (struct fault_disk *fault, struct fault_hits *hits) {
  fault->hits = hits;
}

struct port_fs *fault_disk_port (struct fault_disk *fault) {
  return &fault->port;
}

void fault_disk_slow (struct fault_disk *fault, raft_time by) {
  fault->slow_us = by;
  if (by == 0) {
    fault->is_holding = false;
    pump (fault);
  }
}

void fault_disk_fill (struct fault_disk *fault, uint64_t left) {
  fault->left = left;
  fault->refuses_writes = false;
}

void fault_disk_refuse_writes (struct fault_disk *fault) {
  fault->refuses_writes = true;
}

void fault_disk_fail (struct fault_disk *fault, uint64_t nth) {
  fault->fail = nth;
}

void fault_disk_on_sync_failed (struct fault_disk *fault,
                                void (*lost) (void *owner,
                                              const struct fs_request *sync),
                                void *owner) {
  fault->lost = lost;
  fault->owner = owner;
}

/* ---- timers ------------------------------------------------------------ */

raft_time fault_disk_deadline (const struct fault_disk *fault) {
  return fault->is_holding ? fault->until : RAFT_TIME_MAX;
}

void fault_disk_on_time (struct fault_disk *fault) {
  pump (fault);
}
