/* SPDX-License-Identifier: MIT
**
** lines.c - counts the lines of the user's files in a debug hook, for reports
** of coverage (lines.h). */

#include "bindings/machine/call/lines.h"

#include <string.h>

#include "bindings/value/field.h"

#define CALLING 4 /* the counter of the place -line, after the other four */
#define PLACES_PER_LINE 5

struct file {
  size_t name, source, path; /* offsets in 'texts'; each text ends with a 0 */
  size_t first, count;       /* of its places */
};

void machine_lines_init (struct machine_lines *lines) {
  raft_buffer_init (&lines->files, &raft_memory_plain);
  raft_buffer_init (&lines->texts, &raft_memory_plain);
  raft_buffer_init (&lines->places, &raft_memory_plain);
  raft_buffer_init (&lines->opened, &raft_memory_plain);
  lines->last_line = 0;
}

void machine_lines_free (struct machine_lines *lines) {
  raft_buffer_free (&lines->files);
  raft_buffer_free (&lines->texts);
  raft_buffer_free (&lines->places);
  raft_buffer_free (&lines->opened);
}

/* Returns NULL after the last file. */
static const struct file *file_at (const struct raft_buffer *files, size_t at) {
  const struct file *all = (const void *)files->data;
  return at < files->size / sizeof *all ? all + at : NULL;
}

static uint64_t *place_at (const struct machine_lines *lines, size_t at) {
  return (uint64_t *)(void *)lines->places.data + at;
}

static const char *text_at (const struct machine_lines *lines, size_t at) {
  return (const char *)lines->texts.data + at;
}

static bool append (struct raft_buffer *to, const void *data, size_t size) {
  return raft_buffer_append (to, data, size) == RAFT_OK;
}

bool machine_lines_repeats (struct machine_lines *lines, uint64_t key) {
  for (size_t at = 0; at < lines->opened.size; at += sizeof key) {
    if (memcmp (lines->opened.data + at, &key, sizeof key) == 0) {
      return true;
    }
  }
  (void)append (&lines->opened, &key, sizeof key);
  return false;
}

static bool keep_text (lua_State *L, int index, struct machine_lines *lines,
                       size_t *offset) {
  size_t size;
  const char *text = luaL_checklstring (L, index, &size);
  *offset = lines->texts.size;
  return append (&lines->texts, text, size + 1);
}

bool machine_lines_load (lua_State *L, struct machine_lines *lines,
                         struct raft_buffer *loaded) {
  static const uint64_t line[PLACES_PER_LINE] = { 0 };
  size_t size;
  const char *name = luaL_checkstring (L, 1);
  const char *source = luaL_checklstring (L, 2, &size);
  const struct file *file;
  struct file made = { .first = lines->places.size / sizeof (uint64_t) };
  bool ok;
  for (size_t at = 0; (file = file_at (&lines->files, at)) != NULL; at++) {
    if (file->path - file->source == size + 1
        && strcmp (text_at (lines, file->name), name) == 0
        && memcmp (text_at (lines, file->source), source, size) == 0) {
      return append (loaded, file, sizeof *file);
    }
  }
  ok = append (&lines->places, line, sizeof line); /* there is no line 0 */
  for (size_t at = 0; ok && at <= size; at++) {
    if (at == size || source[at] == '\n' || source[at] == '\r') {
      ok = append (&lines->places, line, sizeof line);
    }
  }
  made.count = lines->places.size / sizeof (uint64_t) - made.first;
  return ok && keep_text (L, 1, lines, &made.name)
         && keep_text (L, 2, lines, &made.source)
         && keep_text (L, 3, lines, &made.path)
         && append (&lines->files, &made, sizeof made)
         && append (loaded, &made, sizeof made);
}

void machine_lines_hit (lua_State *L, struct machine_lines *lines,
                        const struct raft_buffer *loaded, lua_Debug *event) {
  int line = event->currentline;
  size_t number = PLACES_PER_LINE * (size_t)line;
  const struct file *file;
  lines->last_line = 0;
  if (line < 1 || !lua_getinfo (L, "S", event)
      || strncmp (event->source, "@raft/", 6) == 0) {
    return;
  }
  number += line == event->linedefined ? 1u : 0u;
  /* Only LuaJIT gives a file's own function a last line. */
  number += line == event->lastlinedefined && event->linedefined > 0 ? 2u : 0u;
  for (size_t at = 0; (file = file_at (loaded, at)) != NULL; at++) {
    const char *name = text_at (lines, file->name);
    if (number < file->count && strcmp (name, event->source) == 0) {
      *place_at (lines, file->first + number) += 1;
      if (number % PLACES_PER_LINE == 2) {
        lines->last_line = line;
        lines->calling = file->first + PLACES_PER_LINE * (size_t)line + CALLING;
      }
      return;
    }
  }
}

/* The function may have returned since, and its caller makes this call. */
void machine_lines_call (lua_State *L, struct machine_lines *lines) {
  lua_Debug caller;
  if (lines->last_line > 0 && lua_getstack (L, 1, &caller)
      && lua_getinfo (L, "l", &caller)
      && caller.currentline == lines->last_line) {
    *place_at (lines, lines->calling) += 1;
  }
  lines->last_line = 0;
}

void machine_lines_push (lua_State *L, const struct machine_lines *lines) {
  const struct file *file;
  lua_newtable (L);
  for (size_t at = 0; (file = file_at (&lines->files, at)) != NULL; at++) {
    lua_newtable (L);
    field_set_string (L, "name", text_at (lines, file->name) + 1);
    field_set_string (L, "path", text_at (lines, file->path));
    lua_pushlstring (L, text_at (lines, file->source),
                     file->path - file->source - 1);
    lua_setfield (L, -2, "source");
    lua_newtable (L);
    for (size_t number = 0; number < file->count; number++) {
      uint64_t total = *place_at (lines, file->first + number);
      int line = (int)(number / PLACES_PER_LINE);
      int counter = (int)(number % PLACES_PER_LINE);
      if (total > 0) {
        lua_pushinteger (L, (lua_Integer)total);
        lua_rawseti (L, -2, counter == CALLING ? -line : 4 * line + counter);
      }
    }
    lua_setfield (L, -2, "hits");
    lua_rawseti (L, -2, (int)at + 1);
  }
}
