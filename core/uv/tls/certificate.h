/* SPDX-License-Identifier: MIT
**
** certificate.h - reads and checks certificates, keys and revocation lists.
**
** All errors are RAFT_EDENIED, with "expected …, got …" in *why. The caller
** adds the name of the file, or the peer's address, to that message. */

#ifndef RAFT_UV_TLS_CERTIFICATE_H
#define RAFT_UV_TLS_CERTIFICATE_H

#include <openssl/x509v3.h>

#include "base/error.h"
#include "uv/tls/identity.h"

/* Maximum size of a certificate's subject name in error messages. */
#define TLS_SUBJECT_MAX 80

/* Initialises OpenSSL. May be called many times, on any thread. */
void tls_library_init (void);

/* These functions read all certificates, all revocation lists (in PEM, or a
** single list in DER), or one key. They fail if the input has no item of the
** requested kind. The caller frees the result, even after an error. */
int tls_read_certificates (BIO *in, STACK_OF (X509) **certificates,
                           struct raft_detail *why);
int tls_read_lists (BIO *in, STACK_OF (X509_CRL) **lists,
                    struct raft_detail *why);
int tls_read_key (BIO *in, EVP_PKEY **key, struct raft_detail *why);

/* Formats a certificate's subject or issuer as one printable line in 'text',
** and returns 'text'. */
const char *tls_name_text (const X509_NAME *name, char text[TLS_SUBJECT_MAX]);

/* These return the start and the end of validity, in seconds since 1970. */
uint64_t tls_certificate_starts (const X509 *certificate);
uint64_t tls_certificate_expires (const X509 *certificate);

/* Returns when a renewal is overdue: that many days before the expiry, but not
** before the last quarter of the certificate's life. */
uint64_t tls_certificate_renew_by (const X509 *certificate, uint64_t days);

/* Reads the member or client identity from a certificate, which must contain
** exactly one identity. */
int tls_certificate_identity (const X509 *certificate,
                              struct tls_identity *identity,
                              struct raft_detail *why);

/* Builds and verifies the chain from the certificate in 'store' up to a trusted
** authority. */
int tls_chain_verify (X509_STORE_CTX *store, struct raft_detail *why);

/* Reports that 'bad' has expired, is not valid yet or was revoked, as 'verb'
** says. 'depth' is its position in the chain, where 0 is the member's or
** client's own certificate. Returns RAFT_EDENIED. */
int tls_chain_fail (const X509 *bad, int depth, const char *verb,
                    const ASN1_TIME *when, struct raft_detail *why);

/* Checks that no certificate of a chain has expired. */
int tls_chain_check_time (STACK_OF (X509) *chain, struct raft_detail *why);

/* Prefixes the error message in *why with the subject of 'certificate'. Returns
** RAFT_EDENIED. */
int tls_certificate_blame (const X509 *certificate, struct raft_detail *why);

#endif
