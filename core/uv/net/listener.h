/* SPDX-License-Identifier: MIT
**
** listener.h - the TCP socket at which a member listens.
**
** A member refuses to listen at a non-loopback address unless it uses TLS or
** has the option 'insecure'. */

#ifndef RAFT_UV_NET_LISTENER_H
#define RAFT_UV_NET_LISTENER_H

#include <uv.h>

#include "uv/net/address.h"

#define REAL_BACKLOG 511 /* maximum number of connections not yet accepted */

struct real_server;

struct real_listener {
  uv_tcp_t tcp;
  bool has_tcp;
  struct real_lookup lookup;
};

/* Loads the certificates and listens at server->address. Calls
** real_server_on_listening or real_server_fail when done. */
void real_listener_start (struct real_server *server);
void real_listener_close (struct real_server *server);

#endif
