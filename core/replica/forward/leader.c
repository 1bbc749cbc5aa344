/* SPDX-License-Identifier: MIT
**
** leader.c - serves the clients of a follower, each on a connection of its own.
**
** Rule: such a connection exists only while it has unanswered requests, and it
**       ends with its channel. So none outlives its client or the follower. */

#include <string.h>

#include "replica/forward/inside.h"
#include "replica/inside.h"
#include "replica/replies/calls.h"
#include "replica/requests/cancel.h"

/* A larger response waits outside the stream, so that others can pass it. */
#define SMALL_BYTES (4 * RAFT_KIB)

struct forward_response {
  struct forward_response *next;
  uint64_t number; /* of the connection */
  struct raft_slice bytes;
  raft_time queued_us;
};

uint64_t leader_number (const struct forward_channel *channel,
                        uint64_t serial) {
  return REPLICA_FORWARDED
         | (channel->stream.id_at_leader << 40 & (REPLICA_FORWARDED - 1))
         | (serial & FORWARD_SERIAL_MASK);
}

struct forward_channel *leader_channel_of (const struct replica *replica,
                                           uint64_t number) {
  struct forward_channel *channel = replica->forwarding->channels;
  while (channel != NULL
         && (!channel->stream.is_at_leader
             || number != leader_number (channel, number))) {
    channel = channel->next;
  }
  return channel;
}

static void close_connection (struct replica *replica,
                              struct forward_channel *channel,
                              uint64_t number) {
  if (replica_connection_of (replica, number) != NULL) {
    replica_give_up_connection (replica, number, true);
    raft_assert (channel->count > 0);
    replica_connection_close (replica, number);
    channel->count--;
  }
}

void leader_close (struct replica *replica, struct forward_channel *channel) {
  for (size_t i = 0; channel->count > 0;) {
    uint64_t number = replica_connection_at (replica, i)->number;
    if (number == leader_number (channel, number)) {
      close_connection (replica, channel, number); /* another may move here */
    } else {
      i++;
    }
  }
}

/* ---- responses ---------------------------------------------------------- */

static void put_response (struct forward_channel *channel, uint64_t number,
                          const uint8_t *data, size_t size,
                          raft_time queued_us) {
  forward_put (channel, &(struct wire_record){
    .kind = WIRE_RECORD_RESPONSE, .connection = number & FORWARD_SERIAL_MASK,
    .time_ms = (uint32_t)(queued_us / RAFT_MILLISECOND),
    .body = { data, size } });
}

static void put_error (struct replica *replica, struct forward_channel *channel,
                       uint64_t number, uint32_t id, int error) {
  struct raft_buffer *out = replica_message_begin (replica);
  if (wire_rpc_error (out, id, error, NULL, (struct wire_view){ 0 })
      == RAFT_OK) {
    put_response (channel, number, out->data, out->size, 0);
  } else {
    channel->is_broken = true;
  }
}

static void free_large (struct replica *replica,
                        struct forward_channel *channel,
                        struct forward_response **link) {
  struct forward_response *large = *link;
  *link = large->next;
  if (*link == NULL) {
    channel->last_large = link;
  }
  channel->large_bytes -= large->bytes.size;
  raft_slice_release (&large->bytes);
  raft_release (replica->memory, large, sizeof *large);
}

void leader_refill (struct replica *replica, struct forward_channel *channel) {
  const struct forward_response *large;
  while ((large = channel->first_large) != NULL
         && channel_backlog (&channel->stream) < CHANNEL_WINDOW) {
    put_response (channel, large->number, large->bytes.data, large->bytes.size,
                  large->queued_us);
    free_large (replica, channel, &channel->first_large);
  }
}

void leader_drop_large (struct replica *replica,
                        struct forward_channel *channel, uint64_t number) {
  struct forward_response **link = &channel->first_large;
  while (*link != NULL) {
    if (number == 0 || (*link)->number == number) {
      free_large (replica, channel, link);
    } else {
      link = &(*link)->next;
    }
  }
}

/* Results can arise faster than the link carries them. Beyond the limit, each
** client may have only one waiting, so that a bulk load locks nobody out. */
static bool may_wait (const struct replica *replica,
                      const struct forward_channel *channel, uint64_t number) {
  const struct forward_response *large = channel->first_large;
  if (channel->large_bytes <= replica->options.limits.unapplied_bytes) {
    return true;
  }
  while (large != NULL && large->number != number) {
    large = large->next;
  }
  return large == NULL;
}

