/* SPDX-License-Identifier: MIT
**
** retry.h - tells a client when to try again.
**
** The errors 'overloaded' and 'apply_failed' may have the detail { retry_ms =
** n }. A machine's error is only a text, so a service appends the time to its
** refusal: "refused(not_ready): NAME would have to wait [retry_ms=250]". The
** member moves it into the detail. The refusal 'indexing' has such a time only
** if the call has had no effect. */

#ifndef RAFT_WIRE_RETRY_H
#define RAFT_WIRE_RETRY_H

#include "wire/rpc.h"

/* The encoded params of a keep-alive that says that its sender is slow. */
#define WIRE_SLOW_HINT "\x91\xa4slow"
/* The same for a member at which callers give up (replica_is_overloaded). */
#define WIRE_OVERLOADED_HINT "\x91\xaaoverloaded"

/* Appends the detail map. Errors: RAFT_ENOMEM. */
int wire_retry_detail (struct raft_buffer *out, uint64_t ms);
/* Returns the milliseconds in a detail map, or 0 if it has none. */
uint64_t wire_retry_detail_decode (struct wire_view detail);
/* Returns the milliseconds at the end of a service's refusal, and copies the
** text before them to 'rest'. Returns 0 for any other text, or if 'size' is too
** small. */
uint64_t wire_retry_split (const char *text, char *rest, size_t size);

#endif
