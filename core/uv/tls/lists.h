/* SPDX-License-Identifier: MIT
**
** lists.h - which revocation lists are in force, and what they revoke.
**
** The issuer of a list may be an intermediate authority that only a peer
** presents. Such a list is accepted unverified, and its signature is checked
** when it names a certificate of a peer's chain.
**
** All errors are RAFT_EDENIED, as in certificate.h. */

#ifndef RAFT_UV_TLS_LISTS_H
#define RAFT_UV_TLS_LISTS_H

#include "uv/tls/certificate.h"

/* Checks that one of 'authorities' or 'chain' (which may be NULL) has signed
** the list, or that an intermediate which we do not know may have. */
int tls_list_check_issuer (X509_CRL *list, STACK_OF (X509) *authorities,
                           STACK_OF (X509) *chain, struct raft_detail *why);

/* Puts the lists in 'read' in force, by moving them to *held. A held list stays
** unless 'read' has a successor that is at least as new. Lists that fail
** tls_list_check_issuer are left out. That is an error, and so is a list that
** is older than a held one; the other lists are in force even then. */
int tls_lists_update (STACK_OF (X509_CRL) **held, STACK_OF (X509_CRL) *read,
                      STACK_OF (X509) *authorities, STACK_OF (X509) *chain,
                      struct raft_detail *why);

/* Checks that no certificate of a verified chain is revoked. If a list names
** one, but neither 'chain' nor 'authorities' has signed that list, it revokes
** nothing, and *doubt (which may be NULL) says so. 'lists' may be NULL. */
int tls_lists_check_chain (STACK_OF (X509_CRL) *lists,
                           STACK_OF (X509) *authorities, STACK_OF (X509) *chain,
                           struct raft_detail *doubt, struct raft_detail *why);

/* Returns the list's CRL Number, or NULL if it has none. The caller frees it
** with ASN1_INTEGER_free. */
ASN1_INTEGER *tls_list_number (const X509_CRL *list);

#endif
