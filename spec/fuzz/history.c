/* SPDX-License-Identifier: MIT
**
** history.c - libFuzzer target: the parsers of history files, which record the
** operations of a test's clients.
**
** The first byte chooses a chunk size. Parsing the text in chunks must give the
** same result as parsing it whole, and Lua must be able to decode every value
** that the parser has stored. */

#include <string.h>

#include "base/panic.h"
#include "history/reader.h"
#include "wire/value.h"

int LLVMFuzzerTestOneInput (const uint8_t *data, size_t size);

static int read_in_parts (struct history *history, const uint8_t *data,
                          size_t size, size_t part) {
  struct raft_detail detail;
  struct reader reader;
  bool is_sorted;
  int status = RAFT_OK;
  reader_init (&reader, history, INT64_MAX);
  while (size > 0 && status == RAFT_OK) {
    size_t next = size < part ? size : part;
    status = reader_feed (&reader, data, next, false, &detail);
    data += next;
    size -= next;
  }
  if (status == RAFT_OK) {
    status = reader_feed (&reader, "", 0, true, &detail);
  }
  reader_free (&reader);
  if (status == RAFT_OK) {
    status = history_split_pairs (history);
  }
  if (status == RAFT_OK) {
    status = history_sort (history, &is_sorted);
  }
  return status;
}

static void check_values (const struct raft_pool *pool) {
  size_t i;
  for (i = 0; i < pool->count; i++) {
    const struct raft_pool_entry *entry = &pool->entries[i];
    struct raft_detail detail;
    if (wire_value_check_valid (entry->data, entry->size, &detail) != RAFT_OK) {
      raft_panic (detail.text, "history.c", (int)i);
    }
  }
}

int LLVMFuzzerTestOneInput (const uint8_t *data, size_t size) {
  struct history whole, parts;
  int status;
  bool begins;
  if (size < 1) {
    return 0;
  }
  history_init (&whole, &raft_memory_plain);
  history_init (&parts, &raft_memory_plain);
  status = read_in_parts (&whole, data + 1, size - 1, size);
  raft_assert (status
               == read_in_parts (&parts, data + 1, size - 1, data[0] + 1u));
  raft_assert (whole.count == parts.count);
  raft_assert (whole.event_count == parts.event_count);
  raft_assert (whole.event_count == 0
               || memcmp (whole.events, parts.events,
                          whole.event_count * sizeof *whole.events) == 0);
  check_values (&whole.values);
  check_values (&whole.processes);
  raft_assert (history_begins_with_zero (&whole, &begins) == RAFT_OK);
  history_free (&whole);
  history_free (&parts);
  return 0;
}
