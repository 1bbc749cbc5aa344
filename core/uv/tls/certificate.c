/* SPDX-License-Identifier: MIT
**
** certificate.c - reads and checks certificates, keys and revocation lists. */

#include "uv/tls/certificate.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <string.h>
#include <time.h>

/* Turns off OpenSSL's cleanup in exit(3). That cleanup frees tables that the
** thread of a member may still be using, if the application has not closed the
** member. */
void tls_library_init (void) {
  (void)OPENSSL_init_ssl (OPENSSL_INIT_NO_ATEXIT, NULL);
}

/* ---- reading ------------------------------------------------------------ */

/* Without this callback OpenSSL would prompt for a passphrase on the
** terminal. */
static int no_passphrase (char *text, int size, int is_writing, void *data) {
  (void)text;
  (void)size;
  (void)is_writing;
  (void)data;
  return -1;
}

/* Checks that reading stopped at the end of the input, and that 'count', the
** number of items read, is not 0. 'noun' names an item in the error message. */
static int end_reading (int count, const char *noun, struct raft_detail *why) {
  bool is_end = ERR_GET_REASON (ERR_peek_last_error ()) == PEM_R_NO_START_LINE;
  ERR_clear_error ();
  if (count > 0 && is_end) {
    return RAFT_OK;
  }
  return raft_fail (why, RAFT_EDENIED, "expected a %s in PEM format, got %s",
                    noun, is_end ? "none" : "a damaged one");
}

int tls_read_certificates (BIO *in, STACK_OF (X509) **certificates,
                           struct raft_detail *why) {
  X509 *one = NULL;
  ERR_clear_error ();
  *certificates = sk_X509_new_null ();
  do {
    one = PEM_read_bio_X509 (in, NULL, no_passphrase, NULL);
  } while (one != NULL && sk_X509_push (*certificates, one) > 0);
  X509_free (one);
  return end_reading (sk_X509_num (*certificates), "certificate", why);
}

int tls_read_lists (BIO *in, STACK_OF (X509_CRL) **lists,
                    struct raft_detail *why) {
  X509_CRL *one = NULL;
  int status;
  ERR_clear_error ();
  *lists = sk_X509_CRL_new_null ();
  do {
    one = PEM_read_bio_X509_CRL (in, NULL, no_passphrase, NULL);
  } while (one != NULL && sk_X509_CRL_push (*lists, one) > 0);
  X509_CRL_free (one);
  status = end_reading (sk_X509_CRL_num (*lists), "revocation list", why);
  if (sk_X509_CRL_num (*lists) == 0 && BIO_reset (in) >= 0) {
    one = d2i_X509_CRL_bio (in, NULL);
    ERR_clear_error ();
    if (one != NULL && sk_X509_CRL_push (*lists, one) > 0) {
      return RAFT_OK;
    }
    X509_CRL_free (one);
  }
  return status;
}

int tls_read_key (BIO *in, EVP_PKEY **key, struct raft_detail *why) {
  *key = PEM_read_bio_PrivateKey (in, NULL, no_passphrase, NULL);
  ERR_clear_error ();
  return *key != NULL ? RAFT_OK
                      : raft_fail (why, RAFT_EDENIED, "expected a private key "
                                   "in PEM format without a passphrase");
}

/* ---- the fields of a certificate ---------------------------------------- */

const char *tls_name_text (const X509_NAME *name, char text[TLS_SUBJECT_MAX]) {
  BIO *out = BIO_new (BIO_s_mem ());
  int size = 0;
  if (out != NULL && X509_NAME_print_ex (out, name, 0, XN_FLAG_RFC2253) > 0) {
    size = BIO_read (out, text, TLS_SUBJECT_MAX - 1);
  }
  BIO_free (out);
  text[size > 0 ? size : 0] = '\0';
  return text;
}

uint64_t tls_certificate_expires (const X509 *certificate) {
  struct tm parts;
  time_t seconds = ASN1_TIME_to_tm (X509_get0_notAfter (certificate), &parts)
                     ? timegm (&parts)
                     : 0;
  return seconds > 0 ? (uint64_t)seconds : 0;
}

int tls_certificate_blame (const X509 *certificate, struct raft_detail *why) {
  struct raft_detail what = *why;
  char subject[TLS_SUBJECT_MAX];
  return raft_fail (why, RAFT_EDENIED, "subject %s: %s",
                    tls_name_text (X509_get_subject_name (certificate),
                                   subject), what.text);
}

