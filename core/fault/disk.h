/* SPDX-License-Identifier: MIT
**
** disk.h - a wrapper around a port_fs that delays requests, reports a full
** disk, or makes writes and syncs fail.
**
** The wrapped disk ('below') can be the real disk, the simulated disk, or the
** wrapper in fault/fs.h. This wrapper passes requests to the wrapped disk in
** the order of submission, and completes them in that order, never inside
** submit().
**
** A request with an injected failure never reaches the wrapped disk. The
** wrapper in fault/fs.h must learn of a failed sync, so that it never writes
** the changes that the sync covered. A callback (fault_disk_on_sync_failed)
** reports the failure to that wrapper. */

#ifndef RAFT_FAULT_DISK_H
#define RAFT_FAULT_DISK_H

#include "fault/hits.h"
#include "port/clock.h"
#include "port/fs.h"

#define FAULT_DISK_ENDLESS UINT64_MAX

struct fault_disk;

/* 'below' and 'clock' must stay valid until fault_disk_free. Returns NULL when
** out of memory. */
struct fault_disk *fault_disk_new (struct port_fs *below,
                                   struct port_clock *clock);
/* Frees the wrapper and drops its pending requests. The caller must ensure that
** the wrapped disk does not complete them afterwards. */
void fault_disk_free (struct fault_disk *fault);

/* Returns the port_fs that injects the faults. Valid until fault_disk_free. */
struct port_fs *fault_disk_port (struct fault_disk *fault);
/* Reports to 'hits' from now on. */
void fault_disk_watch (struct fault_disk *fault, struct fault_hits *hits);

/* Makes each sync take 'by' microseconds longer; 0: no delay. */
void fault_disk_slow (struct fault_disk *fault, raft_time by);
/* Lets all files together grow by only 'left' more bytes. Removing a file frees
** no space. FAULT_DISK_ENDLESS lifts the limit. */
void fault_disk_fill (struct fault_disk *fault, uint64_t left);
/* Until the next fault_disk_fill, every write fails, as on a full copy-on-write
** file system. */
void fault_disk_refuse_writes (struct fault_disk *fault);
/* Makes the Nth write or sync from now on fail. If 'nth' is 0, none fails. */
void fault_disk_fail (struct fault_disk *fault, uint64_t nth);

/* Sets a function that is called for each failing sync, before the sync's own
** 'done' callback. */
void fault_disk_on_sync_failed (struct fault_disk *fault,
                                void (*lost) (void *owner,
                                              const struct fs_request *sync),
                                void *owner);

/* Returns when the caller must call fault_disk_on_time, which passes on the
** delayed requests; RAFT_TIME_MAX: never. */
raft_time fault_disk_deadline (const struct fault_disk *fault);
void fault_disk_on_time (struct fault_disk *fault);

#endif
