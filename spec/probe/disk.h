/* SPDX-License-Identifier: MIT
**
** disk.h - the simulated disk as a userdata, for other parts of raft.probe. */

#ifndef RAFT_SPEC_PROBE_DISK_H
#define RAFT_SPEC_PROBE_DISK_H

#include "bindings/compat.h"
#include "fault/disk.h"
#include "fault/fs.h"
#include "sim/disk/disk.h"
#include "spec/probe/clock.h"

struct probe_request;

struct probe_disk {
  struct sim_disk *disk;   /* NULL: closed */
  /* Optional wrappers that inject faults; NULL if unused. A request passes
  ** through 'trouble', then through 'fault', and then reaches 'disk'. */
  struct fault_fs *fault;
  struct fault_disk *trouble;
  struct probe_clock clock;
  struct probe_request *requests;
  lua_Integer last_id;
};

/* Returns the disk at a stack index. Raises an error when there is none. */
struct probe_disk *probe_disk_check (lua_State *L, int index);

/* The interface for requests to this disk. */
struct port_fs *probe_disk_port (struct probe_disk *disk);

#endif
