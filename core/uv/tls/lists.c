/* SPDX-License-Identifier: MIT
**
** lists.c - revocation lists (RFC 5280, section 5).
**
** This file checks revocation itself instead of setting X509_V_FLAG_CRL_CHECK.
** With that flag, OpenSSL refuses certificates when a revocation list is past
** its next update time, or when a certificate's authority has no list. */

#include "uv/tls/lists.h"

#include <openssl/err.h>

/* ---- issuers ------------------------------------------------------------ */

static bool has_name_of (const X509_CRL *list, const X509 *signer) {
  return X509_NAME_cmp (X509_CRL_get_issuer (list),
                        X509_get_subject_name (signer)) == 0;
}

static bool is_signed_by_any (X509_CRL *list, STACK_OF (X509) *signers) {
  bool is_signed = false;
  (void)ERR_set_mark ();
  for (int i = 0; !is_signed && i < sk_X509_num (signers); i++) {
    X509 *signer = sk_X509_value (signers, i);
    is_signed = has_name_of (list, signer)
                && X509_CRL_verify (list, X509_get0_pubkey (signer)) == 1;
  }
  (void)ERR_pop_to_mark ();
  return is_signed;
}

/* Returns false if the list names the key of its issuer, and 'key' is another
** one. An authority may keep its name when it changes its key. */
static bool may_have_key (const X509_CRL *list, const ASN1_OCTET_STRING *key) {
  AUTHORITY_KEYID *id
    = X509_CRL_get_ext_d2i (list, NID_authority_key_identifier, NULL, NULL);
  bool may = id == NULL || id->keyid == NULL || key == NULL
             || ASN1_OCTET_STRING_cmp (id->keyid, key) == 0;
  AUTHORITY_KEYID_free (id);
  return may;
}

static bool claims_any (const X509_CRL *list, STACK_OF (X509) *signers) {
  for (int i = 0; i < sk_X509_num (signers); i++) {
    X509 *signer = sk_X509_value (signers, i);
    if (has_name_of (list, signer)
        && may_have_key (list, X509_get0_subject_key_id (signer))) {
      return true;
    }
  }
  return false;
}

static bool may_have_intermediates (STACK_OF (X509) *authorities) {
  for (int i = 0; i < sk_X509_num (authorities); i++) {
    if (X509_get_pathlen (sk_X509_value (authorities, i)) != 0) {
      return true;
    }
  }
  return false;
}

/* Without this check, installing another cluster's list by mistake would
** silently undo all revocations. */
int tls_list_check_issuer (X509_CRL *list, STACK_OF (X509) *authorities,
                           STACK_OF (X509) *chain, struct raft_detail *why) {
  char issuer[TLS_SUBJECT_MAX];
  if (is_signed_by_any (list, authorities) || is_signed_by_any (list, chain)
      || (may_have_intermediates (authorities)
          && !claims_any (list, authorities) && !claims_any (list, chain))) {
    return RAFT_OK;
  }
  return raft_fail (why, RAFT_EDENIED, "expected a list that a CA in ca.crt "
                    "has signed, got one signed by %s",
                    tls_name_text (X509_CRL_get_issuer (list), issuer));
}

/* ---- newer and older lists ---------------------------------------------- */

ASN1_INTEGER *tls_list_number (const X509_CRL *list) {
  return X509_CRL_get_ext_d2i (list, NID_crl_number, NULL, NULL);
}

static const ASN1_OCTET_STRING *extension_of (const X509_CRL *list, int nid) {
  int at = X509_CRL_get_ext_by_NID (list, nid, -1);
  return at >= 0 ? X509_EXTENSION_get_data (X509_CRL_get_ext (list, at)) : NULL;
}

/* Returns whether one list can replace the other: they have the same issuer,
** cover the same certificates, and are both complete or both deltas. */
static bool is_same_series (const X509_CRL *a, const X509_CRL *b) {
  const int scope = NID_issuing_distribution_point;
  const ASN1_OCTET_STRING *scope_a = extension_of (a, scope);
  const ASN1_OCTET_STRING *scope_b = extension_of (b, scope);
  AUTHORITY_KEYID *id
    = X509_CRL_get_ext_d2i (a, NID_authority_key_identifier, NULL, NULL);
  bool is_same = X509_CRL_cmp (a, b) == 0
                 && may_have_key (b, id != NULL ? id->keyid : NULL)
                 && (extension_of (a, NID_delta_crl) == NULL)
                      == (extension_of (b, NID_delta_crl) == NULL)
                 && (scope_a == NULL || scope_b == NULL
                       ? scope_a == scope_b
                       : ASN1_OCTET_STRING_cmp (scope_a, scope_b) == 0);
  AUTHORITY_KEYID_free (id);
  return is_same;
}

