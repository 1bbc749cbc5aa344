/* SPDX-License-Identifier: MIT
**
** unused.c - finds a newer certificate beside the one that a member uses. */

#include "uv/tls/unused.h"

#include <dirent.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "uv/tls/certificate.h"
#include "uv/tls/files.h"

/* Unchanged files are read again after this long, since a certificate may have
** become valid, or a shortage of descriptors may have ended. */
#define REREAD_SECONDS 60

static bool is_candidate (const char *name, raft_id member) {
  char pattern[40] = "member-[0-9]*.crt";
  if (member != RAFT_ID_NONE) {
    (void)snprintf (pattern, sizeof pattern, "member-%llu.crt",
                    (unsigned long long)member);
  }
  return fnmatch (pattern, name, 0) == 0 || strcmp (name, "tls.crt") == 0;
}

/* If the certificate in use has left the directory, any other is meant to
** succeed it, even one that was issued earlier, as for a long-planned change of
** CA. */
static bool is_newer (const X509 *certificate, const struct tls_directory *dir,
                      bool is_own_file) {
  const struct tls_facts *own = tls_directory_facts (dir);
  const char *own_path = tls_directory_files (dir)->paths[TLS_FILE_CERTIFICATE];
  uint64_t starts = tls_certificate_starts (certificate);
  uint64_t expires = tls_certificate_expires (certificate);
  struct tls_identity identity;
  if (tls_certificate_identity (certificate, &identity, NULL) == RAFT_OK
      && identity.client.member == RAFT_ID_NONE) {
    return false; /* a client's tls.crt */
  }
  if (is_own_file || access (own_path, F_OK) != 0) {
    return starts != own->starts || expires != own->expires;
  }
  return starts > own->starts
         || (starts == own->starts && expires > own->expires);
}

/* Writes to *why what speaks against the certificate at 'path'. */
static void explain (const char *path, raft_id member, const char *host,
                     const struct tls_directory *dir, struct raft_detail *why) {
  const struct tls_facts *own = tls_directory_facts (dir);
  struct tls_directory *other;
  const struct tls_facts *facts;
  if (tls_directory_open (&other, path, own->identity.cluster, member,
                          own->identity.client.has_any_id, why) != RAFT_OK) {
    return;
  }
  facts = tls_directory_facts (other);
  if (strcmp (facts->identity.cluster, own->identity.cluster) != 0) {
    (void)raft_fail (why, RAFT_OK, "it is of cluster %s",
                     facts->identity.cluster);
  } else if (member == RAFT_ID_NONE && !facts->identity.is_marked) {
    (void)raft_fail (why, RAFT_OK, "it is not for any id");
  } else if (host != NULL && tls_directory_names_host (dir, host)
             && !tls_directory_names_host (other, host)) {
    (void)raft_fail (why, RAFT_OK, "it does not name %s", host);
  } else if (facts->issuer != own->issuer) {
    (void)raft_fail (why, RAFT_OK, "it has another issuer");
  } else {
    (void)raft_fail (why, RAFT_OK, "another file was chosen at the start");
  }
  tls_directory_free (other);
}

static void examine (struct tls_unused *unused, const struct tls_files *files,
                     const struct tls_directory *dir, const char *host) {
  const char *name = tls_files_name (files);
  bool is_own = strcmp (name, tls_files_name (tls_directory_files (dir))) == 0;
  STACK_OF (X509) *chain = NULL;
  struct raft_detail why;
  BIO *in;
  int status = tls_files_open (files, TLS_FILE_CERTIFICATE, &in, &why);
  if (status != RAFT_OK
      || tls_read_certificates (in, &chain, &why) != RAFT_OK) {
    (void)raft_fail (&unused->finding, RAFT_OK, "cannot tell whether %s is "
                     "newer: %s", name, why.text);
  } else if (is_newer (sk_X509_value (chain, 0), dir, is_own)) {
    if (is_own) {
      why = *tls_directory_problem (dir);
    } else {
      explain (files->paths[TLS_FILE_CERTIFICATE], unused->member, host, dir,
               &why);
    }
    (void)raft_fail (&unused->finding, RAFT_OK, "the newer %s is not in use: "
                     "%s", name, why.text);
  }
  sk_X509_pop_free (chain, X509_free);
  BIO_free (in);
}

/* Sets *files to those of the certificate 'name', if the member could use it.
** Its own file counts only while reloading that fails. */
static bool find_other (const struct tls_unused *unused,
                        const struct tls_directory *dir, const char *name,
                        struct tls_files *files) {
  const struct tls_files *own = tls_directory_files (dir);
  bool counts = strcmp (name, tls_files_name (own)) == 0
                  ? tls_directory_problem (dir) != NULL
                  : is_candidate (name, unused->member);
  return counts && tls_files_beside (files, own, name) == RAFT_OK;
}

bool tls_unused_refresh (struct tls_unused *unused,
                         const struct tls_directory *dir, const char *host) {
  const struct tls_files *own = tls_directory_files (dir);
  const struct raft_detail before = unused->finding;
  uint64_t stamp = tls_files_stamp (own) + tls_directory_facts (dir)->starts
                   + (uint64_t)time (NULL) / REREAD_SECONDS;
  struct tls_files files;
  struct dirent **entries;
  int count = tls_files_list (own, &entries);
  if (count < 0) {
    return false;
  }
  for (int i = 0; i < count; i++) {
    if (find_other (unused, dir, entries[i]->d_name, &files)) {
      stamp += tls_files_stamp (&files);
    }
  }
  if (stamp != unused->stamp) {
    unused->stamp = stamp;
    unused->finding.text[0] = '\0';
    for (int i = 0; i < count && unused->finding.text[0] == '\0'; i++) {
      if (find_other (unused, dir, entries[i]->d_name, &files)) {
        examine (unused, &files, dir, host);
      }
    }
  }
  for (int i = 0; i < count; i++) {
    free (entries[i]);
  }
  free (entries);
  return strcmp (before.text, unused->finding.text) != 0;
}
