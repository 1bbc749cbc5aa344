/* SPDX-License-Identifier: MIT
**
** folder.c - loads a folder of certificates, and reloads it after changes.
**
** Authorities, certificate and key are replaced together, and only if they
** match each other, so that a half-finished update of the files causes no
** outage. Revocation lists are reloaded independently of those three, so that a
** mistake in another file cannot delay a revocation. */

#include "uv/tls/folder.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "uv/tls/certificate.h"
#include "uv/tls/files.h"
#include "uv/tls/session.h"

struct credentials {
  STACK_OF (X509) *authorities;
  STACK_OF (X509) *own;   /* our certificate, then any intermediates */
  /* the verified chain from our certificate to an authority */
  STACK_OF (X509) *chain;
  EVP_PKEY *key;
  SSL_CTX *context;
  struct tls_facts facts;
};

struct tls_folder {
  struct tls_files files;
  char cluster[WIRE_NAME_MAX]; /* the cluster of 'member' */
  raft_id member;              /* 0: a client */
  struct credentials current;
  /* The certificate revocation lists, or NULL if their file does not exist. */
  STACK_OF (X509_CRL) *lists;
  /* The result of tls_files_stamp when the files were last read. A different
  ** result means that a file has changed. */
  uint64_t stamp;
  time_t read_at;
  bool has_failed;             /* the last attempt to read the files failed */
  struct raft_detail problem;
};

/* ---- credentials -------------------------------------------------------- */

static void credentials_free (struct credentials *set) {
  sk_X509_pop_free (set->authorities, X509_free);
  sk_X509_pop_free (set->own, X509_free);
  sk_X509_pop_free (set->chain, X509_free);
  EVP_PKEY_free (set->key);
  SSL_CTX_free (set->context); /* sessions have references of their own */
}

static int read_credential (const struct tls_folder *folder, enum tls_file file,
                            struct credentials *set, struct raft_detail *why) {
  BIO *in;
  int status = tls_files_open (&folder->files, file, &in, why);
  if (status == RAFT_OK && file == TLS_FILE_KEY) {
    status = tls_read_key (in, &set->key, why);
  } else if (status == RAFT_OK) {
    status = tls_read_certificates (
      in, file == TLS_FILE_AUTHORITIES ? &set->authorities : &set->own, why);
  }
  BIO_free (in);
  return status == RAFT_OK ? status
                           : tls_files_blame (&folder->files, file, why);
}

static int fail_in_library (struct raft_detail *why) {
  const char *reason = ERR_reason_error_string (ERR_peek_error ());
  return raft_fail (why, RAFT_EDENIED, "OpenSSL cannot use it: %s",
                    reason != NULL ? reason : raft_error_text (RAFT_ENOMEM));
}

