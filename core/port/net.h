/* SPDX-License-Identifier: MIT
**
** net.h - the interfaces to the network, for members and for clients.
**
** Messages have a bounded size. Like datagrams, they arrive complete or not at
** all, and may be duplicated, delayed and reordered. The runtime manages
** connections, exchanges greetings (wire/greeting.h) and reports when a link
** goes up or down.
**
** The runtime delivers messages by calling replica_on_… and client_on_…, but
** never from inside the functions below. */

#ifndef RAFT_PORT_NET_H
#define RAFT_PORT_NET_H

#include "base/slice.h"
#include "base/types.h"

enum net_class {
  NET_NORMAL, /* heartbeats, votes, entries */
  NET_BULK    /* snapshots, on a connection of their own */
};

/* Why a link went down. */
enum net_down {
  NET_DOWN_ENDED,   /* end of file or reset; the peer may have exited */
  NET_DOWN_REFUSED, /* connection refused: no process listens there */
  NET_DOWN_SILENT   /* no response in time */
};

/* A result of up to this size is no larger than an error in its place. */
#define NET_SMALL_BYTES 256

/* The network interface of a member. Each message is one complete
** MessagePack-RPC object. */
struct port_net {
  /* Sends 'message' to another member, or drops it if there is no link. Takes
  ** over the caller's reference to 'message'. Cannot fail. */
  void (*send) (struct port_net *net, raft_id member, enum net_class class_,
                struct raft_slice message);
  /* Sends 'message' to a client, or drops it if the connection is closed.
  ** 'connection' is the number that the runtime passed with the client's
  ** request. Takes over the caller's reference to 'message'. */
  void (*reply) (struct port_net *net, uint64_t connection,
                 struct raft_slice message);
  /* Returns whether so many replies wait for a client that only small ones may
  ** follow. NULL if replies never wait. */
  bool (*is_congested) (struct port_net *net, uint64_t connection);
  /* Closes a client's connection after all pending data is sent. */
  void (*hang_up) (struct port_net *net, uint64_t connection);
  /* Sets the address of a member according to the configuration. The runtime
  ** connects to that address, and reconnects until the address changes. An
  ** address of NULL makes the runtime forget the member. The runtime copies
  ** 'address'. */
  void (*set_address) (struct port_net *net, raft_id member,
                       const char *address);
};

/* The network interface of a client. 'endpoint' is a number that the client
** chooses to identify a connection. */
struct port_dial {
  /* Connects to 'address' and exchanges greetings. The runtime reports the
  ** result with client_on_connected or client_on_disconnected. It copies
  ** 'address'. */
  void (*connect) (struct port_dial *dial, unsigned endpoint,
                   const char *address);
  /* Sends 'message', or drops it if not connected. Takes over the caller's
  ** reference to 'message'. */
  void (*send) (struct port_dial *dial, unsigned endpoint,
                struct raft_slice message);
  /* Closes the connection. Queued messages are still sent if that is possible
  ** without waiting. */
  void (*disconnect) (struct port_dial *dial, unsigned endpoint);
  /* Gives the open connection of 'from' to the unused endpoint 'to'. */
  void (*move) (struct port_dial *dial, unsigned from, unsigned to);
  /* Makes the endpoint's next connection go to another IP address than the
  ** present one. Returns false if its host has only one. NULL in a runtime
  ** without host names. */
  bool (*skip_address) (struct port_dial *dial, unsigned endpoint);
  /* Returns a hash of the name in our certificate on the endpoint's connection,
  ** or 0 without one. NULL in a runtime whose names never change. */
  uint64_t (*own_name) (struct port_dial *dial, unsigned endpoint);
};

#endif
