/* SPDX-License-Identifier: MIT
**
** ignored.c - records the fields that the reader of a history ignores. */

#include "history/ignored.h"

#include <string.h>

#include "base/error.h"

int ignored_name (struct ignored *ignored, const void *name, size_t size,
                  uint32_t *number) {
  for (*number = 0; *number < ignored->names.count; ++*number) {
    const struct raft_pool_entry *known
      = raft_pool_get (&ignored->names, *number);
    if (known->size == size
        && (size == 0 || memcmp (known->data, name, size) == 0)) {
      return RAFT_OK;
    }
  }
  return *number < IGNORED_MAX
           ? raft_pool_add (&ignored->names, name, size, number) : RAFT_OK;
}

static void note_first (uint32_t *line, bool applies, uint32_t now) {
  if (applies && *line == 0) {
    *line = now;
  }
}

static void note_field (struct ignored_field *field,
                        const struct ignored_event *event, uint64_t sum) {
  note_first (&field->unnamed_line, event->needs_value && !event->names_value,
              event->line);
  note_first (&field->nil_line,
              event->needs_value && event->is_read && !event->has_value,
              event->line);
  if (event->is_call && !event->has_key) {
    field->varies |= field->keyless_line != 0 && field->keyless_sum != sum;
    field->keyless_sum = sum;
    note_first (&field->keyless_line, true, event->line);
  }
  field->is_beside_value |= event->has_value;
  field->is_in_read_call |= event->is_call && event->is_read;
}

void ignored_note (struct ignored *ignored, const struct ignored_event *event,
                   const struct ignored_set *set) {
  ignored->has_output
    |= event->needs_value && event->is_read && event->has_value;
  for (size_t i = 0; i < ignored->names.count; i++) {
    if ((set->fields >> i & 1) != 0) {
      note_field (&ignored->fields[i], event, set->sums[i]);
    }
  }
}