/* Session tickets and the session cache are disabled, because a resumed session
** would skip the checks of its certificate. The operating system's root
** certificates are not trusted. */
static bool configure (SSL_CTX *context, const struct credentials *set) {
  X509_STORE *store = SSL_CTX_get_cert_store (context);
  bool ok = SSL_CTX_set_min_proto_version (context, TLS1_3_VERSION)
            && SSL_CTX_set_num_tickets (context, 0)
            && X509_STORE_set_flags (store, X509_V_FLAG_PARTIAL_CHAIN)
            && SSL_CTX_use_certificate (context, sk_X509_value (set->own, 0))
            && SSL_CTX_use_PrivateKey (context, set->key);
  (void)SSL_CTX_set_session_cache_mode (context, SSL_SESS_CACHE_OFF);
  (void)SSL_CTX_set_options (context, SSL_OP_NO_TICKET);
  (void)SSL_CTX_set_mode (context, SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_verify (context, SSL_VERIFY_PEER, NULL);
  SSL_CTX_set_cert_verify_callback (context, tls_session_verify, NULL);
  for (int i = 1; ok && i < sk_X509_num (set->own); i++) {
    ok = SSL_CTX_add1_chain_cert (context, sk_X509_value (set->own, i));
  }
  for (int i = 0; ok && i < sk_X509_num (set->authorities); i++) {
    X509 *authority = sk_X509_value (set->authorities, i);
    /* The authorities' names are sent to clients, so that a browser offers only
    ** certificates that these authorities issued. */
    ok = X509_STORE_add_cert (store, authority)
         && SSL_CTX_add_client_CA (context, authority);
  }
  return ok;
}

/* Verifies our own certificate as a peer will. 'purpose' says whether we would
** be the TLS server or the TLS client. */
static int verify_own (struct credentials *set, int purpose,
                       struct raft_detail *why) {
  X509_STORE_CTX *store = X509_STORE_CTX_new ();
  bool ok = store != NULL
            && X509_STORE_CTX_init (store,
                                    SSL_CTX_get_cert_store (set->context),
                                    sk_X509_value (set->own, 0), set->own)
            && X509_STORE_CTX_set_purpose (store, purpose);
  int status = ok ? tls_chain_verify (store, why) : fail_in_library (why);
  if (status == RAFT_OK && set->chain == NULL) {
    set->chain = X509_STORE_CTX_get1_chain (store);
    status = set->chain != NULL ? RAFT_OK : fail_in_library (why);
  }
  X509_STORE_CTX_free (store);
  return status;
}

static int check_own (const struct tls_folder *folder, struct credentials *set,
                      struct raft_detail *why) {
  X509 *own = sk_X509_value (set->own, 0);
  bool is_member = folder->member != RAFT_ID_NONE;
  if (tls_certificate_identity (own, &set->facts.identity, why) != RAFT_OK
      || (is_member && tls_identity_check (&set->facts.identity,
                                           folder->cluster, folder->member,
                                           why) != RAFT_OK)) {
    return RAFT_EDENIED;
  }
  if (X509_check_private_key (own, set->key) != 1) {
    return raft_fail (why, RAFT_EDENIED, "expected its key in the .key file "
                      "beside it, got another key");
  }
  set->context = SSL_CTX_new (TLS_method ());
  if (set->context == NULL || !configure (set->context, set)) {
    return fail_in_library (why);
  }
  if (is_member && verify_own (set, X509_PURPOSE_SSL_SERVER, why) != RAFT_OK) {
    return RAFT_EDENIED;
  }
  return verify_own (set, X509_PURPOSE_SSL_CLIENT, why);
}

static void note_expiry (struct credentials *set) {
  struct tls_facts *facts = &set->facts;
  facts->expires = tls_certificate_expires (sk_X509_value (set->chain, 0));
  facts->authority_expires = facts->expires;
  for (int i = 1; i < sk_X509_num (set->chain); i++) {
    uint64_t expires = tls_certificate_expires (sk_X509_value (set->chain, i));
    if (i == 1 || expires < facts->authority_expires) {
      facts->authority_expires = expires;
    }
  }
}

static int load_credentials (struct tls_folder *folder,
                             struct raft_detail *why) {
  struct credentials set = { 0 };
  int status = RAFT_OK;
  for (enum tls_file file = 0; status == RAFT_OK && file <= TLS_FILE_KEY;
       file++) {
    status = read_credential (folder, file, &set, why);
  }
  if (status == RAFT_OK && check_own (folder, &set, why) != RAFT_OK) {
    (void)tls_certificate_blame (sk_X509_value (set.own, 0), why);
    status = tls_files_blame (&folder->files, TLS_FILE_CERTIFICATE, why);
  }
  if (status != RAFT_OK) {
    credentials_free (&set);
    return status;
  }
  note_expiry (&set);
  credentials_free (&folder->current);
  folder->current = set;
  return RAFT_OK;
}

/* ---- revocation lists --------------------------------------------------- */

static bool is_signed_by_any (X509_CRL *list, STACK_OF (X509) *signers) {
  for (int i = 0; i < sk_X509_num (signers); i++) {
    X509 *signer = sk_X509_value (signers, i);
    if (X509_NAME_cmp (X509_CRL_get_issuer (list),
                       X509_get_subject_name (signer)) == 0
        && X509_CRL_verify (list, X509_get0_pubkey (signer)) == 1) {
      return true;
    }
  }
  return false;
}

/* Checks that a trusted authority signed each revocation list. Otherwise,
** installing another cluster's list by mistake would silently undo all
** revocations. */
static int check_lists (const struct credentials *set,
                        STACK_OF (X509_CRL) *lists, struct raft_detail *why) {
  for (int i = 0; i < sk_X509_CRL_num (lists); i++) {
    X509_CRL *list = sk_X509_CRL_value (lists, i);
    char issuer[TLS_SUBJECT_MAX];
    if (!is_signed_by_any (list, set->authorities)
        && !is_signed_by_any (list, set->chain)) {
      return raft_fail (why, RAFT_EDENIED, "expected a list that an authority "
                        "in ca.crt has signed, got one of %s",
                        tls_name_text (X509_CRL_get_issuer (list), issuer));
    }
  }
  return RAFT_OK;
}

/* Reads the revocation lists. If their file has disappeared, the lists that
** were read earlier stay in force. */
static int load_lists (struct tls_folder *folder, struct raft_detail *why) {
  STACK_OF (X509_CRL) *lists = NULL;
  BIO *in;
  int status = tls_files_open (&folder->files, TLS_FILE_LISTS, &in, why);
  if (status == RAFT_ENOT_FOUND) {
    return RAFT_OK;
  }
  if (status == RAFT_OK) {
    status = tls_read_lists (in, &lists, why);
  }
  BIO_free (in);
  if (status != RAFT_OK
      || check_lists (&folder->current, lists, why) != RAFT_OK) {
    sk_X509_CRL_pop_free (lists, X509_CRL_free);
    return tls_files_blame (&folder->files, TLS_FILE_LISTS, why);
  }
  sk_X509_CRL_pop_free (folder->lists, X509_CRL_free);
  folder->lists = lists;
  return RAFT_OK;
}

/* ---- the folder --------------------------------------------------------- */

static bool has_authority (const struct tls_folder *folder,
                           STACK_OF (X509) *chain) {
  STACK_OF (X509) *authorities = folder->current.authorities;
  for (int i = 0; i < sk_X509_num (authorities); i++) {
    for (int depth = 0; depth < sk_X509_num (chain); depth++) {
      if (X509_cmp (sk_X509_value (authorities, i),
                    sk_X509_value (chain, depth)) == 0) {
        return true;
      }
    }
  }
  return false;
}

int tls_folder_check (const struct tls_folder *folder, STACK_OF (X509) *chain,
                      struct raft_detail *why) {
  if (!has_authority (folder, chain)) {
    return raft_fail (why, RAFT_EDENIED, "expected a certificate of an "
                      "authority in ca.crt, got one of a former authority");
  }
  if (tls_chain_check_lists (chain, folder->lists, why) != RAFT_OK) {
    return RAFT_EDENIED;
  }
  return tls_chain_check_time (chain, why);
}

void tls_folder_blame (const struct tls_folder *folder,
                       struct raft_detail *why) {
  (void)tls_certificate_blame (sk_X509_value (folder->current.own, 0), why);
  (void)tls_files_blame (&folder->files, TLS_FILE_CERTIFICATE, why);
}

static void load_folder (struct tls_folder *folder) {
  struct raft_detail why;
  folder->has_failed = load_credentials (folder, &folder->problem) != RAFT_OK;
  if (folder->current.context != NULL && load_lists (folder, &why) != RAFT_OK) {
    folder->has_failed = true;
    folder->problem = why;
  }
  ERR_clear_error ();
}

/* After a failure the files are read again each second, even if they have not
** changed. A certificate may have become valid since, or a shortage of
** descriptors may have ended. */
const char *tls_folder_refresh (struct tls_folder *folder) {
  uint64_t stamp = tls_files_stamp (&folder->files);
  time_t now = time (NULL);
  if (folder->current.context == NULL || stamp != folder->stamp
      || (folder->has_failed && now != folder->read_at)) {
    folder->stamp = stamp;
    folder->read_at = now;
    load_folder (folder);
  }
  if (!folder->has_failed) {
    if (tls_folder_check (folder, folder->current.chain, &folder->problem)
        == RAFT_OK) {
      return NULL;
    }
    tls_folder_blame (folder, &folder->problem);
  }
  return folder->problem.text;
}

int tls_folder_open (struct tls_folder **made, const char *path,
                     const char *cluster, raft_id member,
                     struct raft_detail *why) {
  struct tls_folder *folder = calloc (1, sizeof *folder);
  int status;
  if (folder == NULL) {
    return raft_fail (why, RAFT_ENOMEM, "%s", raft_error_text (RAFT_ENOMEM));
  }
  tls_library_init ();
  folder->member = member;
  if (cluster != NULL) {
    (void)snprintf (folder->cluster, sizeof folder->cluster, "%s", cluster);
  }
  status = tls_files_find (&folder->files, path, member, why);
  if (status == RAFT_OK && tls_folder_refresh (folder) != NULL) {
    *why = folder->problem;
    status = RAFT_EDENIED;
  }
  if (status != RAFT_OK) {
    tls_folder_free (folder);
    return status;
  }
  *made = folder;
  return RAFT_OK;
}

void tls_folder_free (struct tls_folder *folder) {
  if (folder != NULL) {
    credentials_free (&folder->current);
    sk_X509_CRL_pop_free (folder->lists, X509_CRL_free);
    free (folder);
  }
}

const struct tls_facts *tls_folder_facts (const struct tls_folder *folder) {
  return &folder->current.facts;
}

SSL_CTX *tls_folder_context (const struct tls_folder *folder) {
  return folder->current.context;
}
