/* SPDX-License-Identifier: MIT
**
** internal.h - struct sim_disk, for disk.c and inspect.c only. */

#ifndef RAFT_SIM_DISK_INTERNAL_H
#define RAFT_SIM_DISK_INTERNAL_H

#include "sim/disk/disk.h"
#include "sim/disk/file.h"
#include "sim/disk/names.h"

struct sim_handle {
  int64_t number;
  uint64_t process;
  struct sim_file *file;
};

struct sim_plan {
  uint64_t after;
  int status; /* 0: no fault is planned */
};

struct sim_disk {
  struct port_fs port; /* must be the first field */
  bool is_made;        /* the directory exists */
  struct sim_names names;
  struct sim_handle *handles;
  size_t handle_count;
  size_t handle_capacity;
  int64_t last_handle;
  uint64_t process;    /* the process that performs the current requests */
  uint64_t holder;     /* process that holds the lock; 0: none */
  uint64_t capacity;   /* in bytes; 0: unlimited */
  struct fs_request *oldest; /* pending; linked through 'runtime_data' */
  struct fs_request *newest;
  size_t pending;
  struct sim_plan plans[SIM_DISK_FAULTS];
  struct sim_keep_policy *policy;
  bool refuses_writes; /* also those to space that is allocated */
  bool lies;           /* syncs have no effect */
  bool asks_names; /* 'policy' is deciding on a name, not on contents */
  struct sim_disk_counts counts;
};

#endif
