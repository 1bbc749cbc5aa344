/* SPDX-License-Identifier: MIT
**
** output.c - print, and the tracebacks of Lua errors.
**
** Whether a line is written differs between members. So nothing here may raise
** an error, or change anything that the machine can see. */

#include "bindings/machine/common/output.h"

#include <stdio.h>
#include <string.h>

#include "base/checksum.h"
#include "bindings/machine/internal.h"
#include "wire/value.h"

#define MESSAGE_BYTES 400 /* of a line, so that the traceback fits too */
#define LEVELS_MAX 100    /* stack levels that are searched for users' calls */

/* ---- lines ------------------------------------------------------------- */

/* Returns the size of the printable character at 'text', or 0 if there is none.
** The controls U+0080 to U+009F and the separators of lines and paragraphs are
** not printable. */
static size_t printable_size (const char *text, size_t size) {
  const uint8_t *bytes = (const uint8_t *)text;
  size_t length = bytes[0] >= 0xf0 ? 4 : bytes[0] >= 0xe0 ? 3 : 2;
  if (bytes[0] < 0x80) {
    return bytes[0] >= ' ' && bytes[0] <= '~';
  }
  if (length > size || !wire_is_utf8 (text, length)
      || (bytes[0] == 0xc2 && bytes[1] < 0xa0)
      || (bytes[0] == 0xe2 && bytes[1] == 0x80 && (bytes[2] | 1) == 0xa9)) {
    return 0;
  }
  return length;
}

/* Appends 'text' to the string 'line', which has room for 'capacity' bytes.
** Writes what is not printable as <0A>, and "..." if the text is cut. */
static void append (char *line, size_t capacity, const char *text,
                    size_t size) {
  static const char cut[] = "...";
  size_t at = strlen (line);
  for (size_t i = 0; i < size;) {
    size_t length = printable_size (text + i, size - i);
    if (at + sizeof "<0A>" + sizeof cut > capacity) {
      (void)snprintf (line + at, capacity - at, "%s", cut);
      return;
    }
    if (length == 0) {
      at += (size_t)snprintf (line + at, capacity - at, "<%02X>",
                              (unsigned)(uint8_t)text[i++]);
    } else {
      memcpy (line + at, text + i, length);
      at += length;
      i += length;
    }
  }
  line[at] = '\0';
}

/* Returns whether the member wants the lines of the running call. */
static bool is_heard (const struct lua_machine *self) {
  const struct machine_job *job = self->job;
  const struct machine_request *request = job->request;
  return request != NULL && request->output.is_wanted
         && job->position < request->entry_count
         && request->entries[job->position].index >= request->output.first;
}

static void write_line (struct lua_machine *self, bool is_error,
                        const char *text, size_t size) {
  struct machine_request *request = self->job->request;
  struct machine_line line = { request->entries[self->job->position].index,
                               is_error, "" };
  append (line.text, sizeof line.text, text, size);
  if (raft_buffer_append (&request->output.lines, &line, sizeof line)
      == RAFT_OK) {
    request->output.room--;
  } else {
    request->output.dropped++;
  }
}

static bool may_write (const struct lua_machine *self) {
  return is_heard (self) && self->job->request->output.room > 0;
}

int machine_may_print (lua_State *L) {
  struct lua_machine *self = lua_touserdata (L, lua_upvalueindex (1));
  if (may_write (self)) {
    lua_pushnumber (L, (lua_Number)self->instructions);
    self->instructions = 0;
    return 1;
  } else if (is_heard (self)) {
    self->job->request->output.dropped++;
  }
  return 0;
}

int machine_print (lua_State *L) {
  struct lua_machine *self = lua_touserdata (L, lua_upvalueindex (1));
  size_t size;
  const char *text = luaL_checklstring (L, 1, &size);
  self->instructions = (uint64_t)luaL_checknumber (L, 2);
  if (may_write (self)) {
    write_line (self, false, text, size);
  }
  return 0;
}

/* ---- tracebacks -------------------------------------------------------- */

