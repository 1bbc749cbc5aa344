/* SPDX-License-Identifier: MIT
**
** directory.c - loads a directory of certificates, and reloads it after
** changes.
**
** Authorities, certificate and key are replaced together, and only if a
** handshake works with them, so that a half-finished update of the files causes
** no outage. Revocation lists are reloaded independently of those three, so
** that a mistake in another file cannot delay a revocation. */

#include "uv/tls/directory.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "uv/tls/credentials.h"
#include "uv/tls/files.h"
#include "uv/tls/lists.h"
#include "uv/tls/session.h"

#define RENEW_DAYS 14
#define AUTHORITY_RENEW_DAYS 60

struct tls_directory {
  struct tls_files files;
  char cluster[WIRE_NAME_MAX]; /* the cluster of 'member' */
  raft_id member;              /* 0: a client */
  bool accepts_any_id;
  uint64_t handshake_bytes;    /* see tls_directory_limit; 0: no limit */
  struct tls_credentials current;
  SSL_CTX *context;            /* made from 'current' */
  struct tls_facts facts;
  STACK_OF (X509_CRL) *lists;  /* those in force; may be NULL */
  struct raft_detail doubt;    /* about a list; see tls_lists_check_chain */
  /* The result of tls_files_stamp when the files were last read. A different
  ** result means that a file has changed. */
  uint64_t stamp;
  time_t read_at;
  bool has_failed;             /* the last attempt to read the files failed */
  struct raft_detail problem;
};

/* ---- credentials -------------------------------------------------------- */

static int read_credential (const struct tls_directory *dir, enum tls_file file,
                            struct tls_credentials *set,
                            struct raft_detail *why) {
  BIO *in;
  int status = tls_files_open (&dir->files, file, &in, why);
  if (status == RAFT_OK && file == TLS_FILE_KEY) {
    status = tls_read_key (in, &set->key, why);
  } else if (status == RAFT_OK) {
    status = tls_read_certificates (
      in, file == TLS_FILE_AUTHORITIES ? &set->authorities : &set->own, why);
  }
  BIO_free (in);
  return status == RAFT_OK ? status
                           : tls_files_blame (&dir->files, file, why);
}

static int check_size (const struct tls_directory *dir,
                       const struct tls_credentials *set,
                       struct raft_detail *why) {
  if (dir->handshake_bytes == 0
      || set->sent_bytes <= dir->handshake_bytes) {
    return RAFT_OK;
  }
  return raft_fail (why, RAFT_EDENIED, "expected a handshake of at most %llu "
                    "bytes (limit greeting_bytes), got one of about %llu KiB",
                    (unsigned long long)dir->handshake_bytes,
                    (unsigned long long)(set->sent_bytes / 1024 + 1));
}

int tls_directory_identify (const struct tls_directory *dir,
                            const X509 *certificate,
                            struct tls_identity *identity,
                            struct raft_detail *why) {
  int status = tls_certificate_identity (certificate, identity, why);
  identity->client.has_any_id
    = status == RAFT_OK && identity->is_marked && dir->accepts_any_id;
  /* The name in a certificate for any id need not be our id. */
  if (status == RAFT_OK && identity->client.namesake != RAFT_ID_NONE
      && identity->client.namesake == dir->facts.identity.client.member) {
    identity->client.namesake = dir->member;
  }
  return status;
}

/* Checks new credentials. While the previous ones are in use, more is asked of
** the new ones, since refusing them does not stop the member. */
static int check_own (const struct tls_directory *dir,
                      struct tls_credentials *set,
                      struct tls_identity *identity, struct raft_detail *why) {
  X509 *own = sk_X509_value (set->own, 0);
  bool is_member = dir->member != RAFT_ID_NONE;
  if (tls_directory_identify (dir, own, identity, why) != RAFT_OK
      || (is_member && tls_identity_check (identity, dir->cluster,
                                           dir->member, why) != RAFT_OK)
      || tls_credentials_try (set, is_member, (uint64_t)time (NULL), why)
           != RAFT_OK) {
    return RAFT_EDENIED;
  }
  if (dir->context == NULL
      || X509_cmp (own, sk_X509_value (dir->current.own, 0)) == 0) {
    return RAFT_OK;
  }
  if (check_size (dir, set, why) != RAFT_OK) {
    return RAFT_EDENIED;
  }
  return tls_lists_check_chain (dir->lists, set->authorities, set->chain,
                                NULL, why);
}

