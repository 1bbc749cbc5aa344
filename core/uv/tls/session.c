/* SPDX-License-Identifier: MIT
**
** session.c - TLS 1.3 on one connection, with OpenSSL and two memory BIOs.
**
** What the manual of OpenSSL requires:
**   SSL_get_error(3)  The thread's error queue must be empty before each call.
**                     We also leave it empty, for other code in the process
**                     that uses OpenSSL.
**   SSL_write(3)      Without SSL_MODE_ENABLE_PARTIAL_WRITE a write succeeds as
**                     a whole. A memory BIO never asks for a retry.
**   SSL_shutdown(3)   It must not be called after a fatal error, and nothing
**                     may be written after it. We do not wait for the peer's
**                     close_notify, because each message has a length, so a
**                     truncated message is never used.
**   openssl-threads(7) Two threads must not use an object at once, so threads
**                     never share a struct tls_directory. An SSL_CTX must not
**                     change after its first SSL_new, so reloading the
**                     certificate files creates a new SSL_CTX. */

#include "uv/tls/session.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>

#include "base/checksum.h"
#include "uv/tls/certificate.h"

#define RECORD_BYTES ((size_t)SSL3_RT_MAX_PLAIN_LENGTH)

struct tls_session {
  struct tls_directory *dir;
  SSL *ssl;
  BIO *in;  /* 'in' and 'out' are owned by 'ssl' */
  BIO *out;
  enum tls_state state;
  raft_id expected; /* as a client: the member to expect; 0: any */
  uint64_t own_name; /* as a client: see tls_session_own_name */
  bool has_peer;    /* the peer has proven that it has the key for 'peer' */
  bool has_read;    /* plain bytes have been read */
  bool is_stranger; /* see tls_session_is_stranger */
  struct tls_identity peer;
  struct raft_detail problem;
};

/* ---- the peer's certificate --------------------------------------------- */

/* Checks the peer's certificate. Returns X509_V_OK, or an X509 error from which
** OpenSSL chooses the TLS alert that it sends to the peer. */
static int check_peer (struct tls_session *session, X509_STORE_CTX *store) {
  const char *cluster = tls_directory_facts (session->dir)->identity.cluster;
  struct raft_detail *why = &session->problem;
  struct tls_identity *peer = &session->peer;
  if (tls_chain_verify (store, why) != RAFT_OK) {
    int error = X509_STORE_CTX_get_error (store);
    return error != X509_V_OK ? error : X509_V_ERR_UNSPECIFIED;
  }
  if (tls_directory_check (session->dir, X509_STORE_CTX_get0_chain (store), why)
      != RAFT_OK) {
    return X509_V_ERR_CERT_REVOKED;
  }
  if (tls_directory_identify (session->dir, X509_STORE_CTX_get0_cert (store),
                              peer, why) != RAFT_OK
      || tls_identity_check (peer, cluster, session->expected, why)
           != RAFT_OK) {
    return X509_V_ERR_CERT_REJECTED;
  }
  if (!SSL_is_server (session->ssl) && peer->client.member == RAFT_ID_NONE) {
    (void)raft_fail (why, RAFT_EDENIED, "expected the certificate of a member, "
                     "got that of client %s", peer->client.name);
    return X509_V_ERR_CERT_REJECTED;
  }
  return X509_V_OK;
}

int tls_session_verify (X509_STORE_CTX *store, void *argument) {
  SSL *ssl
    = X509_STORE_CTX_get_ex_data (store, SSL_get_ex_data_X509_STORE_CTX_idx ());
  struct tls_session *session = SSL_get_app_data (ssl);
  int error = check_peer (session, store);
  (void)argument;
  if (error != X509_V_OK) {
    X509_STORE_CTX_set_error (store, error);
    (void)tls_certificate_blame (X509_STORE_CTX_get0_cert (store),
                                 &session->problem);
    session->state = TLS_STATE_DENIED;
  }
  return error == X509_V_OK;
}

int tls_session_check (const struct tls_session *session,
                       struct raft_detail *why) {
  STACK_OF (X509) *chain = SSL_get0_verified_chain (session->ssl);
  if (!session->has_peer
      || tls_directory_check (session->dir, chain, why) == RAFT_OK) {
    return RAFT_OK;
  }
  return tls_certificate_blame (sk_X509_value (chain, 0), why);
}

/* ---- errors ------------------------------------------------------------- */

