/* SPDX-License-Identifier: MIT
**
** session.h - TLS 1.3 on one connection, without sockets.
**
**   from the peer ─► tls_session_receive ─► tls_session_read  ─► plain bytes
**   to the peer   ◄─ tls_session_output  ◄─ tls_session_write ◄─ plain bytes
**
** A handshake succeeds only if the peer's certificate is valid and names a
** member or client of our cluster. The exception is a client without any
** certificate: its handshake succeeds, but it has no identity. */

#ifndef RAFT_UV_TLS_SESSION_H
#define RAFT_UV_TLS_SESSION_H

#include "base/slice.h"
#include "uv/tls/directory.h"

struct tls_session;
struct x509_store_ctx_st; /* X509_STORE_CTX */

enum tls_state {
  TLS_STATE_SILENT,    /* nothing was received yet */
  TLS_STATE_HANDSHAKE,
  TLS_STATE_OPEN,
  TLS_STATE_ENDED,     /* the peer has sent close_notify */
  /* One side has refused the certificate of the other. The server has not read
  ** any request, so none was executed. */
  TLS_STATE_DENIED,
  TLS_STATE_FAILED     /* any other error */
};

/* These functions start a session as the TLS server, or as a client that
** expects to reach 'member' (0: any member). Both reload changed certificate
** files. They return NULL if memory runs out. The client sends 'host' as the
** server's name (SNI), unless it is NULL. That name is not verified. */
struct tls_session *tls_session_accept (struct tls_directory *dir);
struct tls_session *tls_session_connect (struct tls_directory *dir,
                                         raft_id member, const char *host);
void tls_session_free (struct tls_session *session); /* NULL is allowed */

/* Passes bytes received from the peer to the session, which copies them.
** Continues the handshake if it is not complete. */
void tls_session_receive (struct tls_session *session, const void *data,
                          size_t size);
/* Copies decrypted bytes to 'data' and returns their number. Call it until it
** returns less than 'capacity'. */
size_t tls_session_read (struct tls_session *session, uint8_t *data,
                         size_t capacity);

/* Encrypts all slices, in as few TLS records as possible. Call it only after
** the handshake is complete. Returns false if the session has failed. */
bool tls_session_write (struct tls_session *session,
                        const struct raft_slice *slices, size_t count);
/* Writes the TLS close_notify alert, unless it was already written. */
void tls_session_shut_down (struct tls_session *session);
/* Moves the bytes that are ready to be sent into *bytes, which may be empty.
** The caller releases the slice.
** Errors: RAFT_ENOMEM. */
int tls_session_output (struct tls_session *session, struct raft_slice *bytes);

enum tls_state tls_session_state (const struct tls_session *session);
/* Returns a description of the TLS problem that ended the connection, or NULL
** if TLS was not the cause. */
const char *tls_session_problem (const struct tls_session *session);
/* Returns whether a caller has refused our certificate for its names or its
** authority, as a host of another cluster does. */
bool tls_session_is_stranger (const struct tls_session *session);
/* Returns the peer's identity, or NULL if the handshake is not complete or the
** peer has no certificate. */
const struct tls_identity *tls_session_peer (const struct tls_session *session);

/* For a session of tls_session_connect: returns a hash of the name in our own
** certificate, which the files may no longer have. It is never 0. */
uint64_t tls_session_own_name (const struct tls_session *session);
/* Checks the peer's certificate again, against the current time and the most
** recently loaded authorities and revocation lists.
** Errors: RAFT_EDENIED. */
int tls_session_check (const struct tls_session *session,
                       struct raft_detail *why);

/* For directory.c: the callback of SSL_CTX_set_cert_verify_callback. */
int tls_session_verify (struct x509_store_ctx_st *store, void *argument);

#endif