static int load_credentials (struct tls_directory *dir,
                             struct raft_detail *why) {
  struct tls_credentials set = { 0 };
  struct tls_facts facts = { 0 };
  SSL_CTX *context = NULL;
  int status = RAFT_OK;
  for (enum tls_file file = 0; status == RAFT_OK && file <= TLS_FILE_KEY;
       file++) {
    status = read_credential (dir, file, &set, why);
  }
  if (status == RAFT_OK
      && (check_own (dir, &set, &facts.identity, why) != RAFT_OK
          || tls_credentials_context (&set, tls_session_verify, NULL, &context,
                                      why) != RAFT_OK)) {
    (void)tls_certificate_blame (sk_X509_value (set.own, 0), why);
    status = tls_files_blame (&dir->files, TLS_FILE_CERTIFICATE, why);
  }
  if (status != RAFT_OK) {
    SSL_CTX_free (context);
    tls_credentials_free (&set);
    return status;
  }
  facts.starts = tls_certificate_starts (sk_X509_value (set.chain, 0));
  facts.issuer = tls_credentials_issuer (&set);
  facts.expires = tls_certificate_expires (sk_X509_value (set.chain, 0));
  facts.authority_expires
    = tls_certificate_expires (tls_credentials_weakest (&set));
  facts.renew_by
    = tls_certificate_renew_by (sk_X509_value (set.chain, 0), RENEW_DAYS);
  facts.authority_renew_by = tls_certificate_renew_by (
    tls_credentials_weakest (&set), AUTHORITY_RENEW_DAYS);
  SSL_CTX_free (dir->context); /* sessions have references of their own */
  tls_credentials_free (&dir->current);
  dir->current = set;
  dir->context = context;
  dir->facts = facts;
  return RAFT_OK;
}

/* ---- revocation lists --------------------------------------------------- */

/* Reads the revocation lists. If their file has disappeared, the lists that
** were read earlier stay in force. */
static int load_lists (struct tls_directory *dir, struct raft_detail *why) {
  STACK_OF (X509_CRL) *lists = NULL;
  BIO *in;
  int status = tls_files_open (&dir->files, TLS_FILE_LISTS, &in, why);
  if (status == RAFT_ENOT_FOUND) {
    return RAFT_OK;
  }
  if (status == RAFT_OK) {
    status = tls_read_lists (in, &lists, why);
  }
  BIO_free (in);
  if (status == RAFT_OK) {
    status = tls_lists_update (&dir->lists, lists,
                               dir->current.authorities,
                               dir->current.chain, why);
  }
  sk_X509_CRL_pop_free (lists, X509_CRL_free);
  return status == RAFT_OK
           ? status : tls_files_blame (&dir->files, TLS_FILE_LISTS, why);
}

/* ---- the directory ------------------------------------------------------ */

