/* SPDX-License-Identifier: MIT
**
** encoder.c - encodes a copy (copy.h) as canonical MessagePack, in steps.
**
** Keys are sorted with an incremental heapsort. Each step pushes one key onto
** the heap or pops one from it, so no step has to sort a whole table. */

#include <stdlib.h>

#include "base/panic.h"
#include "bindings/machine/freeze/copy.h"
#include "wire/value.h"

struct pair {
  const uint8_t *text; /* the key; NULL: the key is an integer */
  int64_t number;      /* the integer key, or the size of 'text' */
  size_t value;        /* offset of the value in the copy */
};

/* A table that is being encoded. */
struct level {
  struct copy_table table;
  size_t at; /* offset of the first key that is not in the heap yet */
  struct pair *heap;
  size_t count;
};

struct copy_encoder {
  const struct raft_buffer *copy;
  struct compact_pairs *maps;
  struct compact_encoder compact; /* encodes the current compact map */
  bool has_begun;
  unsigned depth;
  struct level levels[WIRE_VALUE_DEPTH];
};

/* ---- the heap ---------------------------------------------------------- */

static bool is_before (const struct pair *a, const struct pair *b) {
  if (a->text != NULL && b->text != NULL) {
    return wire_key_compare (a->text, (size_t)a->number, b->text,
                             (size_t)b->number) < 0;
  }
  return a->text == b->text ? a->number < b->number : a->text == NULL;
}

/* Inserts a pair at the free position 'at' and sifts it up. */
static void rise (struct pair *heap, size_t at, struct pair pair) {
  while (at > 0 && is_before (&pair, &heap[(at - 1) / 2])) {
    heap[at] = heap[(at - 1) / 2];
    at = (at - 1) / 2;
  }
  heap[at] = pair;
}

static struct pair take_first (struct level *level) {
  struct pair *heap = level->heap;
  struct pair first = heap[0];
  size_t at = 0;
  level->count--;
  for (size_t child = 1; child < level->count; child = 2 * at + 1) {
    child += child + 1 < level->count
             && is_before (&heap[child + 1], &heap[child]);
    heap[at] = heap[child];
    at = child;
  }
  rise (heap, at, heap[level->count]);
  return first;
}

/* ---- reading the copy -------------------------------------------------- */

static bool read_table (const struct raft_buffer *copy, size_t at,
                        struct copy_table *table) {
  if (copy->data[at] != COPY_TABLE) {
    return false;
  }
  memcpy (table, copy->data + at + 1, sizeof *table);
  return true;
}

/* Decodes the scalar at offset 'at', and returns the offset after it. */
static size_t read_scalar (const struct raft_buffer *copy, size_t at,
                           struct wire_value *value) {
  struct wire_cursor cursor = { copy->data, copy->size, at };
  int status = wire_cursor_next (&cursor, value);
  raft_assert (status == RAFT_OK);
  return cursor.at;
}

static void add_pair (const struct raft_buffer *copy, struct level *level) {
  struct copy_table table;
  struct wire_value scalar;
  struct pair pair;
  pair.value = read_scalar (copy, level->at, &scalar);
  pair.text = scalar.type == WIRE_STRING ? scalar.data : NULL;
  pair.number = scalar.type == WIRE_STRING ? scalar.count : scalar.integer;
  rise (level->heap, level->count++, pair);
  level->at = read_table (copy, pair.value, &table)
                ? (size_t)table.end : read_scalar (copy, pair.value, &scalar);
}

/* ---- writing ----------------------------------------------------------- */

/* Writes a scalar, or the MessagePack header of a table. */
static int begin_value (struct copy_encoder *encoder, size_t at,
                        struct raft_buffer *out) {
  struct level level = { .at = at + 1 + sizeof level.table };
  if (!read_table (encoder->copy, at, &level.table)) {
    struct wire_value scalar;
    size_t end = read_scalar (encoder->copy, at, &scalar);
    return scalar.type == WIRE_STRING
             ? wire_value_string (out, scalar.data, scalar.count)
             : raft_buffer_append (out, encoder->copy->data + at, end - at);
  }
  if (level.table.is_compact) {
    return compact_encoder_open (&encoder->compact,
                                 &encoder->maps[level.table.count], out);
  }
  if (level.table.count > 0) {
    level.heap = malloc (level.table.count * sizeof *level.heap);
    if (level.heap == NULL) {
      return RAFT_ENOMEM;
    }
    encoder->levels[encoder->depth++] = level;
  }
  return level.table.is_array ? wire_value_array (out, level.table.count)
                              : wire_value_map (out, level.table.count);
}

static int write_pair (struct copy_encoder *encoder, struct level *level,
                       struct raft_buffer *out) {
  struct pair pair = take_first (level);
  int status = RAFT_OK;
  if (pair.text != NULL) {
    status = wire_value_string (out, pair.text, (size_t)pair.number);
  } else if (!level->table.is_array) {
    status = wire_value_integer (out, pair.number);
  }
  if (level->count == 0) {
    free (level->heap);
    encoder->depth--;
  }
  return status != RAFT_OK ? status : begin_value (encoder, pair.value, out);
}

int machine_encoder_step (struct copy_encoder *encoder,
                          struct raft_buffer *out) {
  struct level *level;
  if (!encoder->has_begun) {
    encoder->has_begun = true;
    return begin_value (encoder, 0, out);
  }
  if (encoder->compact.left > 0) {
    return compact_encoder_step (&encoder->compact, out);
  }
  level = &encoder->levels[encoder->depth - 1];
  if (level->at < level->table.end) {
    add_pair (encoder->copy, level);
    return RAFT_OK;
  }
  return write_pair (encoder, level, out);
}

bool machine_encoder_is_done (const struct copy_encoder *encoder) {
  return encoder->has_begun && encoder->depth == 0
         && encoder->compact.left == 0;
}

struct copy_encoder *machine_encoder_new (struct machine_copy *copy) {
  struct copy_encoder *encoder = calloc (1, sizeof *encoder);
  if (encoder != NULL) {
    encoder->copy = &copy->bytes;
    encoder->maps = copy->maps;
  }
  return encoder;
}

void machine_encoder_free (struct copy_encoder *encoder) {
  if (encoder == NULL) {
    return;
  }
  compact_encoder_close (&encoder->compact);
  while (encoder->depth > 0) {
    free (encoder->levels[--encoder->depth].heap);
  }
  free (encoder);
}
