/* SPDX-License-Identifier: MIT
**
** authority.h - issues and revokes certificates. All texts are in PEM format.
**
** Keys are ECDSA P-256, which every TLS library and browser accepts. Errors:
** RAFT_EDENIED for unusable input, else RAFT_EINVALID, explained in *why. */

#ifndef RAFT_UV_TLS_AUTHORITY_H
#define RAFT_UV_TLS_AUTHORITY_H

#include "base/buffer.h"
#include "uv/tls/identity.h"

struct tls_authority {
  const char *certificates; /* one of them belongs to the key */
  const char *key;
  const char *lists;        /* revocation lists; NULL: none */
};

struct tls_order {
  const char *key;
  struct raft_client client; /* the name of a member is its id */
  const char *hosts;         /* names and addresses, with commas; or NULL */
  /* A certificate of 'key' whose role and, without 'hosts', whose hosts are
  ** kept; or NULL. It must not be revoked. */
  const char *previous;
  uint64_t seconds;          /* of validity */
};

/* About a new certificate. */
struct tls_receipt {
  char serial[40];  /* hexadecimal */
  uint64_t expires; /* in seconds since 1970 */
};

RAFT_HIDDEN_BEGIN

int tls_make_key (struct raft_buffer *out, struct raft_detail *why);

/* Makes a self-signed certificate from 'key' and 'seconds' of the order. */
int tls_make_authority (const char *cluster, const struct tls_order *order,
                        struct raft_buffer *out, struct tls_receipt *receipt,
                        struct raft_detail *why);

int tls_authority_issue (const struct tls_authority *authority,
                         const struct tls_order *order, struct raft_buffer *out,
                         struct tls_receipt *receipt, struct raft_detail *why);

/* Writes the authority's lists, with those of 'certificates' that it has issued
** added to its own list. Sets *count to their number. */
int tls_authority_revoke (const struct tls_authority *authority,
                          const char *certificates, struct raft_buffer *out,
                          unsigned *count, struct raft_detail *why);

RAFT_HIDDEN_END

#endif
