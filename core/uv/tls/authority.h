/* SPDX-License-Identifier: MIT
**
** authority.h - issues and revokes certificates. Certificates, keys and
** revocation lists are passed as PEM text, and results are appended to 'out'.
**
** Keys are ECDSA P-256, which every TLS library and browser accepts.
**
** The functions return RAFT_EDENIED if their input is unusable, and
** RAFT_EINVALID if OpenSSL fails. *why explains both errors. They return
** RAFT_ENOMEM if 'out' cannot grow. */

#ifndef RAFT_UV_TLS_AUTHORITY_H
#define RAFT_UV_TLS_AUTHORITY_H

#include "base/buffer.h"
#include "uv/tls/identity.h"

struct tls_authority {
  /* The certificates of one or more authorities. New certificates are issued by
  ** the authority whose private key is 'key'. */
  const char *certificates;
  const char *key;
  const char *lists;        /* revocation lists; NULL: none */
};

/* Describes the certificate to issue. */
struct tls_order {
  const char *key;
  /* The cluster's name, or NULL for the one in the authority's subject. */
  const char *cluster;
  /* The role and name to certify. For a member, the name is its id. */
  struct raft_client client;
  /* comma-separated host names and addresses, or NULL */
  const char *hosts;
  /* The certificate to renew, or NULL. It must belong to 'key' and must not be
  ** revoked. The new certificate inherits its role and, unless 'hosts' is set,
  ** its hosts. */
  const char *previous;
  uint64_t seconds;          /* how long the certificate is valid */
};

/* Describes a certificate that was just issued. */
struct tls_receipt {
  char serial[40];  /* hexadecimal */
  uint64_t expires; /* in seconds since 1970 */
};

/* What a handshake with a new certificate has shown. */
struct tls_trial {
  char authority[80];         /* the subject of the issuer that expires first */
  uint64_t authority_expires;
  uint64_t sent_bytes;        /* by the side that connects */
};

int tls_make_key (struct raft_buffer *out, struct raft_detail *why);

/* Creates the self-signed certificate of a new authority for the cluster named
** 'cluster'. Of 'order', it uses only order->key and order->seconds. */
int tls_make_authority (const char *cluster, const struct tls_order *order,
                        struct raft_buffer *out, struct tls_receipt *receipt,
                        struct raft_detail *why);

int tls_authority_issue (const struct tls_authority *authority,
                         const struct tls_order *order, struct raft_buffer *out,
                         struct tls_receipt *receipt, struct raft_detail *why);

/* Checks a new certificate and its key as a member or client will when it loads
** them. */
int tls_authority_try (const struct tls_authority *authority,
                       const char *certificate, const char *key,
                       struct tls_trial *trial, struct raft_detail *why);

/* Revokes those of 'certificates' that this authority has issued, and sets
** *count to their number. Appends the updated revocation list to 'out',
** together with the unchanged lists of other authorities. If members will
** refuse one of those, *why says so although the result is RAFT_OK. */
int tls_authority_revoke (const struct tls_authority *authority,
                          const char *certificates, struct raft_buffer *out,
                          unsigned *count, struct raft_detail *why);

#endif
