/* SPDX-License-Identifier: MIT
**
** precompile.c - the thread that rewrites the files of an upgrade in advance
** (precompile.h). */

#include "bindings/machine/versions/precompile.h"

#include <locale.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#include "bindings/machine/chunks.h"
#include "bindings/machine/common/since.h"
#include "uv/thread/worker.h"
#include "wire/machine_version.h"

/* A process has at most one such thread, and a forked child inherits none. */
static struct {
  _Atomic pid_t process;    /* in which the thread runs, or 0 */
  struct raft_buffer bytes; /* package.path with its 0, then the code */
} precompile;

static void rewrite_version (const char *package_path, struct wire_view bytes) {
  static const char library[] = "raft.";
  struct wire_cursor sources = wire_library_of (bytes).sources;
  struct wire_view name, text;
  struct wire_code code;
  if (wire_code_decode (bytes, &code) != RAFT_OK) {
    return;
  }
  while (wire_cursor_string (&sources, &name) == RAFT_OK
         && wire_cursor_string (&sources, &text) == RAFT_OK) {
    uint64_t semantics = code.semantics;
    if (semantics > LIBRARY_REWRITTEN_AS && name.size > sizeof library - 1
        && memcmp (name.data, library, sizeof library - 1) == 0) {
      semantics = LIBRARY_REWRITTEN_AS;
    }
    machine_cache_rewritten (text, package_path, semantics);
  }
}

static void end_precompile (void) {
  raft_buffer_free (&precompile.bytes);
  precompile.process = 0;
}

/* The rewriter must see the same locale as in a machine. */
static void run_precompile (void *package_path) {
  size_t at = strlen (package_path) + 1;
  locale_t locale = newlocale (LC_ALL_MASK, "C", (locale_t)0);
  if (locale != (locale_t)0) {
    struct wire_view code
      = { precompile.bytes.data + at, precompile.bytes.size - at };
    (void)uselocale (locale);
    rewrite_version (package_path, code);
    freelocale (uselocale (LC_GLOBAL_LOCALE));
  }
  end_precompile ();
}

static bool must_await_precompile (const struct machine_request *request) {
  return precompile.process == getpid () && !request->is_cancelled;
}

void machine_precompile_perform (struct machine_request *request,
                                 const char *package_path) {
  const struct machine_version *version = &request->version;
  struct raft_buffer *bytes = &precompile.bytes;
  uv_thread_t thread;
  if (version->number != 0 && package_path != NULL
      && atomic_exchange (&precompile.process, getpid ()) != getpid ()) {
    size_t size = strlen (package_path) + 1;
    raft_buffer_init (bytes, &raft_memory_plain);
    if (raft_buffer_append (bytes, package_path, size) == RAFT_OK
        && raft_buffer_append (bytes, version->code, version->code_size)
             == RAFT_OK
        && real_thread_start (&thread, run_precompile, bytes->data)
             == RAFT_OK) {
      (void)pthread_detach (thread);
    } else {
      end_precompile ();
    }
  }
  request->status = must_await_precompile (request) ? RAFT_EBUSY : RAFT_OK;
}

void machine_precompile_wait (const struct machine_request *request) {
  while (must_await_precompile (request)) {
    uv_sleep (1);
  }
}
