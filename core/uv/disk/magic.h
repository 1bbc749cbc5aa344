/* SPDX-License-Identifier: MIT
**
** magic.h - recognises a file by its first bytes. */

#ifndef RAFT_UV_MAGIC_H
#define RAFT_UV_MAGIC_H

#include "base/types.h"

/* Returns whether the regular file 'name' in 'directory' begins with 'magic'
** and a zero byte. A file that this process has open is not read. */
bool real_has_magic (int directory, const char *name, const char *magic);

#endif