/* Lists without a number are ordered by their time, which counts seconds, and
** then by their length. */
static bool is_older (X509_CRL *list, X509_CRL *other) {
  ASN1_INTEGER *number = tls_list_number (list);
  ASN1_INTEGER *other_number = tls_list_number (other);
  int order = number != NULL && other_number != NULL
                ? ASN1_INTEGER_cmp (number, other_number) : 0;
  ASN1_INTEGER_free (number);
  ASN1_INTEGER_free (other_number);
  if (order == 0) {
    order = ASN1_TIME_compare (X509_CRL_get0_lastUpdate (list),
                               X509_CRL_get0_lastUpdate (other));
  }
  if (order == 0) {
    order = sk_X509_REVOKED_num (X509_CRL_get_REVOKED (list))
            - sk_X509_REVOKED_num (X509_CRL_get_REVOKED (other));
  }
  return order < 0;
}

enum succession { SUCCESSOR_NONE, SUCCESSOR_OLDER, SUCCESSOR_FOUND };

static enum succession find_successor (X509_CRL *held,
                                       STACK_OF (X509_CRL) *read) {
  enum succession found = SUCCESSOR_NONE;
  for (int i = 0; found != SUCCESSOR_FOUND && i < sk_X509_CRL_num (read); i++) {
    X509_CRL *list = sk_X509_CRL_value (read, i);
    if (is_same_series (list, held)) {
      found = is_older (list, held) ? SUCCESSOR_OLDER : SUCCESSOR_FOUND;
    }
  }
  return found;
}

int tls_lists_update (STACK_OF (X509_CRL) **held, STACK_OF (X509_CRL) *read,
                      STACK_OF (X509) *authorities, STACK_OF (X509) *chain,
                      struct raft_detail *why) {
  char issuer[TLS_SUBJECT_MAX];
  int status = RAFT_OK;
  if (*held == NULL) {
    *held = sk_X509_CRL_new_null ();
  }
  if (*held == NULL || !sk_X509_CRL_reserve (*held, sk_X509_CRL_num (read))) {
    return raft_fail (why, RAFT_EDENIED, "%s", raft_error_text (RAFT_ENOMEM));
  }
  for (int i = sk_X509_CRL_num (read) - 1; i >= 0; i--) {
    if (tls_list_check_issuer (sk_X509_CRL_value (read, i), authorities, chain,
                               why) != RAFT_OK) {
      status = RAFT_EDENIED;
      X509_CRL_free (sk_X509_CRL_delete (read, i));
    }
  }
  for (int i = sk_X509_CRL_num (*held) - 1; i >= 0; i--) {
    X509_CRL *list = sk_X509_CRL_value (*held, i);
    enum succession succession = find_successor (list, read);
    if (succession == SUCCESSOR_FOUND) {
      X509_CRL_free (sk_X509_CRL_delete (*held, i));
    } else if (succession == SUCCESSOR_OLDER) {
      status = raft_fail (why, RAFT_EDENIED, "expected the latest list of %s, "
                          "got an older one: the newer one stays in use "
                          "until a restart",
                          tls_name_text (X509_CRL_get_issuer (list), issuer));
    }
  }
  while (sk_X509_CRL_num (read) > 0) {
    (void)sk_X509_CRL_push (*held, sk_X509_CRL_pop (read)); /* reserved */
  }
  return status;
}

/* ---- chains ------------------------------------------------------------- */

int tls_lists_check_chain (STACK_OF (X509_CRL) *lists,
                           STACK_OF (X509) *authorities, STACK_OF (X509) *chain,
                           struct raft_detail *doubt, struct raft_detail *why) {
  for (int i = 0; i < sk_X509_CRL_num (lists); i++) {
    X509_CRL *list = sk_X509_CRL_value (lists, i);
    for (int depth = 0; depth < sk_X509_num (chain); depth++) {
      X509 *one = sk_X509_value (chain, depth);
      X509_REVOKED *entry = NULL;
      char issuer[TLS_SUBJECT_MAX];
      if (X509_CRL_get0_by_cert (list, &entry, one) != 1) {
        continue;
      }
      if (is_signed_by_any (list, chain)
          || is_signed_by_any (list, authorities)) {
        return tls_chain_fail (one, depth, "was revoked at",
                               X509_REVOKED_get0_revocationDate (entry), why);
      }
      (void)raft_fail (doubt, RAFT_EDENIED, "expected a list that %s has "
                       "signed, got one with another signature: it is ignored",
                       tls_name_text (X509_CRL_get_issuer (list), issuer));
    }
  }
  return RAFT_OK;
}
