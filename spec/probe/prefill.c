/* SPDX-License-Identifier: MIT
**
** prefill.c - lets specs test prefilling (core/uv/disk/prefill.h), which writes
** zeros ahead of the appends to a preallocated file. Here, prefilling is
** enabled on every type of file system. */

#include <fcntl.h>
#include <unistd.h>

#include "bindings/compat.h"
#include "uv/disk/prefill.h"

void raft_probe_prefill (lua_State *L);

/* Writes to a file, calling real_prefill_on_written after each write. The
** arguments are the path, the file's reserved size in bytes, and then an offset
** and a string for each write. A file that is not empty counts as reopened. */
static int write_with_prefill (lua_State *L) {
  struct real_file file = { .reserved = (uint64_t)luaL_checkinteger (L, 2) };
  file.descriptor = open (luaL_checkstring (L, 1), O_RDWR);
  file.is_reopened = lseek (file.descriptor, 0, SEEK_END) > 0;
  for (int i = 3; i < lua_gettop (L); i += 2) {
    size_t size;
    const char *bytes = lua_tolstring (L, i + 1, &size);
    off_t offset = (off_t)lua_tointeger (L, i);
    if (pwrite (file.descriptor, bytes, size, offset) == (ssize_t)size) {
      real_prefill_on_written (&file, (uint64_t)offset, size);
    }
  }
  (void)close (file.descriptor);
  return 0;
}

void raft_probe_prefill (lua_State *L) {
  lua_pushcfunction (L, write_with_prefill);
  lua_setfield (L, -2, "prefill");
}
