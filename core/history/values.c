/* SPDX-License-Identifier: MIT
**
** values.c - splitting pairs into a key and a value, and finding the initial
** value of registers; see history.h.
**
** Jepsen's library for tests with many keys, jepsen.independent, gives each
** operation a pair as its value: [KEY 3] to write 3, [KEY nil] to read.
** has_pairs recognises such a history by the input [KEY nil], because in a
** history without keys the input of a read is plain nil. */

#include <string.h>

#include "history/history.h"
#include "wire/value.h"

/* A value that may be a list, and its first elements. */
struct elements {
  uint32_t count; /* 0: not a list */
  struct wire_view at[3];
};

static void read_elements (const struct history *history, uint32_t value,
                           struct elements *elements) {
  const struct raft_pool_entry *entry;
  struct wire_cursor cursor;
  uint32_t i;
  elements->count = 0;
  if (value == HISTORY_NONE) {
    return;
  }
  entry = raft_pool_get (&history->values, value);
  cursor.data = entry->data;
  cursor.size = entry->size;
  cursor.at = 0;
  if (wire_cursor_array (&cursor, &elements->count) != RAFT_OK) {
    elements->count = 0;
  }
  for (i = 0; i < elements->count && i < 3; i++) {
    (void)wire_cursor_value (&cursor, &elements->at[i]);
  }
}

static bool is_nil (const struct wire_view *value) {
  return value->size == 1 && value->data[0] == 0xc0;
}

/* Returns whether a value has the form [nil X]. Some Jepsen tests use registers
** that hold [VERSION VALUE]. In a call the version is nil, because the client
** does not know it yet. */
static bool is_without_version (const struct wire_view *value) {
  return value->size > 2 && value->data[0] == 0x92 && value->data[1] == 0xc0;
}

static bool is_word (const struct history *history,
                     const struct history_operation *operation,
                     const char *word) {
  const struct raft_pool_entry *f
    = raft_pool_get (&history->words, operation->f);
  return f->size == strlen (word) && memcmp (f->data, word, f->size) == 0;
}

bool history_is_write (const struct history *history,
                       const struct history_operation *operation) {
  return is_word (history, operation, "write")
         || is_word (history, operation, "put")
         || is_word (history, operation, "add")
         || is_word (history, operation, "append")
         || is_word (history, operation, "enqueue");
}

bool history_is_read (const struct history *history,
                      const struct history_operation *operation) {
  return is_word (history, operation, "read")
         || is_word (history, operation, "get")
         || is_word (history, operation, "dequeue");
}

static bool is_integer (const struct history *history, uint32_t number) {
  struct wire_cursor cursor = { NULL, 0, 0 };
  struct wire_value value;
  if (number == HISTORY_NONE) {
    return false;
  }
  cursor.data = raft_pool_get (&history->values, number)->data;
  cursor.size = raft_pool_get (&history->values, number)->size;
  return wire_cursor_next (&cursor, &value) == RAFT_OK
         && value.type == WIRE_INTEGER;
}

/* Returns whether all writes learn their value late, and write integers.
** Otherwise the integer of a timed-out write is probably an error code. */
static bool writes_late_integers (const struct history *history) {
  for (size_t i = 0; i < history->count; i++) {
    const struct history_operation *operation = &history->operations[i];
    if (history_is_write (history, operation)
        && (operation->input != HISTORY_NONE
            || (operation->outcome == HISTORY_OK
                && !is_integer (history, operation->output)))) {
      return false;
    }
  }
  return true;
}

void history_complete_inputs (struct history *history, bool only_if_all) {
  bool trusts_info = writes_late_integers (history);
  for (size_t i = 0; only_if_all && i < history->count; i++) {
    if (history->operations[i].input != HISTORY_NONE
        && history_is_write (history, &history->operations[i])) {
      return;
    }
  }
  for (size_t i = 0; i < history->count; i++) {
    struct history_operation *operation = &history->operations[i];
    if (operation->input == HISTORY_NONE
        && (operation->outcome == HISTORY_OK
            || (trusts_info && operation->outcome == HISTORY_INFO
                && is_integer (history, operation->output)))
        && history_is_write (history, operation)) {
      operation->input = operation->output;
    }
  }
}

static bool has_pairs (const struct history *history) {
  bool has_read = false;
  size_t i;
  for (i = 0; i < history->count; i++) {
    const struct history_operation *operation = &history->operations[i];
    struct elements elements;
    read_elements (history, operation->input, &elements);
    if (operation->key != HISTORY_NONE
        || !(elements.count == 2
             || (elements.count == 3 && is_word (history, operation, "cas")))
        || is_nil (&elements.at[0])) { /* a version, and not a key */
      return false;
    }
    has_read = has_read || is_nil (&elements.at[1])
               || is_without_version (&elements.at[1]);
  }
  return has_read;
}

static int number_of (struct history *history, const struct wire_view *value,
                      uint32_t *number) {
  *number = HISTORY_NONE;
  return is_nil (value) ? RAFT_OK
                        : raft_pool_add (&history->values, value->data,
                                         value->size, number);
}

