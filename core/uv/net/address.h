/* SPDX-License-Identifier: MIT
**
** address.h - parses "host:port" and resolves host names.
**
** real_lookup_start resolves each name on a new thread. Shutdown does not wait
** for that thread, because a resolver may take half a minute to give up.
** Numeric addresses need no thread. */

#ifndef RAFT_UV_NET_ADDRESS_H
#define RAFT_UV_NET_ADDRESS_H

#include <uv.h>

#include "base/error.h"
#include "base/types.h"

#define REAL_HOST_MAX 128 /* including the final zero */
/* Maximum size of a numeric address as text, including the final zero. */
#define REAL_ADDRESS_TEXT 64

#define REAL_ANSWERS_IN_HTTP \
  "invalid response: the address answers in HTTP, but this client needs a " \
  "balancer that passes TCP through"

struct real_address {
  char host[REAL_HOST_MAX]; /* without brackets */
  uint16_t port;
};

/* A name resolution in progress. Must not be moved or freed before 'done' is
** called or real_lookup_cancel returns. */
struct real_lookup {
  struct real_search *search; /* NULL: not running */
  /* Selects one of the addresses that the name resolves to, in the resolver's
  ** order (RFC 6724). The index wraps around after the last address. The code
  ** that starts the lookup increments 'choice' when an address does not
  ** work. */
  uint32_t choice;
  uint32_t count; /* result: the number of addresses */
  struct sockaddr_storage found;
  void *owner;
  /* 'status' is 0 or a libuv error. */
  void (*done) (struct real_lookup *lookup, int status);
};

/* Parses an address such as "127.0.0.1:7101", "[::1]:7101" or "name:7101".
** Errors: RAFT_EINVALID with an explanation in *detail. */
int real_address_parse (const char *text, struct real_address *address,
                        struct raft_detail *detail);

/* Converts an address with a numeric host to the socket address *found. Returns
** false if the host is a name. */
bool real_address_numeric (const struct real_address *address,
                           struct sockaddr_storage *found);

/* Returns the host of the address 'text' as TLS names a server (RFC 6066, 3),
** or NULL if the host is numeric. The result points into *address. */
const char *real_address_server_name (const char *text,
                                      struct real_address *address);

/* Converts an address, whose host is numeric or a name, to the socket address
** *found. Blocks while a name is resolved. A name may have several IP
** addresses: *count is set to their number, and 'choice' is the index of the
** one to use, modulo *count.
** Errors: RAFT_EUNREACHABLE with an explanation in *detail. */
int real_address_find (const struct real_address *address, uint32_t choice,
                       uint32_t *count, struct sockaddr_storage *found,
                       struct raft_detail *detail);

/* Returns whether this is a loopback address. */
bool real_address_is_loopback (const struct sockaddr_storage *found);

/* Writes the remote address of a connection to 'text', such as
** "127.0.0.1:45012". Leaves 'text' unchanged if the address is unknown. */
void real_address_of_peer (const uv_tcp_t *tcp,
                           char text[REAL_ADDRESS_TEXT]);

/* Starts to resolve a name. Returns 0 and calls 'done' later, or returns a
** libuv error. */
int real_lookup_start (struct real_lookup *lookup, uv_loop_t *loop,
                       const struct real_address *address);
/* Cancels the resolution. 'done' will not be called. */
void real_lookup_cancel (struct real_lookup *lookup);

#endif
