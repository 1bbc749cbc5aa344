/* SPDX-License-Identifier: MIT
**
** fs.h - a disk that loses unsynced changes when the process is killed. It
** wraps another port_fs ('below').
**
** All writes and renames are held in memory until they are synced, and only
** then submitted to the wrapped disk. The caller sees its own changes at once.
** SIGKILL alone does not test durability, because the page cache survives the
** process. With this wrapper, a killed process loses its unsynced changes as in
** a power loss.
**
** The wrapper removes files and creates empty files at once. A real power loss
** could undo these operations. The wrapper need not simulate this, because
** undoing them would not harm the log. */

#ifndef RAFT_FAULT_FS_H
#define RAFT_FAULT_FS_H

#include "fault/hits.h"
#include "base/types.h"
#include "port/fs.h"

struct fault_fs;

/* 'below' must stay valid until fault_fs_free. Returns NULL when out of
** memory. */
struct fault_fs *fault_fs_new (struct port_fs *below);
/* Frees the wrapper and drops its unsynced changes and pending requests. The
** caller must ensure that the wrapped disk does not complete these requests
** afterwards. */
void fault_fs_free (struct fault_fs *fault);

/* Returns the port_fs that injects the faults. Valid until fault_fs_free. */
struct port_fs *fault_fs_port (struct fault_fs *fault);
/* Reports to 'hits' from now on. */
void fault_fs_watch (struct fault_fs *fault, struct fault_hits *hits);

/* If 'lies' is true, syncs report success but make nothing durable. No correct
** disk behaves this way. */
void fault_fs_lie (struct fault_fs *fault, bool lies);

/* Call this when 'sync', a sync of a file or of the directory, has failed. The
** changes that it should have made durable stay visible, but no later sync
** writes them, and they are lost after a restart. Operating systems do the
** same: after an error the pages count as clean (Rebello et al., "Can
** applications recover from fsync failures?", ATC'20). */
void fault_fs_on_sync_failed (struct fault_fs *fault,
                              const struct fs_request *sync);

#define FAULT_FS_ALL UINT64_MAX

/* Call this function before the process kills itself. It writes a random part
** of the unsynced contents of open files to the wrapped disk, because some
** sectors may survive a real power loss. 'bits' is the seed that selects the
** surviving data, or FAULT_FS_ALL to write everything. Unsynced renames are
** never performed. When the writes are complete, the wrapper calls last->done.
** The caller need not set the other fields of 'last'. */
void fault_fs_write_held (struct fault_fs *fault, uint64_t bits,
                          struct fs_request *last);

/* Returns the number of bytes that wait in memory for a sync. Writes whose sync
** has failed do not count. */
uint64_t fault_fs_held (const struct fault_fs *fault);

#endif