/* Given the elements [KEY OLD NEW], adds the list [OLD NEW] to the pool
** history->values and sets *number to its index there. */
static int number_of_rest (struct history *history,
                           const struct elements *elements,
                           uint32_t *number) {
  struct raft_buffer list;
  int status;
  raft_buffer_init (&list, history->memory);
  status = wire_value_array (&list, 2);
  if (status == RAFT_OK) {
    status = raft_buffer_append (&list, elements->at[1].data,
                                 elements->at[1].size);
  }
  if (status == RAFT_OK) {
    status = raft_buffer_append (&list, elements->at[2].data,
                                 elements->at[2].size);
  }
  if (status == RAFT_OK) {
    status = raft_pool_add (&history->values, list.data, list.size, number);
  }
  raft_buffer_free (&list);
  return status;
}

static int split (struct history *history,
                  struct history_operation *operation) {
  struct elements input, output;
  int status;
  read_elements (history, operation->input, &input);
  if (operation->outcome != HISTORY_OK) {
    operation->output = HISTORY_NONE; /* a pair is no list of steps */
  }
  read_elements (history, operation->output, &output);
  if (output.count > 0
      && (output.at[0].size != input.at[0].size
          || memcmp (output.at[0].data, input.at[0].data, input.at[0].size)
               != 0)) {
    output.count = 0; /* without the key, the whole list is the result */
  }
  status = number_of (history, &input.at[0], &operation->key);
  if (status == RAFT_OK) {
    status = input.count == 2
               ? number_of (history, &input.at[1], &operation->input)
               : number_of_rest (history, &input, &operation->input);
  }
  if (status == RAFT_OK && output.count == 2) {
    status = number_of (history, &output.at[1], &operation->output);
  } else if (status == RAFT_OK && output.count == 3) {
    status = number_of_rest (history, &output, &operation->output);
  }
  return status;
}

int history_split_pairs (struct history *history) {
  size_t i;
  int status = RAFT_OK;
  if (!has_pairs (history)) {
    return RAFT_OK;
  }
  for (i = 0; i < history->count && status == RAFT_OK; i++) {
    status = split (history, &history->operations[i]);
  }
  return status;
}

/* ---- the initial value of registers ------------------------------------ */

static bool is_zero (const struct history *history, uint32_t value) {
  const struct raft_pool_entry *entry;
  if (value == HISTORY_NONE) {
    return false;
  }
  entry = raft_pool_get (&history->values, value);
  return entry->size == 1 && entry->data[0] == 0;
}

/* What an event reveals about whether a register's initial value is 0: nothing,
** that the register held 0, that 0 may be written to it, or that a read
** returned nil. */
enum zero { ZERO_UNKNOWN, ZERO_SEEN, ZERO_WRITTEN, ZERO_NIL };

static enum zero see (const struct history *history, uint32_t event) {
  const struct history_operation *operation = &history->operations[event / 2];
  bool is_end = event % 2 == 1;
  bool is_ok = operation->outcome == HISTORY_OK;
  struct elements pair;
  if (is_word (history, operation, "read")) {
    return !is_end || !is_ok                          ? ZERO_UNKNOWN
           : operation->output == HISTORY_NONE        ? ZERO_NIL
           : is_zero (history, operation->output) ? ZERO_SEEN
                                                      : ZERO_UNKNOWN;
  }
  if (!is_end && is_zero (history, operation->input)) {
    return ZERO_WRITTEN;
  }
  if (!is_word (history, operation, "cas")) {
    return ZERO_UNKNOWN;
  }
  read_elements (history, operation->input, &pair);
  if (pair.count == 2 && !is_end && pair.at[1].data[0] == 0) {
    return ZERO_WRITTEN;
  }
  return pair.count == 2 && is_end && is_ok && pair.at[0].data[0] == 0
             && (operation->output == HISTORY_NONE
                 || raft_pool_get (&history->values, operation->output)
                        ->data[0] != 0xc2) /* 0xc2 encodes false */
           ? ZERO_SEEN
           : ZERO_UNKNOWN;
}

int history_begins_with_zero (struct history *history, bool *begins) {
  size_t size = history->values.count + 1; /* one more, for "no key" */
  bool *written = raft_allocate_zeroed (history->memory, size);
  size_t i;
  *begins = false;
  if (written == NULL) {
    return RAFT_ENOMEM;
  }
  for (i = 0; i < history->event_count; i++) {
    uint32_t key = history->operations[history->events[i] / 2].key;
    bool *is_written = &written[key == HISTORY_NONE ? size - 1 : key];
    enum zero zero = see (history, history->events[i]);
    if (zero == ZERO_NIL) {
      *begins = false;
      break;
    }
    *begins = *begins || (zero == ZERO_SEEN && !*is_written);
    *is_written = *is_written || zero == ZERO_WRITTEN;
  }
  raft_release (history->memory, written, size);
  return RAFT_OK;
}