void replica_reply_to_follower (struct replica *replica, uint64_t number,
                                int status, struct raft_slice bytes) {
  struct forward_channel *channel = leader_channel_of (replica, number);
  raft_time queued_us = replica_answer_queued_us (replica);
  struct forward_response *large;
  struct wire_rpc rpc;
  raft_assert (channel != NULL && channel->count > 0);
  if (status != RAFT_OK) {
    channel->is_broken = true;
    return;
  }
  if (bytes.size > SMALL_BYTES && !may_wait (replica, channel, number)
      && wire_rpc_decode (bytes.data, bytes.size, &rpc) == RAFT_OK) {
    put_error (replica, channel, number, rpc.id, RAFT_EUNKNOWN);
    raft_slice_release (&bytes);
  } else if (bytes.size > SMALL_BYTES
             && (large = raft_allocate (replica->memory, sizeof *large))
                  != NULL) {
    *large = (struct forward_response){ NULL, number, bytes, queued_us };
    *channel->last_large = large;
    channel->last_large = &large->next;
    channel->large_bytes += bytes.size;
  } else {
    put_response (channel, number, bytes.data, bytes.size, queued_us);
    raft_slice_release (&bytes);
  }
  if (replica_connection_of (replica, number)->requests == 0) {
    replica_connection_close (replica, number);
    channel->count--;
  }
}

/* ---- requests ----------------------------------------------------------- */

/* The follower has checked the client's role, and states none. */
static bool on_request (struct replica *replica,
                        struct forward_channel *channel,
                        const struct wire_record *record,
                        replica_serve_function *serve) {
  uint64_t number = leader_number (channel, record->connection);
  bool is_new = replica_connection_of (replica, number) == NULL;
  struct raft_client client = { .access = RAFT_ACCESS_WRITE };
  raft_id follower = channel->stream.peer;
  struct replica_connection *connection;
  struct wire_rpc rpc;
  if (wire_rpc_decode (record->body.data, record->body.size, &rpc) != RAFT_OK
      || rpc.type != WIRE_REQUEST) {
    return false;
  }
  memcpy (client.name, record->name.data, record->name.size);
  rpc.id = record->id;
  if (!forward_is_allowed (replica, follower, record->name)) {
    /* The follower may not know yet that it has lost its vote. */
    struct raft_detail why;
    (void)raft_fail (&why, RAFT_EDENIED, "member %llu has forwarded a request: "
                     "expected a voter that is no witness",
                     (unsigned long long)follower);
    replica_trace_denial (replica, why.text);
    put_error (replica, channel, number, record->id, RAFT_ENOT_LEADER);
  } else if (replica_connection_open (replica, number, &connection)
             != RAFT_OK) {
    put_error (replica, channel, number, record->id, RAFT_EOVERLOADED);
  } else {
    channel->count += is_new;
    replica_connection_adopt (connection, record->time_ms,
                              record->may_pass ? record->id : 0);
    serve (replica, connection, &client, &rpc, record->body, follower);
  }
  return true;
}

bool leader_on_record (struct replica *replica, struct forward_channel *channel,
                       const struct wire_record *record,
                       replica_serve_function *serve) {
  uint64_t number = leader_number (channel, record->connection);
  const struct replica_connection *connection;
  switch (record->kind) {
    case WIRE_RECORD_REQUEST:
      return on_request (replica, channel, record, serve);
    case WIRE_RECORD_CANCEL:
      connection = replica_connection_of (replica, number);
      if (connection != NULL) {
        replica_cancel (replica, connection, record->body);
      }
      return true;
    case WIRE_RECORD_CANCEL_AFTER:
      replica_cancel_commands_at (
        replica, number,
        replica->now + (raft_time)record->time_ms * RAFT_MILLISECOND);
      return true;
    case WIRE_RECORD_END_OF_FILE:
      replica_give_up_connection (replica, number, false);
      return true;
    case WIRE_RECORD_DISCONNECT:
      close_connection (replica, channel, number);
      leader_drop_large (replica, channel, number);
      return true;
    case WIRE_RECORD_RESPONSE:
      break;
  }
  return false;
}
