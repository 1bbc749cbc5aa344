/* SPDX-License-Identifier: MIT
**
** credentials.c - configures OpenSSL with a certificate, and tries the result.
**
** Only a handshake applies all of OpenSSL's rules, such as its security level,
** the key types of TLS 1.3 and the sizes of messages. So credentials are judged
** by a handshake, and not by a copy of these rules. */

#include "uv/tls/credentials.h"

#include <openssl/err.h>

#include "base/checksum.h"

/* The most bytes of authorities' names that a member sends to its clients. TLS
** allows 64 KiB, and some libraries accept no message above 32 KiB. */
#define NAMES_BYTES (16 * 1024)
/* Each round of a trial moves up to 17 KiB each way, and OpenSSL refuses chains
** above 100 KiB. */
#define ROUNDS_MAX 64

static const char *library_reason (void) {
  const char *reason = ERR_reason_error_string (ERR_peek_error ());
  return reason != NULL ? reason : raft_error_text (RAFT_ENOMEM);
}

/* ---- the context -------------------------------------------------------- */

/* The authorities' names are sent to clients, so that a browser offers only
** certificates that these authorities issued. This is only a hint, which is
** left out if it is too long. */
static bool add_authorities (SSL_CTX *context, STACK_OF (X509) *authorities) {
  X509_STORE *store = SSL_CTX_get_cert_store (context);
  bool ok = X509_STORE_set_flags (store, X509_V_FLAG_PARTIAL_CHAIN);
  int count = sk_X509_num (authorities);
  long bytes = 0;
  for (int i = 0; i < count; i++) {
    const X509 *authority = sk_X509_value (authorities, i);
    bytes += 2 + i2d_X509_NAME (X509_get_subject_name (authority), NULL);
  }
  for (int i = 0; ok && i < count; i++) {
    X509 *authority = sk_X509_value (authorities, i);
    ok = X509_STORE_add_cert (store, authority)
         && (bytes > NAMES_BYTES || SSL_CTX_add_client_CA (context, authority));
  }
  return ok;
}

