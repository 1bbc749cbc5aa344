/* SPDX-License-Identifier: MIT
**
** message.c - encodes messages in one shared buffer, sends them, and finds
** the address of a member. */

#include "replica/internal.h"

int replica_copy (struct replica *replica, const void *data, size_t size,
                  struct raft_slice *copy) {
  return raft_chunk_copy (&replica->chunk, data, size, copy);
}

int replica_message_copy (struct replica *replica, struct raft_slice *copy) {
  return replica_copy (replica, replica->scratch.data, replica->scratch.size,
                       copy);
}

void replica_message_post (struct replica *replica, raft_id to,
                           enum net_class class_, int status) {
  struct port_net *net = replica->options.net;
  struct raft_slice bytes;
  if (status == RAFT_OK) {
    status = replica_message_copy (replica, &bytes);
  }
  if (status == RAFT_OK) {
    net->send (net, to, class_, bytes);
  } else {
    replica->dropped++;
  }
}

const char *replica_address_of (const struct replica *replica, raft_id id) {
  const struct wire_member *member
    = wire_configuration_find (replica->configuration, id);
  return member != NULL ? member->address : NULL;
}