int tls_certificate_identity (const X509 *certificate,
                              struct tls_identity *identity,
                              struct raft_detail *why) {
  GENERAL_NAMES *names
    = X509_get_ext_d2i (certificate, NID_subject_alt_name, NULL, NULL);
  size_t prefix = strlen (TLS_URI_PREFIX);
  bool is_valid = false;
  int count = 0;
  for (int i = 0; i < sk_GENERAL_NAME_num (names); i++) {
    const GENERAL_NAME *name = sk_GENERAL_NAME_value (names, i);
    if (name->type == GEN_URI) {
      const char *uri = (const char *)ASN1_STRING_get0_data (name->d.ia5);
      size_t size = (size_t)ASN1_STRING_length (name->d.ia5);
      if (size >= prefix && memcmp (uri, TLS_URI_PREFIX, prefix) == 0) {
        is_valid = tls_identity_parse (uri, size, identity);
        count++;
      }
    }
  }
  GENERAL_NAMES_free (names);
  if (count == 1 && is_valid) {
    return RAFT_OK;
  }
  return raft_fail (why, RAFT_EDENIED, "expected one alternative name URI:"
                    TLS_URI_PREFIX "CLUSTER:ROLE:NAME, got %s",
                    count == 0   ? "none"
                    : count == 1 ? "a malformed one"
                                 : "several");
}

/* ---- verifying certificate chains --------------------------------------- */

/* Reports that a certificate has expired, is not valid yet or was revoked.
** 'depth' is its position in the chain, where 0 is the member's or client's own
** certificate. */
static int fail_time (int depth, const char *verb, const ASN1_TIME *when,
                      struct raft_detail *why) {
  char text[32] = "an invalid time";
  struct tm parts;
  if (ASN1_TIME_to_tm (when, &parts)) {
    (void)strftime (text, sizeof text, "%Y-%m-%d %H:%M:%S UTC", &parts);
  }
  return raft_fail (why, RAFT_EDENIED, "expected a valid certificate, got one "
                    "%s %s %s", depth == 0 ? "that" : "whose authority", verb,
                    text);
}

int tls_chain_verify (X509_STORE_CTX *store, struct raft_detail *why) {
  char issuer[TLS_SUBJECT_MAX];
  const X509 *bad;
  int error, depth;
  if (X509_verify_cert (store) > 0) {
    return RAFT_OK;
  }
  error = X509_STORE_CTX_get_error (store);
  depth = X509_STORE_CTX_get_error_depth (store);
  bad = X509_STORE_CTX_get_current_cert (store);
  switch (bad != NULL ? error : X509_V_ERR_UNSPECIFIED) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return fail_time (depth, "expired at", X509_get0_notAfter (bad), why);
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return fail_time (depth, "is valid from", X509_get0_notBefore (bad), why);
    case X509_V_ERR_INVALID_PURPOSE:
      return raft_fail (why, RAFT_EDENIED, "expected the extended key usage "
                        "clientAuth, and for a member also serverAuth");
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
      return raft_fail (why, RAFT_EDENIED, "expected a certificate of an "
                        "authority in ca.crt, got one of %s",
                        tls_name_text (X509_get_issuer_name (bad), issuer));
    default:
      return raft_fail (why, RAFT_EDENIED, "expected a valid certificate: %s",
                        X509_verify_cert_error_string (error));
  }
}

/* This function checks revocation itself instead of setting
** X509_V_FLAG_CRL_CHECK. With that flag, OpenSSL refuses certificates when a
** revocation list is past its next update time, or when a certificate's
** authority has no list. */
int tls_chain_check_lists (STACK_OF (X509) *chain, STACK_OF (X509_CRL) *lists,
                           struct raft_detail *why) {
  for (int i = 0; i < sk_X509_CRL_num (lists); i++) {
    for (int depth = 0; depth < sk_X509_num (chain); depth++) {
      X509_REVOKED *entry = NULL;
      if (X509_CRL_get0_by_cert (sk_X509_CRL_value (lists, i), &entry,
                                 sk_X509_value (chain, depth)) == 1) {
        return fail_time (depth, "was revoked at",
                          X509_REVOKED_get0_revocationDate (entry), why);
      }
    }
  }
  return RAFT_OK;
}

int tls_chain_check_time (STACK_OF (X509) *chain, struct raft_detail *why) {
  for (int depth = 0; depth < sk_X509_num (chain); depth++) {
    const X509 *one = sk_X509_value (chain, depth);
    if (tls_certificate_expires (one) <= (uint64_t)time (NULL)) {
      return fail_time (depth, "expired at", X509_get0_notAfter (one), why);
    }
  }
  return RAFT_OK;
}