/* Session tickets and the session cache are disabled, because a resumed session
** would skip the checks of its certificate. The operating system's root
** certificates are not trusted. */
int tls_credentials_context (const struct tls_credentials *set,
                             int (*verify) (X509_STORE_CTX *store, void *data),
                             void *data, SSL_CTX **made,
                             struct raft_detail *why) {
  SSL_CTX *context = *made = SSL_CTX_new (TLS_method ());
  char subject[TLS_SUBJECT_MAX];
  if (context == NULL
      || !SSL_CTX_set_min_proto_version (context, TLS1_3_VERSION)
      || !SSL_CTX_set_num_tickets (context, 0)
      || !SSL_CTX_use_certificate (context, sk_X509_value (set->own, 0))
      || !SSL_CTX_use_PrivateKey (context, set->key)
      || !add_authorities (context, set->authorities)) {
    return raft_fail (why, RAFT_EDENIED, "OpenSSL cannot use it: %s",
                      library_reason ());
  }
  (void)SSL_CTX_set_session_cache_mode (context, SSL_SESS_CACHE_OFF);
  (void)SSL_CTX_set_options (context, SSL_OP_NO_TICKET);
  (void)SSL_CTX_set_mode (context, SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_verify (context, SSL_VERIFY_PEER, NULL);
  SSL_CTX_set_cert_verify_callback (context, verify, data);
  for (int i = 1; i < sk_X509_num (set->own); i++) {
    X509 *issuer = sk_X509_value (set->own, i);
    if (!SSL_CTX_add1_chain_cert (context, issuer)) {
      const char *reason = library_reason ();
      return raft_fail (why, RAFT_EDENIED, "OpenSSL cannot use its CA "
                        "%s: %s", tls_name_text (X509_get_subject_name (issuer),
                                                 subject), reason);
    }
  }
  return RAFT_OK;
}

/* ---- the trial ---------------------------------------------------------- */

struct trial {
  struct tls_credentials *set;
  bool is_member;
  int status; /* of verifying the chain */
  struct raft_detail *why;
};

static int verify_in_trial (X509_STORE_CTX *store, void *data) {
  struct trial *trial = data;
  const SSL *ssl
    = X509_STORE_CTX_get_ex_data (store, SSL_get_ex_data_X509_STORE_CTX_idx ());
  if (!SSL_is_server (ssl) && !trial->is_member) {
    return 1; /* a client's certificate accepts connections only in a trial */
  }
  trial->status = tls_chain_verify (store, trial->why);
  if (trial->status == RAFT_OK && SSL_is_server (ssl)) {
    trial->set->chain = X509_STORE_CTX_get1_chain (store);
  }
  return trial->status == RAFT_OK;
}

/* Returns 1 if this side has completed the handshake, 0 if it waits for the
** other, and -1 if it has failed. */
static int advance (SSL *ssl) {
  int result, error;
  ERR_clear_error ();
  result = SSL_do_handshake (ssl);
  error = SSL_get_error (ssl, result);
  return result == 1                                                     ? 1
         : error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? 0
                                                                         : -1;
}

static bool shake_hands (SSL *client, SSL *server, uint64_t *sent_bytes) {
  BIO *near, *far;
  if (client == NULL || server == NULL
      || !BIO_new_bio_pair (&near, 0, &far, 0)) {
    return false;
  }
  SSL_set_bio (client, near, near);
  SSL_set_bio (server, far, far);
  SSL_set_connect_state (client);
  SSL_set_accept_state (server);
  SSL_set_verify (server, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
                  NULL);
  for (int round = 0; round < ROUNDS_MAX; round++) {
    int result = advance (client) < 0 ? -1 : advance (server);
    if (result != 0) {
      *sent_bytes = BIO_number_written (near);
      return result == 1;
    }
  }
  return false;
}

static int fail_handshake (const struct tls_credentials *set,
                           struct raft_detail *why) {
  const char *reason = library_reason ();
  char kind[40];
  if (!EVP_PKEY_get_group_name (set->key, kind, sizeof kind, NULL)) {
    const char *type = EVP_PKEY_get0_type_name (set->key);
    (void)snprintf (kind, sizeof kind, "%s", type != NULL ? type : "unknown");
  }
  return raft_fail (why, RAFT_EDENIED, "a TLS 1.3 handshake with it and its "
                    "key (%s) fails: %s", kind, reason);
}

int tls_credentials_try (struct tls_credentials *set, bool is_member,
                         uint64_t at, struct raft_detail *why) {
  struct trial trial = { set, is_member, RAFT_OK, why };
  SSL_CTX *context = NULL;
  int status;
  if (X509_check_private_key (sk_X509_value (set->own, 0), set->key) != 1) {
    return raft_fail (why, RAFT_EDENIED, "expected its key in the .key file "
                      "beside it, got another key");
  }
  status = tls_credentials_context (set, verify_in_trial, &trial, &context,
                                    why);
  if (status == RAFT_OK) {
    SSL *client, *server;
    X509_VERIFY_PARAM_set_time (SSL_CTX_get0_param (context), (time_t)at);
#ifdef SSL_OP_NO_TX_CERTIFICATE_COMPRESSION
    /* OpenSSL 3.2 and later may compress the chain, but not every peer can. */
    (void)SSL_CTX_set_options (context, SSL_OP_NO_TX_CERTIFICATE_COMPRESSION);
#endif
    client = SSL_new (context);
    server = SSL_new (context);
    if (!shake_hands (client, server, &set->sent_bytes) || set->chain == NULL) {
      status = trial.status != RAFT_OK ? trial.status
                                       : fail_handshake (set, why);
    }
    SSL_free (client);
    SSL_free (server);
  }
  SSL_CTX_free (context);
  ERR_clear_error ();
  return status;
}

const X509 *tls_credentials_weakest (const struct tls_credentials *set) {
  const X509 *weakest = sk_X509_value (set->chain, 0);
  for (int i = 1; i < sk_X509_num (set->chain); i++) {
    const X509 *issuer = sk_X509_value (set->chain, i);
    if (i == 1
        || tls_certificate_expires (issuer)
             < tls_certificate_expires (weakest)) {
      weakest = issuer;
    }
  }
  return weakest;
}

uint64_t tls_credentials_issuer (const struct tls_credentials *set) {
  const ASN1_BIT_STRING *key = X509_get0_pubkey_bitstr (
    sk_X509_value (set->chain, sk_X509_num (set->chain) > 1 ? 1 : 0));
  return raft_checksum (ASN1_STRING_get0_data (key),
                        (size_t)ASN1_STRING_length (key), 0);
}

void tls_credentials_free (struct tls_credentials *set) {
  sk_X509_pop_free (set->authorities, X509_free);
  sk_X509_pop_free (set->own, X509_free);
  sk_X509_pop_free (set->chain, X509_free);
  EVP_PKEY_free (set->key);
}
