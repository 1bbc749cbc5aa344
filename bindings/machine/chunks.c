/* SPDX-License-Identifier: MIT
**
** chunks.c - see chunks.h. */

#include "bindings/machine/chunks.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "uv/thread/worker.h"

/* LuaJIT's bytecode does not keep the layout of constant tables,
** which the operator # can show. */
#ifdef LUA_JITLIBNAME
#define IS_BYTECODE_EXACT false
#else
#define IS_BYTECODE_EXACT true
#endif

/* Enough for several texts of the library. Further ones are not kept. */
#define CHUNKS_MAX 512
#define SOURCE_BYTES_MAX (32 * 1024)

struct source {
  const char *name, *text;
  size_t size;
};

struct chunk {
  struct raft_buffer bytes; /* the text, the name with its 0, the bytecode */
  size_t name_at, code_at;
};

/* Each element is set once, so neither threads nor forks need a lock. */
static struct chunk *_Atomic compiled_chunks[CHUNKS_MAX];

static void free_chunk (struct chunk *chunk) {
  raft_buffer_free (&chunk->bytes);
  free (chunk);
}

static int write_code (lua_State *L, const void *data, size_t size, void *out) {
  (void)L;
  return size > 0 ? raft_buffer_append (out, data, size) : 0;
}

/* Compiles in a Lua state of its own. A machine's use of memory must not depend
** on whether it is the first, or simulations would not repeat. */
static bool append_code (const struct source *source, struct raft_buffer *out) {
  lua_State *L = luaL_newstate ();
  int status;
  if (L == NULL) {
    return false;
  }
  status = luaL_loadbuffer (L, source->text, source->size, source->name);
  if (status == LUA_OK) {
#if LUA_VERSION_NUM >= 503
    status = lua_dump (L, write_code, out, false);
#else
    status = lua_dump (L, write_code, out);
#endif
  }
  lua_close (L);
  return status == LUA_OK;
}

static struct chunk *new_chunk (const struct source *source) {
  struct chunk *chunk = malloc (sizeof *chunk);
  size_t name_size = strlen (source->name) + 1;
  if (chunk == NULL) {
    return NULL;
  }
  raft_buffer_init (&chunk->bytes, &raft_memory_plain);
  chunk->name_at = source->size;
  chunk->code_at = source->size + name_size;
  if (raft_buffer_append (&chunk->bytes, source->text, source->size) != RAFT_OK
      || raft_buffer_append (&chunk->bytes, source->name, name_size) != RAFT_OK
      || !append_code (source, &chunk->bytes)) {
    free_chunk (chunk);
    return NULL;
  }
  return chunk;
}

static bool is_of (const struct chunk *chunk, const struct source *source) {
  const char *bytes = (const char *)chunk->bytes.data;
  return chunk->name_at == source->size
         && strcmp (bytes + chunk->name_at, source->name) == 0
         && memcmp (bytes, source->text, source->size) == 0;
}

static const struct chunk *chunk_of (const struct source *source) {
  if (atomic_load (&compiled_chunks[0]) == NULL) {
    real_keep_module_loaded (); /* unloading it would leak the chunks */
  }
  for (size_t at = 0; at < CHUNKS_MAX; at++) {
    struct chunk *found = atomic_load (&compiled_chunks[at]);
    if (found == NULL) {
      struct chunk *made = new_chunk (source);
      if (made == NULL
          || atomic_compare_exchange_strong (&compiled_chunks[at], &found,
                                             made)) {
        return made;
      }
      free_chunk (made); /* another thread has put 'found' here */
    }
    if (is_of (found, source)) {
      return found;
    }
  }
  return NULL;
}

int machine_compiled (lua_State *L) {
  struct source source = { .name = luaL_checkstring (L, 2) };
  const struct chunk *chunk = NULL;
  source.text = luaL_checklstring (L, 1, &source.size);
  /* A source may come from the log, so it must not be bytecode itself. */
  if (IS_BYTECODE_EXACT && source.size <= SOURCE_BYTES_MAX
      && source.text[0] != LUA_SIGNATURE[0]) {
    chunk = chunk_of (&source);
  }
  if (chunk == NULL
      || luaL_loadbuffer (L, (const char *)chunk->bytes.data + chunk->code_at,
                          chunk->bytes.size - chunk->code_at, source.name)
           != LUA_OK) {
    return 0;
  }
  lua_pushvalue (L, 3);
#if LUA_VERSION_NUM >= 503
  (void)lua_setupvalue (L, -2, 1);
#else
  (void)lua_setfenv (L, -2);
#endif
  return 1;
}
