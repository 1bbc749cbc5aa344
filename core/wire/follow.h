/* SPDX-License-Identifier: MIT
**
** follow.h - the cursor and the result of a followed query. */

#ifndef RAFT_WIRE_FOLLOW_H
#define RAFT_WIRE_FOLLOW_H

#include "base/buffer.h"

/* What the client of a followed query has seen. Clients get it as an opaque
** string, the cursor. Both hashes are 0 before the first answer. */
struct wire_follow {
  bool is_on;      /* false: an ordinary query */
  uint64_t answer; /* a hash of the last answer */
  uint64_t origin; /* a hash of the state, query and client that gave it */
};

/* Reads a cursor, which is empty or has 32 hex digits, and sets 'is_on'.
** Returns false for any other string. */
bool wire_follow_parse (const void *cursor, size_t size,
                        struct wire_follow *follow);
/* Appends the cursor as a string. Errors: RAFT_ENOMEM. */
int wire_follow_cursor (struct raft_buffer *out,
                        const struct wire_follow *follow);
/* Appends the map { answer, changed, cursor }. 'answer' is an encoded value, or
** NULL if it has not changed. Errors: RAFT_ENOMEM. */
int wire_follow_result (struct raft_buffer *out,
                        const struct wire_follow *follow, const uint8_t *answer,
                        size_t size);

#endif
