/* SPDX-License-Identifier: MIT
**
** files.h - finds the files in a directory of certificates, and notices
** changes.
**
**   ca.crt                    the certificates of the trusted authorities
**   revoked.crl               their revocation lists; optional
**   member-ID.crt, .key       the certificate and key of a member
**   client-NAME.crt, .key     the certificate and key of a client
**   tls.crt, .key             the certificate and key of a member or client,
**                             named as in a Kubernetes secret */

#ifndef RAFT_UV_TLS_FILES_H
#define RAFT_UV_TLS_FILES_H

#include <dirent.h>
#include <limits.h>
#include <openssl/bio.h>

#include "base/error.h"

enum tls_file {
  TLS_FILE_AUTHORITIES,
  TLS_FILE_CERTIFICATE,
  TLS_FILE_KEY,
  TLS_FILE_LISTS,
  TLS_FILE_COUNT
};

struct tls_files {
  /* The paths are absolute, because the application may change its working
  ** directory. */
  char paths[TLS_FILE_COUNT][PATH_MAX];
  /* Length of the working directory that was prepended to each path. Error
  ** messages omit that part. */
  size_t given;
};

/* Finds the certificate files of 'member', or of a client if 'member' is 0.
** 'path' is a directory, or a certificate in it. If a client gives a directory,
** the function picks the directory's client-NAME.crt, and fails if there are
** several such files. If there is none, the function falls back to tls.crt and
** then to a member's certificate.
** Errors: RAFT_EDENIED. */
int tls_files_find (struct tls_files *files, const char *path, raft_id member,
                    struct raft_detail *why);

/* Returns the name of the certificate's file, without its directory. */
const char *tls_files_name (const struct tls_files *files);

/* Sets *files to those of the certificate 'name' in the directory of 'own'.
** Errors: RAFT_EDENIED. */
int tls_files_beside (struct tls_files *files, const struct tls_files *own,
                      const char *name);

/* Lists the directory in alphabetical order, with the results of scandir(3). */
int tls_files_list (const struct tls_files *files, struct dirent ***entries);

/* Returns a number that changes when any of the files changes. */
uint64_t tls_files_stamp (const struct tls_files *files);

/* Opens one of the files for reading. The caller frees *in. Errors:
** RAFT_ENOT_FOUND, RAFT_EDENIED. */
int tls_files_open (const struct tls_files *files, enum tls_file file,
                    BIO **in, struct raft_detail *why);

/* Prefixes the error message in *why with the path of 'file'. Returns
** RAFT_EDENIED. */
int tls_files_blame (const struct tls_files *files, enum tls_file file,
                     struct raft_detail *why);

#endif
