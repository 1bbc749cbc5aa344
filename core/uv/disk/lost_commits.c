/* SPDX-License-Identifier: MIT
**
** lost_commits.c - writes and reads the file "lost-commits". */

#include "uv/disk/lost_commits.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "os/os.h"

#define NAME "lost-commits"

void real_lost_commits_record (const char *dir, struct raft_detail *why) {
  int directory = open (dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  int file = directory < 0 ? -1
    : openat (directory, NAME, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  if (file >= 0) {
    /* An empty file, as on a full disk, also prevents the restart. */
    ssize_t ignored = write (file, why->text, strlen (why->text));
    (void)ignored;
    (void)os_sync (file);
    (void)close (file);
  }
  if (file < 0 || os_sync (directory) != 0) {
    struct raft_detail cause = *why;
    (void)raft_fail (why, RAFT_OK, "%.*s. Do not start it again, or they are "
                     "lost: the file " NAME " could not be written",
                     (int)strcspn (cause.text, ";"), cause.text);
  }
  if (directory >= 0) {
    (void)close (directory);
  }
}

int real_lost_commits_check (const char *dir, struct raft_detail *why) {
  struct raft_detail stored = { "" };
  int directory = open (dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  int file, status = RAFT_OK;
  if (directory < 0) {
    return RAFT_OK; /* opening the log reports this */
  }
  file = openat (directory, NAME, O_RDONLY | O_CLOEXEC);
  if (file >= 0 || faccessat (directory, NAME, F_OK, 0) == 0) {
    bool has_text
      = file >= 0 && read (file, stored.text, sizeof stored.text - 1) > 0;
    status = raft_fail (why, RAFT_ELOST_COMMITS, "%s", has_text
                          ? stored.text : raft_error_text (RAFT_ELOST_COMMITS));
  }
  if (file >= 0) {
    (void)close (file);
  }
  (void)close (directory);
  return status;
}
