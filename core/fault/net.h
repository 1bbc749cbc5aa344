/* SPDX-License-Identifier: MIT
**
** net.h - a wrapper around a port_net that loses, delays, duplicates and
** damages messages.
**
** The caller can block or slow down the link to a single peer. The other faults
** apply to all peers, except that replies to clients are never damaged.
** Messages without a fault are forwarded at once. This wrapper cannot block the
** opening of a connection, so code that opens one must first ask
** fault_net_reaches whether the peer is blocked.
**
** Faults are injected at the sender. To block the direction from A to B, call
** fault_net_block_outgoing on A and fault_net_block_incoming on B: A then drops
** its messages to B, and B refuses A's greetings. Peer 0 stands for all
** clients. Clients do not use this wrapper, so the receiving member drops their
** requests instead (fault_net_hears_client). */

#ifndef RAFT_FAULT_NET_H
#define RAFT_FAULT_NET_H

#include "fault/hits.h"
#include "port/clock.h"
#include "port/net.h"

#define FAULT_NET_CLIENTS ((raft_id)0)
/* Maximum number of peers that can have faults of their own. */
#define FAULT_NET_PEERS_MAX 64
/* Maximum number of delayed messages. Messages beyond this limit are
** dropped. */
#define FAULT_NET_LATE_MAX 8192

/* The settings that apply to all messages, as X(name, unit). They have the same
** names as the simulator's options. */
#define FAULT_NET_SETTINGS(X)    \
  X(loss, "permille")            \
  X(duplicate, "permille")       \
  X(reorder, "permille")         \
  X(reorder_us, "us")            \
  X(corrupt, "permille")         \
  X(delay_min_us, "us")          \
  X(delay_max_us, "us")          \
  X(tail, "permille")            \
  X(tail_us, "us")

struct fault_net;

/* 'below' and 'clock' must stay valid until fault_net_free. The wrapper calls
** 'is_exempt' for each reply to a client, and injects no faults into the reply
** if the result is true. Returns NULL when out of memory. */
struct fault_net *fault_net_new (struct port_net *below,
                                 struct port_clock *clock,
                                 bool (*is_exempt) (struct port_net *below,
                                                    uint64_t connection));
/* Frees the wrapper. Pass false for 'release' if the memory of the delayed
** messages has already been freed. */
void fault_net_free (struct fault_net *fault, bool release);

/* Returns the port_net that injects the faults. Valid until fault_net_free. */
struct port_net *fault_net_port (struct fault_net *fault);
/* Reports to 'hits' from now on. */
void fault_net_watch (struct fault_net *fault, struct fault_hits *hits);

/* These functions block the messages to a peer and from a peer, respectively.
** If 'is_cut' is false, they lift the block. */
void fault_net_block_outgoing (struct fault_net *fault, raft_id peer,
                               bool is_cut);
void fault_net_block_incoming (struct fault_net *fault, raft_id peer,
                               bool is_deaf);
/* Returns whether neither direction of the link to 'peer' is blocked. The
** exchange of greetings needs both directions. */
bool fault_net_reaches (const struct fault_net *fault, raft_id peer);
/* Call this for each request from a client. Returns false if the member must
** drop the request: always if clients are blocked, and otherwise at random with
** the probability 'loss' (FAULT_NET_SETTINGS). */
bool fault_net_hears_client (struct fault_net *fault);
/* Delays each message to 'peer' by 'by' microseconds; 0: no delay. */
void fault_net_slow (struct fault_net *fault, raft_id peer, raft_time by);
/* Changes one of FAULT_NET_SETTINGS. Returns RAFT_OK, or RAFT_ENOT_FOUND for an
** unknown name. */
int fault_net_set (struct fault_net *fault, const char *name,
                   uint64_t value);

/* Returns when the caller must call fault_net_on_time, which sends the delayed
** messages that are due; RAFT_TIME_MAX: never. */
raft_time fault_net_deadline (const struct fault_net *fault);
void fault_net_on_time (struct fault_net *fault);

#endif
