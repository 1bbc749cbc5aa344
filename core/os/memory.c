/* SPDX-License-Identifier: MIT
**
** memory.c - how much memory the host or container has left.
**
** fork() succeeds even if memory is short, because pages are copied lazily. If
** memory runs out later, the OOM killer kills a process, or possibly every
** process in the container. Callers therefore check the spare memory before
** they fork.
** Sources: proc(5), cgroups(7). */

#include "os/memory.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#if __has_include (<malloc.h>)
#include <malloc.h>
#endif

#define TEXT_BYTES 1024 /* maximum size of a line or a path */

/* Where to find a control group's memory figures, in cgroup v2 and v1. 'line'
** identifies the group's line in /proc/self/cgroup, and 'mount' is the
** directory of all groups. 'limit' and 'used' are files in a group's directory,
** and 'caches' are keys in its file memory.stat. */
static const struct hierarchy {
  const char *line, *mount, *limit, *used, *caches[2];
} hierarchies[] = {
  { "0::", "sys/fs/cgroup", "memory.max", "memory.current",
    { "inactive_file ", "active_file " } },
  { ":memory:", "sys/fs/cgroup/memory", "memory.limit_in_bytes",
    "memory.usage_in_bytes", { "total_inactive_file ", "total_active_file " } }
};

/* Searches the file directory/name for 'word'. Returns the rest of the first
** line that contains it, or NULL. */
static const char *find (const char *directory, const char *name,
                         const char *word, char line[TEXT_BYTES]) {
  const char *found = NULL;
  FILE *file = snprintf (line, TEXT_BYTES, "%s/%s", directory, name)
                   < TEXT_BYTES ? fopen (line, "re") : NULL;
  if (file == NULL) {
    return NULL;
  }
  while (found == NULL && fgets (line, TEXT_BYTES, file) != NULL) {
    line[strcspn (line, "\n")] = '\0';
    found = strstr (line, word);
    if (found != NULL && found > line && isalpha ((unsigned char)found[-1])) {
      found = NULL; /* the end of a longer word */
    }
  }
  (void)fclose (file);
  return found != NULL ? found + strlen (word) : NULL;
}

static uint64_t number (const char *directory, const char *name,
                        const char *word, uint64_t otherwise) {
  char line[TEXT_BYTES], *end = NULL;
  const char *text = find (directory, name, word, line);
  uint64_t value = text != NULL ? strtoull (text, &end, 10) : 0;
  return end != text ? value : otherwise;
}

/* Returns the memory left in one cgroup. The page cache is treated as free, as
** in MemAvailable, because the kernel can reclaim it. */
static uint64_t spare_in (const char *group, const struct hierarchy *names) {
  uint64_t limit = number (group, names->limit, "", UINT64_MAX);
  uint64_t used, cache;
  if (limit == UINT64_MAX) {
    return limit;
  }
  used = number (group, names->used, "", 0);
  cache = number (group, "memory.stat", names->caches[0], 0)
          + number (group, "memory.stat", names->caches[1], 0);
  used -= cache < used ? cache : used;
  return used < limit ? limit - used : 0;
}

/* Lowers *spare to the least memory that is left in this process's control
** group or in any group above it. */
static void limit_by (const char *root, const struct hierarchy *names,
                      uint64_t *spare) {
  char line[TEXT_BYTES], group[TEXT_BYTES];
  const char *own = find (root, "proc/self/cgroup", names->line, line);
  if (own == NULL
      || snprintf (group, sizeof group, "%s/%s%s", root, names->mount, own)
           >= TEXT_BYTES) {
    return;
  }
  while (strlen (group) > strlen (root) + strlen (names->mount)) {
    uint64_t here = spare_in (group, names);
    *spare = here < *spare ? here : *spare;
    *strrchr (group, '/') = '\0';
  }
}

uint64_t os_spare_memory (const char *root) {
  uint64_t kib = number (root, "proc/meminfo", "MemAvailable:", UINT64_MAX);
  uint64_t spare = kib < UINT64_MAX / 1024 ? kib * 1024 : UINT64_MAX;
  limit_by (root, &hierarchies[0], &spare);
  limit_by (root, &hierarchies[1], &spare);
  return spare;
}

/* By itself, glibc returns only the free memory at the end of an arena. */
void os_trim_memory (void) {
#ifdef M_TRIM_THRESHOLD
  (void)malloc_trim (0);
#endif
}
