/* SPDX-License-Identifier: MIT
**
** unused.h - finds a newer certificate beside the one that a member uses.
**
** A member keeps the file name that it chose at its start. The operator who has
** added a file of another name is about to revoke the older certificate, or to
** stop trusting its authority. */

#ifndef RAFT_UV_TLS_UNUSED_H
#define RAFT_UV_TLS_UNUSED_H

#include "uv/tls/directory.h"

struct tls_unused {
  /* Whose files count, besides tls.crt. RAFT_ID_NONE: those of every member, as
  ** with the option 'peers' (member/node/peers/identity.lua). */
  raft_id member;
  uint64_t stamp;             /* of the files when they were last read */
  struct raft_detail finding; /* names the file and the reason; empty: none */
};

/* Updates unused->finding, and returns whether it has changed. 'host' is the
** name or IP address that a certificate should name, or NULL. */
bool tls_unused_refresh (struct tls_unused *unused,
                         const struct tls_directory *dir, const char *host);

#endif
