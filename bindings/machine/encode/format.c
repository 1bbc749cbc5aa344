/* SPDX-License-Identifier: MIT
**
** format.c - writes and reads the marks of a value with links, and removes
** them. */

#include "bindings/machine/encode/format.h"

#define ARRAY_OF_3 0x93
#define NIL 0xc0

int links_write_mark (struct raft_buffer *out, enum links_kind kind,
                      struct wire_view names) {
  const uint8_t mark[] = { LINKS_MARK, ARRAY_OF_3, (uint8_t)kind, NIL, NIL };
  int status
    = raft_buffer_append (out, mark, sizeof mark - (names.size > 0 ? 2 : 0));
  return status != RAFT_OK ? status
                           : raft_buffer_append (out, names.data, names.size);
}

int links_write_repeat (struct raft_buffer *out, uint32_t number) {
  const uint8_t mark = LINKS_MARK;
  int status = raft_buffer_append (out, &mark, 1);
  return status != RAFT_OK ? status : wire_value_unsigned (out, number);
}

int links_read_mark (struct wire_cursor *cursor, struct links_mark *mark) {
  struct wire_value head;
  uint64_t kind;
  *mark = (struct links_mark){ .kind = LINKS_ALONE };
  if (cursor->at == cursor->size || cursor->data[cursor->at] != LINKS_MARK) {
    return RAFT_OK;
  }
  cursor->at++;
  if (wire_cursor_next (cursor, &head) != RAFT_OK) {
    return RAFT_EMALFORMED;
  }
  if (head.type == WIRE_INTEGER && head.integer > 0) {
    mark->repeats = (uint64_t)head.integer;
    return RAFT_OK;
  }
  if (head.type != WIRE_ARRAY || head.count != 3
      || wire_cursor_unsigned (cursor, LINKS_SHARED_COMPACT, &kind) != RAFT_OK
      || wire_cursor_value (cursor, &mark->class_name) != RAFT_OK
      || wire_cursor_value (cursor, &mark->constant) != RAFT_OK) {
    return RAFT_EMALFORMED;
  }
  mark->kind = (enum links_kind)kind;
  return RAFT_OK;
}

int links_skip (struct wire_cursor *cursor) {
  for (uint64_t left = 1; left > 0; left--) {
    struct links_mark mark;
    struct wire_value head = { .type = WIRE_NIL };
    if (links_read_mark (cursor, &mark) != RAFT_OK
        || (mark.repeats == 0 && wire_cursor_next (cursor, &head) != RAFT_OK)) {
      return RAFT_EMALFORMED;
    } else if (head.type == WIRE_ARRAY || head.type == WIRE_MAP) {
      left += (uint64_t)head.count * (head.type == WIRE_MAP ? 2 : 1);
    }
  }
  return RAFT_OK;
}

/* ---- unfolding --------------------------------------------------------- */

/* Where the output has a shared table. 'size' is 0 until the table ends. */
struct range {
  size_t at, size;
};

struct unfolder {
  struct wire_cursor cursor;
  struct raft_buffer *out;
  struct raft_buffer ranges; /* a struct range for each shared table */
  size_t copied;             /* bytes, for repeats */
};

static struct range *range_of (struct unfolder *self, size_t number) {
  return (struct range *)(void *)self->ranges.data + (number - 1);
}

static int unfold_repeat (struct unfolder *self, uint64_t number) {
  struct range range;
  if (number > self->ranges.size / sizeof range) {
    return RAFT_EMALFORMED;
  }
  range = *range_of (self, (size_t)number);
  self->copied += range.size;
  if (range.size == 0) {
    return RAFT_EMALFORMED;
  } else if (self->copied > LINKS_UNFOLDED_MAX) {
    return RAFT_ETOO_LARGE;
  } else if (raft_buffer_reserve (self->out, range.size) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  return raft_buffer_append (self->out, self->out->data + range.at, range.size);
}

static int unfold_value (struct unfolder *self, unsigned depth);

static int unfold_contents (struct unfolder *self, unsigned depth) {
  struct wire_cursor *cursor = &self->cursor;
  size_t start = cursor->at;
  struct wire_value head;
  uint64_t left = 0;
  int status;
  if (depth > WIRE_VALUE_DEPTH || wire_cursor_next (cursor, &head) != RAFT_OK) {
    return RAFT_EMALFORMED;
  }
  if (head.type == WIRE_ARRAY || head.type == WIRE_MAP) {
    left = (uint64_t)head.count * (head.type == WIRE_MAP ? 2 : 1);
  }
  status = raft_buffer_append (self->out, cursor->data + start,
                               cursor->at - start);
  for (; status == RAFT_OK && left > 0; left--) {
    status = unfold_value (self, depth + 1);
  }
  return status;
}

static int unfold_value (struct unfolder *self, unsigned depth) {
  struct range range = { self->out->size, 0 };
  struct links_mark mark;
  size_t number;
  int status = links_read_mark (&self->cursor, &mark);
  if (status != RAFT_OK) {
    return status;
  } else if (mark.repeats != 0) {
    return unfold_repeat (self, mark.repeats);
  } else if (mark.kind == LINKS_ALONE) {
    return unfold_contents (self, depth);
  } else if (raft_buffer_append (&self->ranges, &range, sizeof range)
             != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  number = self->ranges.size / sizeof range;
  status = unfold_contents (self, depth);
  range_of (self, number)->size = self->out->size - range.at;
  return status;
}

int links_unfold (struct wire_view value, struct raft_buffer *out) {
  struct unfolder self = { .cursor = { value.data, value.size, 0 },
                           .out = out };
  int status;
  raft_buffer_init (&self.ranges, &raft_memory_plain);
  status = unfold_value (&self, 0);
  raft_buffer_free (&self.ranges);
  return status == RAFT_OK && self.cursor.at != value.size ? RAFT_EMALFORMED
                                                           : status;
}
