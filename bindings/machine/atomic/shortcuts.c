/* SPDX-License-Identifier: MIT
**
** shortcuts.c - stores and follows the chains by which a slow pattern search
** skips what has failed before (shortcuts.h). */

#include <stdlib.h>

#include "bindings/machine/atomic/pattern.h"
#include "bindings/machine/internal.h"

void machine_shortcuts_clear (struct machine_shortcuts *self) {
  if (self->owner != NULL) {
    for (int i = 0; i < SHORTCUT_ROWS; i++) {
      free (self->rows[i]);
    }
    *self = (struct machine_shortcuts){ .owner = NULL };
  }
}

struct shortcut *machine_shortcut_at (const struct pattern_search *search,
                                      const char *item, const char *at) {
  struct machine_shortcuts *self = search->dialect->shortcuts;
  struct shortcut **row = &self->rows[item - search->pattern];
  size_t count = (size_t)(search->end - search->subject) + 1;
  raft_assert (self->owner == search);
  if (*row == NULL
      && count <= (SHORTCUT_BYTES_MAX - self->bytes) / sizeof **row) {
    self->bytes += count * sizeof **row;
    *row = calloc (count, sizeof **row);
  }
  return *row != NULL ? *row + (at - search->subject) : NULL;
}

struct shortcut_sum machine_shortcut_sum (struct shortcut *link) {
  struct shortcut_sum sum = { 0, 0 };
  for (; link->bytes != 0; link += link->bytes) {
    struct shortcut next = link[link->bytes];
    if (next.work <= UINT32_MAX - link->work) {
      link->work += next.work;
      link->bytes += next.bytes;
    }
    sum.work += link->work;
    sum.bytes += link->bytes;
  }
  return sum;
}

const struct shortcut *machine_shortcut_of_brackets (
  const struct pattern_search *search, const char *item, const char *at) {
  struct shortcut *row = machine_shortcut_at (search, item, search->subject);
  if (row == NULL) {
    return NULL;
  } else if (row[0].work == 0) {
    row[0].work = 1; /* marks the row as filled */
    for (ptrdiff_t i = search->end - search->subject - 1; i >= 0; i--) {
      /* An opening bracket is skipped together with its pair. */
      int32_t skip = 1 + (search->subject[i] == item[2] ? row[i + 1].bytes : 0);
      if (search->subject[i] == item[3]) {
        row[i].bytes = 1;
      } else if (row[i + skip].bytes > 0) {
        row[i].bytes = skip + row[i + skip].bytes;
      }
    }
  }
  return row + (at - search->subject);
}