static bool has_authority (const struct tls_directory *dir,
                           STACK_OF (X509) *chain) {
  STACK_OF (X509) *authorities = dir->current.authorities;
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

int tls_directory_check (struct tls_directory *dir, STACK_OF (X509) *chain,
                         struct raft_detail *why) {
  if (!has_authority (dir, chain)) {
    return raft_fail (why, RAFT_EDENIED, "expected a certificate signed by a "
                      "CA in ca.crt, got one signed by a former CA");
  }
  if (tls_lists_check_chain (dir->lists, dir->current.authorities, chain,
                             &dir->doubt, why) != RAFT_OK) {
    return RAFT_EDENIED;
  }
  return tls_chain_check_time (chain, why);
}

void tls_directory_blame (const struct tls_directory *dir,
                          struct raft_detail *why) {
  (void)tls_certificate_blame (sk_X509_value (dir->current.own, 0), why);
  (void)tls_files_blame (&dir->files, TLS_FILE_CERTIFICATE, why);
}

static void load_directory (struct tls_directory *dir) {
  struct raft_detail why;
  dir->has_failed = load_credentials (dir, &dir->problem) != RAFT_OK;
  dir->doubt.text[0] = '\0';
  if (dir->context != NULL && load_lists (dir, &why) != RAFT_OK) {
    dir->has_failed = true;
    dir->problem = why;
  }
  ERR_clear_error ();
}

/* After a failure the files are read again each second, even if they have not
** changed. A certificate may have become valid since, or a shortage of
** descriptors may have ended. */
const char *tls_directory_refresh (struct tls_directory *dir) {
  struct raft_detail *problem = &dir->problem;
  uint64_t stamp = tls_files_stamp (&dir->files);
  time_t now = time (NULL);
  if (dir->context == NULL || stamp != dir->stamp
      || (dir->has_failed && now != dir->read_at)) {
    dir->stamp = stamp;
    dir->read_at = now;
    load_directory (dir);
  }
  if (dir->has_failed) {
    return problem->text;
  }
  if (tls_directory_check (dir, dir->current.chain, problem) != RAFT_OK
      || check_size (dir, &dir->current, problem) != RAFT_OK) {
    tls_directory_blame (dir, problem);
  } else if (dir->doubt.text[0] != '\0') {
    *problem = dir->doubt;
    (void)tls_files_blame (&dir->files, TLS_FILE_LISTS, problem);
  } else {
    return NULL;
  }
  return problem->text;
}

int tls_directory_open (struct tls_directory **made, const char *path,
                        const char *cluster, raft_id member,
                        bool accepts_any_id, struct raft_detail *why) {
  struct tls_directory *dir = calloc (1, sizeof *dir);
  int status;
  if (dir == NULL) {
    return raft_fail (why, RAFT_ENOMEM, "%s", raft_error_text (RAFT_ENOMEM));
  }
  tls_library_init ();
  dir->member = member;
  dir->accepts_any_id = accepts_any_id;
  if (cluster != NULL) {
    (void)snprintf (dir->cluster, sizeof dir->cluster, "%s", cluster);
  }
  status = tls_files_find (&dir->files, path, member, why);
  if (status == RAFT_OK && tls_directory_refresh (dir) != NULL) {
    *why = dir->problem;
    status = RAFT_EDENIED;
  }
  if (status != RAFT_OK) {
    tls_directory_free (dir);
    return status;
  }
  *made = dir;
  return RAFT_OK;
}

void tls_directory_limit (struct tls_directory *dir, uint64_t handshake_bytes) {
  dir->handshake_bytes = handshake_bytes;
}

void tls_directory_free (struct tls_directory *dir) {
  if (dir != NULL) {
    SSL_CTX_free (dir->context);
    tls_credentials_free (&dir->current);
    sk_X509_CRL_pop_free (dir->lists, X509_CRL_free);
    free (dir);
  }
}

const struct tls_facts *tls_directory_facts (const struct tls_directory *dir) {
  return &dir->facts;
}

const struct tls_files *tls_directory_files (const struct tls_directory *dir) {
  return &dir->files;
}

const struct raft_detail *tls_directory_problem (
  const struct tls_directory *dir) {
  return dir->has_failed ? &dir->problem : NULL;
}

bool tls_directory_names_host (const struct tls_directory *dir,
                               const char *host) {
  X509 *own = sk_X509_value (dir->current.own, 0);
  return X509_check_ip_asc (own, host, 0) == 1
         || X509_check_host (own, host, 0, 0, NULL) == 1;
}

SSL_CTX *tls_directory_context (const struct tls_directory *dir) {
  return dir->context;
}
