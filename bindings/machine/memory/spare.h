/* SPDX-License-Identifier: MIT
**
** spare.h - how much memory is left for a child process or a second state. */

#ifndef RAFT_BINDINGS_MACHINE_MEMORY_SPARE_H
#define RAFT_BINDINGS_MACHINE_MEMORY_SPARE_H

#include "base/types.h"

RAFT_HIDDEN_BEGIN

/* Returns how many more bytes this process may use according to the kernel and
** its cgroup limits, or UINT64_MAX if unknown. 'root' is the directory that
** contains proc/ and sys/; pass "" for the real ones. */
uint64_t machine_spare_memory (const char *root);

RAFT_HIDDEN_END

#endif
