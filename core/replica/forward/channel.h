/* SPDX-License-Identifier: MIT
**
** channel.h - two streams of bytes between a follower and a leader, over a link
** that may lose, copy and reorder messages.
**
** A channel works like a TCP connection. The follower opens it, each end gives
** it an id, and a receiver takes bytes only in order and reports a gap.
**
** Invariant: each byte is delivered at most once. The follower sends bytes only
**            to the leader's id, and no process uses an id twice.
** Invariant: at most CHANNEL_WINDOW bytes are unacknowledged, so the link drops
**            none, and a heartbeat waits behind no more.
** Rule: an end that waits for anything pings the other one. Only silence ends a
**       wait, never a slow command. */

#ifndef RAFT_REPLICA_FORWARD_CHANNEL_H
#define RAFT_REPLICA_FORWARD_CHANNEL_H

#include "base/buffer.h"
#include "wire/forward.h"

#define CHANNEL_WINDOW (256 * RAFT_KIB)

struct replica;

struct channel {
  raft_id peer;
  bool is_at_leader; /* the peer has opened it */
  uint64_t id_at_follower, id_at_leader; /* as in struct wire_forward */
  /* Offsets in our stream. 'out' has its bytes from 'base' on. 'next' is sent
  ** next, and no byte from 'sent' on has ever left. */
  uint64_t base, acknowledged, next, sent;
  uint64_t received, reported; /* offsets in the peer's stream */
  struct raft_buffer out, in;  /* 'in' has the bytes that were not consumed */
  bool must_send;
  uint64_t flags; /* for the next message */
  raft_time timeout_us;
  raft_time ping_at, silent_at; /* RAFT_TIME_MAX: not set */
  raft_time gap_at;             /* no gap is reported before this time */
};

/* Returns the offset after the last byte in 'out'. */
static inline uint64_t channel_end (const struct channel *channel) {
  return channel->base + channel->out.size;
}

/* Returns the number of bytes that the peer has not acknowledged. */
static inline uint64_t channel_backlog (const struct channel *channel) {
  return channel_end (channel) - channel->acknowledged;
}

void channel_init (struct replica *replica, struct channel *channel,
                   raft_id peer);
void channel_free (struct channel *channel);
/* Handles a message of this channel, and appends its new bytes to 'in'. */
void channel_receive (struct replica *replica, struct channel *channel,
                      const struct wire_forward *message);
/* Removes the first 'size' bytes from 'in'. */
void channel_consume (struct channel *channel, size_t size);
/* Runs the timers of an end that 'is_waiting' for the peer, or stops them.
** Returns false if the peer has been silent for too long. */
bool channel_watch (struct replica *replica, struct channel *channel,
                    bool is_waiting);
bool channel_is_linked (const struct replica *replica, raft_id peer);
bool channel_has_output (const struct channel *channel);
void channel_flush (struct replica *replica, struct channel *channel);
/* Tells the peer that the channel has ended. */
void channel_reset (struct replica *replica, const struct channel *channel);

#endif