/* If 'error' is a TLS alert by which the peer refused our certificate, returns
** the reason as text. Otherwise returns NULL. */
static const char *complaint_of (unsigned long error) {
  switch (ERR_GET_LIB (error) == ERR_LIB_SSL ? ERR_GET_REASON (error) : 0) {
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
      return "it has expired";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
      return "it was revoked";
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return "it was signed by another CA";
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
      return "its names, purpose or dates do not fit";
    default:
      return NULL;
  }
}

/* Our certificate fits our own cluster and CA, or we would not have loaded it.
** So these alerts say that the peer expects others. */
static bool expects_other_cluster (unsigned long error) {
  return ERR_GET_REASON (error) == SSL_R_TLSV1_ALERT_UNKNOWN_CA
         || ERR_GET_REASON (error) == SSL_R_SSLV3_ALERT_BAD_CERTIFICATE;
}

static void fail_session (struct tls_session *session) {
  unsigned long error = ERR_peek_error ();
  const char *reason = ERR_reason_error_string (error);
  const char *complaint = complaint_of (error);
  ERR_clear_error ();
  if (session->state == TLS_STATE_DENIED) {
    return; /* keep the more exact reason from tls_session_verify */
  }
  if (complaint != NULL && !session->has_read) {
    session->state = TLS_STATE_DENIED;
    session->is_stranger
      = SSL_is_server (session->ssl) && expects_other_cluster (error);
    if (session->is_stranger) {
      (void)raft_fail (&session->problem, RAFT_EDENIED, "the caller may belong "
                       "to another cluster, since it refuses this member's "
                       "certificate: %s", complaint);
    } else {
      (void)raft_fail (&session->problem, RAFT_EDENIED, "the other side "
                       "refuses this certificate: %s", complaint);
      tls_directory_blame (session->dir, &session->problem);
    }
  } else {
    session->state = TLS_STATE_FAILED;
    (void)raft_fail (&session->problem, RAFT_EMALFORMED, "expected TLS 1.3: %s",
                     reason != NULL ? reason : raft_error_text (RAFT_ENOMEM));
  }
}

/* Handles the result of a handshake or read that did not succeed. */
static void on_no_success (struct tls_session *session, int result) {
  int error = SSL_get_error (session->ssl, result);
  if (error == SSL_ERROR_ZERO_RETURN && session->state == TLS_STATE_OPEN) {
    session->state = TLS_STATE_ENDED;
  } else if (error != SSL_ERROR_WANT_READ) {
    fail_session (session);
  }
}

const char *tls_session_problem (const struct tls_session *session) {
  switch (session->state) {
    case TLS_STATE_SILENT:
      return "no answer to a TLS handshake: does it run without --tls?";
    case TLS_STATE_HANDSHAKE:
      return "the connection ended during the TLS handshake";
    case TLS_STATE_DENIED:
    case TLS_STATE_FAILED:
      return session->problem.text;
    default:
      return NULL;
  }
}

bool tls_session_is_stranger (const struct tls_session *session) {
  return session->is_stranger;
}

/* ---- receiving ---------------------------------------------------------- */

static void shake_hands (struct tls_session *session) {
  int result;
  ERR_clear_error ();
  result = SSL_do_handshake (session->ssl);
  if (result == 1) {
    session->state = TLS_STATE_OPEN;
    session->has_peer = session->peer.client.access != RAFT_ACCESS_NONE;
  } else {
    on_no_success (session, result);
  }
}

void tls_session_receive (struct tls_session *session, const void *data,
                          size_t size) {
  size_t written;
  if (session->state > TLS_STATE_OPEN || size == 0) {
    return;
  }
  if (!BIO_write_ex (session->in, data, size, &written)) {
    fail_session (session);
  } else if (session->state != TLS_STATE_OPEN) {
    session->state = TLS_STATE_HANDSHAKE;
    shake_hands (session);
  }
}

/* OpenSSL's error queue is nearly always empty, and checking the queue is
** cheaper than clearing it. */
static void clear_errors (void) {
  if (ERR_peek_error () != 0) {
    ERR_clear_error ();
  }
}

size_t tls_session_read (struct tls_session *session, uint8_t *data,
                         size_t capacity) {
  size_t size = 0;
  while (session->state == TLS_STATE_OPEN && size < capacity
         && (BIO_ctrl_pending (session->in) > 0
             || SSL_has_pending (session->ssl))) {
    size_t count = 0;
    clear_errors ();
    if (!SSL_read_ex (session->ssl, data + size, capacity - size, &count)) {
      on_no_success (session, 0);
      break;
    }
    session->has_read = true;
    size += count;
  }
  return size;
}

