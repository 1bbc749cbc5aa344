/* SPDX-License-Identifier: MIT
**
** directory.h - the certificate, key, authorities and revocation lists that one
** member or client uses (files.h).
**
** Only one thread at a time may use a struct tls_directory and the TLS sessions
** created from it. The struct must outlive these sessions. */

#ifndef RAFT_UV_TLS_DIRECTORY_H
#define RAFT_UV_TLS_DIRECTORY_H

#include "base/error.h"
#include "uv/tls/identity.h"

struct tls_files;
struct tls_directory;
struct ssl_ctx_st;    /* SSL_CTX */
struct stack_st_X509; /* STACK_OF (X509) */
struct x509_st;       /* X509 */

/* Facts about our own certificate. Times are in seconds since 1970. */
struct tls_facts {
  struct tls_identity identity;
  uint64_t starts, expires;
  uint64_t issuer; /* a checksum of the public key that has signed it */
  /* earliest expiry among the issuers in its chain */
  uint64_t authority_expires;
  uint64_t renew_by, authority_renew_by; /* see tls_certificate_renew_by */
};

/* Reads and checks the certificate files at 'path' (see tls_files_find), for
** 'member' of the cluster named 'cluster'. A client passes 0 for 'member' and
** NULL for 'cluster'. With 'accepts_any_id', a marked certificate (identity.h)
** counts for every member, whether it is our own or a peer's.
** Errors: RAFT_EDENIED, RAFT_ENOMEM. On an error, *why gets the message. */
int tls_directory_open (struct tls_directory **dir, const char *path,
                        const char *cluster, raft_id member,
                        bool accepts_any_id, struct raft_detail *why);
void tls_directory_free (struct tls_directory *dir); /* NULL is allowed */

/* From now on, a certificate with which we would send more than this many bytes
** in a handshake counts as a problem, since other members would refuse it. */
void tls_directory_limit (struct tls_directory *dir, uint64_t handshake_bytes);

/* Reads the files again if they have changed. If they are unusable, the
** previous contents stay in use. Returns a description of the current problem,
** or NULL if there is none. Expiry or revocation of our own certificate also
** counts as a problem. */
const char *tls_directory_refresh (struct tls_directory *dir);

/* The returned pointer stays valid; the facts change when files are
** reloaded. */
const struct tls_facts *tls_directory_facts (const struct tls_directory *dir);

const struct tls_files *tls_directory_files (const struct tls_directory *dir);

/* Returns why the files could not be reloaded, or NULL if they could. */
const struct raft_detail *tls_directory_problem (
  const struct tls_directory *dir);

/* Returns whether our certificate is valid for a host name or an IP address.
** Only other TLS clients than ours check that. */
bool tls_directory_names_host (const struct tls_directory *dir,
                               const char *host);

/* ---- for session.c ------------------------------------------------------ */

struct ssl_ctx_st *tls_directory_context (const struct tls_directory *dir);

/* As tls_certificate_identity, and sets client.has_any_id. */
int tls_directory_identify (const struct tls_directory *dir,
                            const struct x509_st *certificate,
                            struct tls_identity *identity,
                            struct raft_detail *why);

/* Checks that a chain which was verified earlier has not expired, is not
** revoked, and still has a trusted authority. Errors: RAFT_EDENIED. */
int tls_directory_check (struct tls_directory *dir, struct stack_st_X509 *chain,
                         struct raft_detail *why);

/* Prefixes the error message in *why with the file name and subject of our own
** certificate. */
void tls_directory_blame (const struct tls_directory *dir,
                          struct raft_detail *why);

#endif
