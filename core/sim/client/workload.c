/* SPDX-License-Identifier: MIT
**
** workload.c - random reads and writes.
**
** Each write uses its unique operation number as the value. So a value that is
** read identifies the write that it came from. */

#include <stdio.h>
#include <string.h>

#include "sim/client/client.h"
#include "sim/net/net.h"
#include "wire/value.h"

/* Timeout of the operations that test the cluster at the end of a run. It is
** used only if the faults of some members never end, or if the client still
** skips a member or holds a closed connection because of a fault. It is long
** because the client may then have to try several members. */
#define PROBE_US (10 * RAFT_SECOND)

#define KEY_PADDING_MAX 8192 /* in bytes; half of the largest entry */

static uint64_t draw (const struct sim_client *client, uint64_t bound) {
  return sim_draw (client->sim, SIM_DECISION_WORKLOAD,
                   sim_scope_client (client->number, RAFT_ID_NONE),
                   bound == 0 ? 1 : bound);
}

/* Writes a number in decimal, and returns the address after it. */
static char *put_decimal (char *at, uint64_t number) {
  if (number >= 10) {
    at = put_decimal (at, number / 10);
  }
  *at = (char)('0' + number % 10);
  return at + 1;
}

/* The operations that test the cluster at the end of a run always use key 0.
** The schedule does not record these operations, so a replay could not
** reproduce a key that was chosen at random. */
static int encode_key (struct sim_client *client, struct raft_buffer *out) {
  char key[24 + KEY_PADDING_MAX];
  uint64_t padding = client->sim->options.key_padding_bytes;
  char *end = put_decimal (
    key + 1, client->is_probing ? 0 : draw (client, client->sim->options.keys));
  key[0] = 'k';
  padding = padding < KEY_PADDING_MAX ? padding : KEY_PADDING_MAX;
  memset (end, 'x', (size_t)padding);
  return wire_value_string (out, key, (size_t)(end - key) + (size_t)padding);
}

static int encode_padding (const struct sim_client *client,
                           struct raft_buffer *out) {
  char padding[1024];
  uint64_t size = client->sim->options.padding_bytes;
  size = draw (client, (size < sizeof padding ? size : sizeof padding) + 1);
  memset (padding, 'x', sizeof padding);
  return wire_value_string (out, padding, (size_t)size);
}

static int encode_write (struct sim_client *client,
                         struct raft_buffer *out) {
  struct simulation *sim = client->sim;
  bool is_padded = sim->options.padding_bytes > 0 && !client->is_probing;
  int status = wire_value_array (out, is_padded ? 4 : 3);
  status |= wire_value_string (out, "set", 3);
  status |= encode_key (client, out);
  status |= wire_value_unsigned (out, sim->counters.invoked + 1);
  if (is_padded) {
    status |= encode_padding (client, out);
  }
  return status;
}

static int encode_read (struct sim_client *client, struct raft_buffer *out) {
  int status = wire_value_array (out, 2);
  status |= wire_value_string (out, "get", 3);
  return status | encode_key (client, out);
}

/* Every other client uses a series of keys (session/keys.h). */
static struct wire_view name_write (const struct sim_client *client, char *key,
                                    size_t capacity) {
  int size = snprintf (key, capacity, "%s%u.%llu",
                       client->number % 2 == 0 ? "luaraft-series-" : "",
                       client->number, (unsigned long long)client->invoked + 1);
  return (struct wire_view){ (const uint8_t *)key, (size_t)size };
}

static void invoke (struct sim_client *client,
                    enum sim_operation_kind kind, raft_time deadline_us) {
  struct raft_buffer *out = &client->scratch;
  struct sim_terms terms = { .deadline_us = deadline_us };
  char key[64];
  int status;
  if (kind == SIM_WRITE && !client->has_session
      && client->sim->options.keyed != 0) {
    terms.sending.key = name_write (client, key, sizeof key);
  }
  out->size = 0;
  status = kind == SIM_WRITE ? encode_write (client, out)
                             : encode_read (client, out);
  raft_assert (status == RAFT_OK);
  (void)sim_client_invoke (client, kind,
                           (struct wire_view){ out->data, out->size }, terms,
                           &status);
}

static enum sim_operation_kind draw_kind (const struct sim_client *client) {
  const struct sim_options *options = &client->sim->options;
  const struct {
    uint64_t permille;
    enum sim_operation_kind kind;
  } shares[] = { { options->stale_reads, SIM_STALE_READ },
                 { options->lease_reads, SIM_LEASE_READ },
                 { options->follower_reads, SIM_FOLLOWER_READ },
                 { options->bounded_reads, SIM_BOUNDED_READ } };
  uint64_t drawn;
  if (draw (client, 1000) >= options->reads) {
    return SIM_WRITE;
  }
  drawn = draw (client, 1000);
  for (unsigned i = 0; i < sizeof shares / sizeof shares[0]; i++) {
    if (drawn < shares[i].permille) {
      return shares[i].kind;
    }
    drawn -= shares[i].permille;
  }
  return SIM_READ;
}

/* The notice of a reset is lost if it overtakes the notice that the connection
** is open. The client then finds out only from the connection's silence. If a
** member hung up at the greeting, the client dials until its attempt times
** out. */
static bool holds_closed_connection (const struct sim_client *client) {
  for (unsigned i = 0; i < CLIENT_ENDPOINTS_MAX; i++) {
    const struct sim_endpoint *at = &client->endpoints[i];
    if (at->state == SIM_ENDPOINT_DIALLING
        || (at->state == SIM_ENDPOINT_UP
            && sim_connection_find (client->sim->net, at->connection)
                 == NULL)) {
      return true;
    }
  }
  return false;
}

/* Behind a balancer, a client stays half a second at each member that cannot
** serve it. */
static bool may_search_long (const struct sim_options *options) {
  return options->balancer != 0 && options->deadline_us < 3 * RAFT_SECOND;
}

unsigned sim_workload_probe (struct sim_client *client) {
  bool is_hindered = client->sim->partial_heal.members != 0
                     || client_avoids_member (client->client)
                     || holds_closed_connection (client)
                     || may_search_long (&client->sim->options);
  raft_time deadline = is_hindered ? PROBE_US : 0;
  bool may_write = client->has_session;
  client->is_probing = true;
  /* A client without a session only reads. A write could be lost on a broken
  ** connection, and the client could not retry without the risk of applying the
  ** write twice. */
  if (may_write) {
    invoke (client, SIM_WRITE, deadline);
  }
  invoke (client, SIM_READ, deadline);
  client->is_probing = false;
  return 1 + may_write;
}

static void schedule (struct sim_client *client) {
  struct simulation *sim = client->sim;
  sim_queue_move (&sim->queue, &client->work_event,
                  sim->now + 1
                    + draw (client, 2 * sim->options.operation_us));
}

void sim_workload_start (struct sim_client *client) {
  const struct simulation *sim = client->sim;
  bool is_replay = sim->options.replay != NULL;
  client->is_worker = sim->options.operation_us > 0 || is_replay;
  if (client->is_worker && !is_replay) {
    schedule (client);
  }
}

void sim_workload_on_event (struct sim_client *client) {
  struct simulation *sim = client->sim;
  if (sim->is_settling) {
    return;
  }
  if (client->random_outstanding < sim->options.burst) {
    invoke (client, draw_kind (client), 0);
  }
  schedule (client);
}
