/* SPDX-License-Identifier: MIT
**
** net.h - a faulty network: a layer above another port/net that loses, delays,
** duplicates and damages messages.
**
** Blocked and slow links are set per peer, other faults for all messages.
** Everything else is forwarded at once. This layer does not see connections:
** the code that opens one must call fault_net_reaches first.
**
** Faults affect messages where they are sent. A block in one direction is set
** at both ends: the sender then loses its messages, and the other end refuses
** greetings. Peer 0 stands for all clients; since they are not members, their
** requests are lost where they arrive. */

#ifndef RAFT_FAULT_NET_H
#define RAFT_FAULT_NET_H

#include "port/clock.h"
#include "port/net.h"

#define FAULT_NET_CLIENTS ((raft_id)0)
#define FAULT_NET_PEERS_MAX 64 /* further peers never have faults */
#define FAULT_NET_LATE_MAX 8192 /* delayed messages; further ones are lost */

/* X(name, unit): settings for all messages, with the names of the simulator's
** options. */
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

RAFT_HIDDEN_BEGIN

/* 'below' and 'clock' must stay valid until fault_net_free. 'is_exempt' says
** whether a connection has no faults. Returns NULL when out of memory. */
struct fault_net *fault_net_new (struct port_net *below,
                                 struct port_clock *clock,
                                 bool (*is_exempt) (struct port_net *below,
                                                    uint64_t connection));
/* 'release' says whether the memory of delayed messages is still valid and can
** be released. */
void fault_net_free (struct fault_net *fault, bool release);

/* Returns the interface through which a member uses the network with these
** faults. Valid until fault_net_free. */
struct port_net *fault_net_port (struct fault_net *fault);

/* Blocks messages to a peer, or from it. */
void fault_net_block_outgoing (struct fault_net *fault, raft_id peer,
                               bool is_cut);
void fault_net_block_incoming (struct fault_net *fault, raft_id peer,
                               bool is_deaf);
/* Whether messages pass in both directions, which a greeting needs. */
bool fault_net_reaches (const struct fault_net *fault, raft_id peer);
/* Draws whether the next request of a client arrives. */
bool fault_net_hears_client (struct fault_net *fault);
/* Delays each message to 'peer' by 'by' microseconds; 0: no delay. */
void fault_net_slow (struct fault_net *fault, raft_id peer, raft_time by);
/* Changes a setting. Returns RAFT_OK or RAFT_ENOT_FOUND. */
int fault_net_set (struct fault_net *fault, const char *name,
                   uint64_t value);

/* The time at which fault_net_on_time must be called; RAFT_TIME_MAX: never. */
raft_time fault_net_deadline (const struct fault_net *fault);
void fault_net_on_time (struct fault_net *fault);

RAFT_HIDDEN_END

#endif