/* ---- sending ------------------------------------------------------------ */

static bool may_write (const struct tls_session *session) {
  return (session->state == TLS_STATE_OPEN || session->state == TLS_STATE_ENDED)
         && (SSL_get_shutdown (session->ssl) & SSL_SENT_SHUTDOWN) == 0;
}

static void write_records (struct tls_session *session, const uint8_t *data,
                           size_t size) {
  size_t written;
  if (size > 0 && may_write (session)) {
    clear_errors ();
    if (!SSL_write_ex (session->ssl, data, size, &written)) {
      fail_session (session);
    }
  }
}

bool tls_session_write (struct tls_session *session,
                        const struct raft_slice *slices, size_t count) {
  uint8_t record[RECORD_BYTES];
  size_t used = 0;
  for (size_t i = 0; i < count; i++) {
    if (used > 0 && used + slices[i].size > sizeof record) {
      write_records (session, record, used);
      used = 0;
    }
    if (slices[i].size > sizeof record) {
      write_records (session, slices[i].data, slices[i].size);
    } else if (slices[i].size > 0) {
      memcpy (record + used, slices[i].data, slices[i].size);
      used += slices[i].size;
    }
  }
  if (used > 0) {
    write_records (session, record, used);
  }
  return may_write (session);
}

void tls_session_shut_down (struct tls_session *session) {
  if (may_write (session)) {
    clear_errors ();
    (void)SSL_shutdown (session->ssl);
    clear_errors ();
  }
}

int tls_session_output (struct tls_session *session, struct raft_slice *bytes) {
  size_t size = BIO_ctrl_pending (session->out);
  struct raft_block *block;
  *bytes = raft_slice_borrowed (NULL, 0);
  if (size == 0) {
    return RAFT_OK;
  }
  block = raft_block_new (&raft_memory_plain, size);
  if (block == NULL) {
    return RAFT_ENOMEM;
  }
  (void)BIO_read_ex (session->out, block->bytes, size, &size);
  *bytes = raft_slice_of (block, 0, size);
  return RAFT_OK;
}

/* ---- creation and release ----------------------------------------------- */

static struct tls_session *session_new (struct tls_directory *dir) {
  struct tls_session *session = calloc (1, sizeof *session);
  if (session == NULL) {
    return NULL;
  }
  (void)tls_directory_refresh (dir);
  session->dir = dir;
  session->ssl = SSL_new (tls_directory_context (dir));
  session->in = BIO_new (BIO_s_mem ());
  session->out = BIO_new (BIO_s_mem ());
  if (session->ssl == NULL || session->in == NULL || session->out == NULL
      || !SSL_set_app_data (session->ssl, session)) {
    BIO_free (session->in);
    BIO_free (session->out);
    tls_session_free (session);
    ERR_clear_error ();
    return NULL;
  }
  SSL_set_bio (session->ssl, session->in, session->out);
  return session;
}

struct tls_session *tls_session_accept (struct tls_directory *dir) {
  struct tls_session *session = session_new (dir);
  if (session != NULL) {
    SSL_set_accept_state (session->ssl);
  }
  return session;
}

struct tls_session *tls_session_connect (struct tls_directory *dir,
                                         raft_id member, const char *host) {
  struct tls_session *session = session_new (dir);
  if (session != NULL) {
    const char *name = tls_directory_facts (dir)->identity.client.name;
    session->own_name = raft_checksum (name, strlen (name), 0) | 1;
    if (host != NULL) {
      (void)SSL_set_tlsext_host_name (session->ssl, host);
    }
    session->expected = member;
    SSL_set_connect_state (session->ssl);
    shake_hands (session);
  }
  return session;
}

void tls_session_free (struct tls_session *session) {
  if (session != NULL) {
    SSL_free (session->ssl);
    free (session);
  }
}

enum tls_state tls_session_state (const struct tls_session *session) {
  return session->state;
}

const struct tls_identity *tls_session_peer (
  const struct tls_session *session) {
  return session->has_peer ? &session->peer : NULL;
}

uint64_t tls_session_own_name (const struct tls_session *session) {
  return session->own_name;
}
