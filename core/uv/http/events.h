/* SPDX-License-Identifier: MIT
**
** events.h - the latest trace records of a member, for its status web page. The
** member's thread adds records while the HTTP thread reads. */

#ifndef RAFT_UV_HTTP_EVENTS_H
#define RAFT_UV_HTTP_EVENTS_H

#include "base/buffer.h"
#include "base/trace.h"

struct http_events;

struct http_events *http_events_new (void); /* NULL: out of memory */
void http_events_free (struct http_events *events);
void http_events_add (struct http_events *events, raft_time wall,
                      const struct raft_trace *trace);
/* Appends the records to 'out' as a MessagePack array, the newest first. Each
** is encoded as [wall time, level, term, text]. Unless the reader 'is_trusted',
** the texts leave out what the machine may have written.
** Errors: RAFT_ENOMEM. */
int http_events_encode (struct http_events *events, bool is_trusted,
                        struct raft_buffer *out);

#endif