/* Returns the string at 'index' if it begins with a position such as
** "shop.lua:12:". A refusal has none. */
static const char *to_lua_error (lua_State *L, int index, size_t *size) {
  const char *text, *colon;
  size_t digits;
  if (lua_type (L, index) != LUA_TSTRING) {
    return NULL;
  }
  text = lua_tolstring (L, index, size);
  colon = memchr (text, ':', *size < LUA_IDSIZE ? *size : LUA_IDSIZE);
  if (colon == NULL) {
    return NULL;
  }
  digits = strspn (colon + 1, "0123456789");
  return digits > 0 && colon[1 + digits] == ':' ? text : NULL;
}

uint64_t machine_append_calls (lua_State *L, char *text, size_t capacity) {
  static const char ours[] = "@raft/";
  const char *word = text[0] == '\0' ? "at" : "; at";
  uint64_t place = 0;
  lua_Debug debug;
  for (int level = 1; level <= LEVELS_MAX && lua_getstack (L, level, &debug);
       level++) {
    char call[LUA_IDSIZE + 32];
    (void)lua_getinfo (L, "Sl", &debug);
    if (debug.currentline <= 0
        || strncmp (debug.source, ours, sizeof ours - 1) == 0) {
      continue;
    }
    (void)snprintf (call, sizeof call, "%s %s:%d", word, debug.short_src,
                    debug.currentline);
    append (text, capacity, call, strlen (call));
    if (place == 0) {
      place = raft_checksum (call, strlen (call), 0);
    }
    word = ", from";
  }
  return place;
}

/* An error of luaraft's libraries names no line of the user's files. */
static void note_conversion (lua_State *L, struct lua_machine *self,
                             const char *message) {
  static const char ours[] = "raft/";
  char *text = self->tracebacks.text;
  text[0] = '\0';
  if (message == NULL || strncmp (message, ours, sizeof ours - 1) == 0) {
    (void)machine_append_calls (L, text, sizeof self->tracebacks.text);
  }
}

void machine_note_error (lua_State *L, struct lua_machine *self) {
  struct machine_tracebacks *tracebacks = &self->tracebacks;
  size_t size;
  const char *message = to_lua_error (L, 1, &size);
  uint64_t hash;
  if (self->links.is_converting) {
    note_conversion (L, self, message);
    return;
  }
  if (message == NULL || !may_write (self)
      || tracebacks->logged_count == MACHINE_TRACED_MAX) {
    return;
  }
  hash = raft_checksum (message, size, 0);
  /* The same message again was caught and raised anew, further up the stack. */
  if (hash != tracebacks->message) {
    tracebacks->message = hash;
    tracebacks->text[0] = '\0';
    append (tracebacks->text, MESSAGE_BYTES, message, size);
    tracebacks->place
      = machine_append_calls (L, tracebacks->text, sizeof tracebacks->text);
  }
}

static void write_once (struct lua_machine *self, uint64_t place,
                        const char *text) {
  struct machine_tracebacks *tracebacks = &self->tracebacks;
  for (uint32_t i = 0; i < tracebacks->logged_count; i++) {
    if (tracebacks->logged[i] == place) {
      return;
    }
  }
  if (tracebacks->logged_count < MACHINE_TRACED_MAX) {
    tracebacks->logged[tracebacks->logged_count++] = place;
    write_line (self, true, text, strlen (text));
  }
}

void machine_write_calls (lua_State *L, struct lua_machine *self,
                          const char *message) {
  char text[MACHINE_LINE_BYTES] = "";
  if (may_write (self)) {
    append (text, MESSAGE_BYTES, message, strlen (message));
    /* The complement keeps it apart from a Lua error at this place. */
    write_once (self, ~machine_append_calls (L, text, sizeof text), text);
  }
}

void machine_write_error (lua_State *L, struct lua_machine *self, int index) {
  struct machine_tracebacks *tracebacks = &self->tracebacks;
  size_t size;
  const char *message = to_lua_error (L, index, &size);
  if (message == NULL || !may_write (self)
      || raft_checksum (message, size, 0) != tracebacks->message) {
    return;
  }
  write_once (self, tracebacks->place, tracebacks->text);
}

int machine_log_error (lua_State *L) {
  machine_write_error (L, lua_touserdata (L, lua_upvalueindex (1)), 1);
  return 0;
}
