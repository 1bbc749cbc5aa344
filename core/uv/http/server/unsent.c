/* SPDX-License-Identifier: MIT
**
** unsent.c - limits the memory of large responses that clients have yet to
** read. */

#include "os/memory.h"
#include "uv/http/server/internal.h"

/* A repeated query with a wait may find no answer. It holds its room for this
** long. */
#define RESERVED_MS 1000
/* While large responses are completed this often, their memory is not stuck. */
#define MOVING_MS 500

static uint64_t limit_of (const struct http_daemon *daemon) {
  return daemon->context->options->limits.http_unread_bytes;
}

static bool holds_response (const struct http_connection *connection) {
  return connection->phase == HTTP_SENDING && connection->unsent.counted > 0;
}

/* A batch holds memory while its answers gather. */
static bool holds_memory (const struct http_connection *connection) {
  return holds_response (connection)
         || (connection->request.is_batch && connection->unsent.counted > 0);
}

/* Returns how far 'bytes' may grow until only 'reserve' of 'spare' is left. */
static uint64_t bound_of (uint64_t bytes, uint64_t spare, uint64_t reserve) {
  if (spare > UINT64_MAX - bytes) {
    return UINT64_MAX;
  }
  return bytes + spare > reserve ? bytes + spare - reserve : 0;
}

static void maybe_measure (struct http_daemon *daemon) {
  struct http_unsent_total *total = &daemon->unsent;
  uint64_t spare, held = 0; /* a reservation takes no memory yet */
  if (uv_hrtime () - total->measured_ns < HTTP_MEASURE_NS) {
    return;
  }
  spare = os_spare_memory ("");
  if (spare < HTTP_DEFER_BYTES && total->untrimmed >= HTTP_GRANTED_BYTES / 2) {
    total->untrimmed = 0;
    os_trim_memory ();
    spare = os_spare_memory ("");
  }
  for (const struct http_connection *one = daemon->connections; one != NULL;
       one = one->next) {
    held += holds_memory (one) ? one->unsent.counted : 0;
  }
  total->room = bound_of (held, spare, HTTP_DEFER_BYTES);
  total->ceiling = bound_of (total->bytes, spare, HTTP_EVICT_BYTES);
  total->measured_ns = uv_hrtime ();
}

static bool is_full (struct http_daemon *daemon) {
  if (daemon->unsent.bytes >= limit_of (daemon)) {
    return true;
  } else if (daemon->unsent.bytes < HTTP_GRANTED_BYTES) {
    return false;
  }
  maybe_measure (daemon);
  return daemon->unsent.bytes >= daemon->unsent.room;
}

/* Returns whether memory would be about to run out with 'more' bytes. */
static bool is_exhausted (struct http_daemon *daemon, uint64_t more) {
  if (daemon->unsent.bytes + more < 2 * HTTP_GRANTED_BYTES) {
    return false;
  }
  maybe_measure (daemon);
  return daemon->unsent.bytes + more > daemon->unsent.ceiling;
}

static void set_counted (struct http_connection *connection, size_t size) {
  connection->daemon->unsent.untrimmed += size + connection->unsent.counted;
  connection->daemon->unsent.bytes += size - connection->unsent.counted;
  connection->unsent.counted = size;
}

static void set_deferred (struct http_connection *connection, size_t size) {
  struct http_daemon *daemon = connection->daemon;
  daemon->unsent.deferred += size > 0;
  daemon->unsent.deferred -= connection->unsent.wanted > 0;
  daemon->unsent.is_newest_first &= daemon->unsent.deferred > 0;
  connection->unsent.wanted = size;
  connection->unsent.since_ms = uv_now (&daemon->loop);
}

void http_unsent_count (struct http_connection *connection, size_t size) {
  if (connection->unsent.wanted > 0) {
    set_deferred (connection, 0);
  }
  if (holds_response (connection)) {
    connection->daemon->unsent.moved_ms = uv_now (&connection->daemon->loop);
  }
  set_counted (connection, size >= HTTP_LARGE_BYTES ? size : 0);
}

bool http_unsent_has_room (const struct http_connection *connection,
                           size_t size) {
  struct http_daemon *daemon = connection->daemon;
  if (size < HTTP_LARGE_BYTES) {
    return true;
  } else if (connection->unsent.counted > 0 && !connection->request.is_batch) {
    /* JSON can outgrow the reservations. A query must not cause an eviction. */
    return !is_exhausted (daemon, HTTP_GRANTED_BYTES / 2);
  }
  return !is_full (daemon) && daemon->unsent.deferred == 0;
}

void http_unsent_defer (struct http_connection *connection, size_t size) {
  struct http_daemon *daemon = connection->daemon;
  set_counted (connection, 0);
  set_deferred (connection, size);
  connection->deadline_ms
    = uv_now (&daemon->loop)
      + daemon->context->options->limits.http_idle_us / RAFT_MILLISECOND;
}

static struct http_connection *next_deferred (struct http_daemon *daemon) {
  struct http_connection *one, *found = NULL;
  for (one = daemon->connections; one != NULL; one = one->next) {
    if (one->unsent.wanted > 0
        && (found == NULL || (one->unsent.since_ms > found->unsent.since_ms)
                               == daemon->unsent.is_newest_first)) {
      found = one;
    }
  }
  return found;
}

void http_unsent_resume (struct http_daemon *daemon) {
  while (daemon->unsent.deferred > 0 && !is_full (daemon)) {
    struct http_connection *connection = next_deferred (daemon);
    set_counted (connection, connection->unsent.wanted);
    set_deferred (connection, 0);
    http_call_send (connection);
  }
}

/* Returns NULL unless there are several responses, or one that still grows. */
static struct http_connection *oldest_response (struct http_daemon *daemon) {
  struct http_connection *one, *found = NULL;
  unsigned count = 0;
  for (one = daemon->connections; one != NULL; one = one->next) {
    if (holds_memory (one)) {
      count++;
      if (found == NULL || one->deadline_ms <= found->deadline_ms) {
        found = one;
      }
    }
  }
  return count > 1 || (count == 1 && !holds_response (found)) ? found : NULL;
}

bool http_unsent_evict (struct http_daemon *daemon) {
  struct http_connection *oldest;
  if (!is_exhausted (daemon, 0)) {
    return false;
  }
  while (daemon->unsent.bytes > daemon->unsent.ceiling
         && daemon->unsent.bytes >= 2 * HTTP_GRANTED_BYTES
         && (oldest = oldest_response (daemon)) != NULL) {
    http_connection_cut (oldest);
  }
  return true;
}

/* Returns whether memory must be freed by closing connections. Only the answers
** to commands can take twice the limit. */
static bool is_memory_stuck (struct http_daemon *daemon) {
  const struct http_unsent_total *total = &daemon->unsent;
  return total->bytes / 2 >= limit_of (daemon)
         || (total->deferred > 0
             && uv_now (&daemon->loop) > total->moved_ms + MOVING_MS);
}

void http_unsent_check (struct http_connection *connection) {
  struct http_daemon *daemon = connection->daemon;
  if (connection->phase == HTTP_CALLING
      && connection->request.parameters.query.wait_us > 0
      && uv_now (&daemon->loop) > connection->unsent.since_ms + RESERVED_MS) {
    set_counted (connection, 0);
  }
  connection->link->must_read
    = holds_response (connection) && is_memory_stuck (daemon);
}

void http_unsent_on_abort (struct http_connection *connection) {
  struct http_unsent_total *total = &connection->daemon->unsent;
  if (connection->link->must_read && total->deferred > 0) {
    total->is_newest_first = true;
  }
  set_counted (connection, 0);
}
