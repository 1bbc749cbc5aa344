/* SPDX-License-Identifier: MIT
**
** events.c - the latest trace records of a member, for its status web page. */

#include "uv/http/events.h"

#include <stdlib.h>
#include <uv.h>

#include "replica/privacy.h"
#include "wire/value.h"

#define EVENTS_KEPT 32

struct http_event {
  raft_time wall;
  struct raft_trace trace;
  struct raft_detail text;
};

struct http_events {
  uv_mutex_t mutex;
  uint64_t count; /* number of records added so far */
  struct http_event ring[EVENTS_KEPT];
};

struct http_events *http_events_new (void) {
  struct http_events *events = calloc (1, sizeof *events);
  if (events != NULL && uv_mutex_init (&events->mutex) != 0) {
    free (events);
    return NULL;
  }
  return events;
}

void http_events_free (struct http_events *events) {
  uv_mutex_destroy (&events->mutex);
  free (events);
}

void http_events_add (struct http_events *events, raft_time wall,
                      const struct raft_trace *trace) {
  struct http_event event = { wall, *trace, { "" } };
  if (trace->text != NULL) {
    (void)raft_fail (&event.text, RAFT_OK, "%s", trace->text);
  }
  uv_mutex_lock (&events->mutex);
  events->ring[events->count++ % EVENTS_KEPT] = event;
  uv_mutex_unlock (&events->mutex);
}

static int encode_event (struct http_event *event, bool is_trusted,
                         struct raft_buffer *out) {
  struct raft_buffer text;
  int status;
  raft_buffer_init (&text, &raft_memory_plain);
  event->trace.text = event->trace.text != NULL ? event->text.text : NULL;
  if (!is_trusted) {
    replica_privacy_trace (&event->trace);
  }
  status = raft_trace_text (&event->trace, &text);
  status |= wire_value_array (out, 4);
  status |= wire_value_unsigned (out, event->wall);
  status |= wire_value_unsigned (out, raft_trace_level_of (event->trace.kind));
  status |= wire_value_unsigned (out, event->trace.term);
  status |= wire_value_string (out, text.data, text.size);
  raft_buffer_free (&text);
  return status;
}

int http_events_encode (struct http_events *events, bool is_trusted,
                        struct raft_buffer *out) {
  struct http_event ring[EVENTS_KEPT];
  uint64_t count;
  uint32_t kept;
  int status;
  uv_mutex_lock (&events->mutex);
  memcpy (ring, events->ring, sizeof ring);
  count = events->count;
  uv_mutex_unlock (&events->mutex);
  kept = count < EVENTS_KEPT ? (uint32_t)count : EVENTS_KEPT;
  status = wire_value_array (out, kept);
  for (uint32_t i = 1; i <= kept; i++) {
    status |= encode_event (&ring[(count - i) % EVENTS_KEPT], is_trusted, out);
  }
  return status == RAFT_OK ? RAFT_OK : RAFT_ENOMEM;
}
