/* SPDX-License-Identifier: MIT
**
** inside.h - private declarations of the part that forwards requests. */

#ifndef RAFT_REPLICA_FORWARD_INSIDE_H
#define RAFT_REPLICA_FORWARD_INSIDE_H

#include "replica/forward/channel.h"
#include "replica/forward/forward.h"

/* The bits of a connection's serial by which the leader tells clients apart. */
#define FORWARD_SERIAL_MASK (((uint64_t)1 << 40) - 1)

/* A request that the follower has put into a channel. */
struct forward_slot {
  struct replica_caller caller; /* connection 0: the slot is free */
  uint64_t end;                 /* the offset after its record */
  uint32_t next_free;           /* the id of another free slot, or 0 */
  bool is_cancelled;
};

/* One end of a channel. A member has at most two for each peer. */
struct forward_channel {
  struct forward_channel *next;
  struct channel stream;
  bool is_broken; /* it must be closed */
  /* The follower's unanswered requests, or the leader's connections. */
  size_t count;
  /* At the follower. The leader knows the request in slots[i] as i + 1. */
  struct forward_slot *slots;
  size_t slot_count, slot_capacity;
  uint32_t first_free;
  raft_term term;     /* in which it was opened */
  uint64_t mark;      /* where the stream ended at the time 'marked_at' */
  raft_time marked_at;
  /* At the leader: the large responses that wait for room in the stream. */
  struct forward_response *first_large, **last_large;
  uint64_t large_bytes;
};

struct replica_forwarding {
  struct forward_channel *channels;
  uint64_t opened;               /* channels since the process started */
  uint64_t requests, unanswered; /* for the status */
  raft_time drains_until;        /* until then, no request is forwarded */
  struct replica_caller drainer; /* who waits for the answer to "drain" */
};

/* Adds an end, and gives it an id. Returns NULL if memory runs out. */
struct forward_channel *forward_open (struct replica *replica, raft_id peer,
                                      bool is_at_leader);
struct forward_channel *forward_find (const struct replica *replica,
                                      raft_id peer, bool is_at_leader);
/* Appends a record that must not be lost, or else breaks the channel. */
void forward_put (struct forward_channel *channel,
                  const struct wire_record *record);
/* Returns whether 'member' may forward for the client with this name. */
bool forward_is_allowed (const struct replica *replica, raft_id member,
                         struct wire_view name);

/* The two ends handle a record, and return false if it is malformed. */
bool follower_on_record (struct replica *replica,
                         struct forward_channel *channel,
                         const struct wire_record *record);
bool leader_on_record (struct replica *replica, struct forward_channel *channel,
                       const struct wire_record *record,
                       replica_serve_function *serve);
/* Returns the number of the leader's connection for a client of the follower.
** It has bits of the channel's id above the client's serial. */
uint64_t leader_number (const struct forward_channel *channel, uint64_t serial);
/* Returns the channel to which such a number belongs, or NULL. */
struct forward_channel *leader_channel_of (const struct replica *replica,
                                           uint64_t number);
/* Returns whether a request has been on its way for too long. */
bool follower_is_late (const struct replica *replica,
                       struct forward_channel *channel);
/* Moves large responses into the stream while it has room. */
void leader_refill (struct replica *replica, struct forward_channel *channel);
/* Answers all requests. Those that were not sent get the error 'status'. */
void follower_close (struct replica *replica, struct forward_channel *channel,
                     int status);
/* Closes the connections of all clients. */
void leader_close (struct replica *replica, struct forward_channel *channel);
/* Frees the large responses of a connection, or all if 'number' is 0. */
void leader_drop_large (struct replica *replica,
                        struct forward_channel *channel, uint64_t number);

#endif
