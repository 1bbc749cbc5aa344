/* SPDX-License-Identifier: MIT
**
** lost_commits.h - keeps a member stopped whose leader lacks committed entries.
**
** The commit index is not stored. After a restart the member would therefore
** let that leader overwrite the entries, of which it may have the last copy.
** The file "lost-commits" in its directory prevents the restart. It holds the
** message with which the member stopped. */

#ifndef RAFT_UV_LOST_COMMITS_H
#define RAFT_UV_LOST_COMMITS_H

#include "base/error.h"

/* Writes the file into the directory 'dir', durably. If that fails, replaces
** *why by a message that says so. */
void real_lost_commits_record (const char *dir, struct raft_detail *why);

/* Returns RAFT_ELOST_COMMITS, with the stored message in *why, if the directory
** 'dir' has the file. */
int real_lost_commits_check (const char *dir, struct raft_detail *why);

#endif
