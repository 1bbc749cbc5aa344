/* SPDX-License-Identifier: MIT
**
** buffer.h - a growable byte array.
**
** Invariant: size <= capacity. An append that fails leaves the buffer
** unchanged. */

#ifndef RAFT_BASE_BUFFER_H
#define RAFT_BASE_BUFFER_H

#include <string.h>

#include "base/error.h"
#include "base/memory.h"
#include "base/types.h"

struct raft_buffer {
  struct raft_memory *memory;
  uint8_t *data;
  size_t size;
  size_t capacity;
};

static inline void raft_buffer_init (struct raft_buffer *buffer,
                                     struct raft_memory *memory) {
  buffer->memory = memory;
  buffer->data = NULL;
  buffer->size = 0;
  buffer->capacity = 0;
}

/* Frees the bytes. The buffer is then empty and can be used again. */
void raft_buffer_free (struct raft_buffer *buffer);
/* The slow path of raft_buffer_reserve, which enlarges the buffer. */
int raft_buffer_grow (struct raft_buffer *buffer, size_t size);
/* Makes sure that 'size' more bytes fit without another allocation.
** Errors: RAFT_ENOMEM. */
static inline int raft_buffer_reserve (struct raft_buffer *buffer,
                                       size_t size) {
  return size <= buffer->capacity - buffer->size
           ? RAFT_OK : raft_buffer_grow (buffer, size);
}
/* Appends a copy of 'size' bytes. Inline, because most appends are a few bytes
** into a buffer that already has enough capacity. Errors: RAFT_ENOMEM. */
static inline int raft_buffer_append (struct raft_buffer *buffer,
                                      const void *data, size_t size) {
  if (size > buffer->capacity - buffer->size) {
    int status = raft_buffer_grow (buffer, size);
    if (status != RAFT_OK) {
      return status;
    }
  }
  if (size > 0) {
    memcpy (buffer->data + buffer->size, data, size);
    buffer->size += size;
  }
  return RAFT_OK;
}
/* Removes the first 'size' bytes, which must exist, and moves the remaining
** ones to the front. */
void raft_buffer_consume (struct raft_buffer *buffer, size_t size);

#endif
