/* SPDX-License-Identifier: MIT
**
** memory.h - how much memory the host or container has left. */

#ifndef RAFT_OS_MEMORY_H
#define RAFT_OS_MEMORY_H

#include "base/types.h"

/* Returns how many more bytes this process may use according to the kernel and
** its cgroup limits, or UINT64_MAX if unknown. 'root' is the directory that
** contains proc/ and sys/; pass "" for the real ones. */
uint64_t os_spare_memory (const char *root);
/* Returns the free memory of malloc to the system. This takes time by the
** amount of that memory, in the whole process. */
void os_trim_memory (void);

#endif
