/* SPDX-License-Identifier: MIT
**
** credentials.h - a certificate with its key and the trusted authorities, and
** whether handshakes work with them.
**
** All errors are RAFT_EDENIED, as in certificate.h. */

#ifndef RAFT_UV_TLS_CREDENTIALS_H
#define RAFT_UV_TLS_CREDENTIALS_H

#include <openssl/ssl.h>

#include "uv/tls/certificate.h"

struct tls_credentials {
  STACK_OF (X509) *authorities;
  STACK_OF (X509) *own;   /* our certificate, then any intermediates */
  EVP_PKEY *key;
  /* Set by tls_credentials_try: */
  STACK_OF (X509) *chain; /* from our certificate to an authority */
  uint64_t sent_bytes;    /* what the connecting side sends in a handshake */
};

/* Makes a context for connections. 'verify' checks the peer's chain, as for
** SSL_CTX_set_cert_verify_callback. The caller frees *context, even after an
** error. */
int tls_credentials_context (const struct tls_credentials *set,
                             int (*verify) (X509_STORE_CTX *store, void *data),
                             void *data, SSL_CTX **context,
                             struct raft_detail *why);

/* Performs a handshake in memory, in which both sides have these credentials.
** The certificate must be good for connecting, and if 'is_member' also for
** accepting, at the time 'at' (seconds since 1970). */
int tls_credentials_try (struct tls_credentials *set, bool is_member,
                         uint64_t at, struct raft_detail *why);

/* Returns the issuer in set->chain that expires first; our own certificate if
** the chain has no other. */
const X509 *tls_credentials_weakest (const struct tls_credentials *set);

/* Returns a checksum of the public key that has signed our certificate. */
uint64_t tls_credentials_issuer (const struct tls_credentials *set);

void tls_credentials_free (struct tls_credentials *set);

#endif
