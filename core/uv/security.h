/* SPDX-License-Identifier: MIT
**
** security.h - the certificates of a running member. */

#ifndef RAFT_UV_SECURITY_H
#define RAFT_UV_SECURITY_H

#include "uv/tls/unused.h"

#define REAL_STRANGERS 16 /* more than the hosts of one cluster */

struct real_server;
struct status_map;

struct real_security {
  /* NULL without TLS. Also NULL until the member's id has been read from the
  ** log. */
  struct tls_directory *dir;
  struct tls_facts facts;     /* expiry times that the status shows */
  struct raft_detail problem; /* the problem logged last; empty: none */
  struct tls_unused unused;
  /* Checksums of the latest texts that real_security_deny_once has logged. */
  uint64_t strangers[REAL_STRANGERS];
  unsigned stranger_count;
};

/* Loads the certificates. The member's log must already be open. On failure,
** calls real_server_fail and returns false. */
bool real_security_start (struct real_server *server);

/* Returns whether this member may connect to others. With TLS, the member must
** wait until real_security_start has loaded the certificates. */
bool real_security_is_ready (const struct real_server *server);

/* Reloads the certificate files if they have changed, and warns once about each
** problem, and about a newer certificate that is not in use. */
void real_security_refresh (struct real_server *server);

/* Adds the figures about TLS and authentication to the member's status. */
void real_security_describe (const struct real_server *server,
                             struct status_map *map);

/* Formats the reason why a connection was denied, and passes it to
** replica_deny, which counts and traces the denial. */
void real_security_deny (struct real_server *server, const char *format, ...)
  __attribute__ ((format (printf, 2, 3)));

/* Like real_security_deny, but only counts a 'text' that was logged before. */
void real_security_deny_once (struct real_server *server, const char *text);

/* Returns whether a connection from or to 'member' may be plain text. While a
** cluster migrates to TLS (option tls_allow_plain), plain text is allowed only
** as long as there is no open TLS connection from that member. */
bool real_security_allows_plain (const struct real_server *server,
                                 raft_id member);

#endif
