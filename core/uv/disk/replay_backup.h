/* SPDX-License-Identifier: MIT
**
** replay_backup.h - saves the snapshots and the log of a replay that differed,
** before snapshots of the wrong state displace them. */

#ifndef RAFT_UV_ASIDE_H
#define RAFT_UV_ASIDE_H

#include "uv/disk/disk.h"

/* Makes the subdirectory "replay-LAST", with the log and the snapshots before
** the entry 'first', and describes the outcome in *outcome. Does nothing if the
** subdirectory exists. Call this on the disk's thread. */
void real_replay_backup_make (struct real_disk *disk, raft_index first,
                              raft_index last, struct raft_detail *outcome);

#endif
