/* SPDX-License-Identifier: MIT
**
** magic.c - recognises a file by its first bytes. */

#include "uv/disk/magic.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/os.h"

/* Closing a file releases all POSIX locks that the process has on it, such as
** those of a machine's SQLite database (fcntl(2)). */
static bool may_be_open (const struct stat *file) {
  DIR *all = opendir (OS_DESCRIPTORS);
  const struct dirent *entry;
  bool is_open = false;
  if (all == NULL) {
    return true;
  }
  /* cppcheck-suppress readdirCalled ; no other thread has this stream */
  while (!is_open && (entry = readdir (all)) != NULL) {
    struct stat about;
    is_open = fstat (atoi (entry->d_name), &about) == 0
              && about.st_dev == file->st_dev && about.st_ino == file->st_ino;
  }
  (void)closedir (all);
  return is_open;
}

bool real_has_magic (int directory, const char *name, const char *magic) {
  char head[16] = "";
  struct stat about;
  ssize_t got = 0;
  if (fstatat (directory, name, &about, 0) == 0 && S_ISREG (about.st_mode)
      && !may_be_open (&about)) {
    int file = openat (directory, name, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (file >= 0) {
      got = read (file, head, sizeof head);
      (void)close (file);
    }
  }
  return got > (ssize_t)strlen (magic)
         && memcmp (head, magic, strlen (magic) + 1) == 0;
}
