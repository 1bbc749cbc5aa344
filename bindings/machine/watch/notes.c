/* SPDX-License-Identifier: MIT
**
** notes.c - keeps and counts the notes of watched machines. */

#include "bindings/machine/watch/notes.h"

#include "bindings/value/field.h"
#include "bindings/value/value.h"

struct note {
  uint64_t key;
  uint64_t count;
  size_t offset, size; /* of its table in machine_notes.records */
};

void machine_notes_init (struct machine_notes *notes) {
  *notes = (struct machine_notes){ .index = 0 };
  raft_buffer_init (&notes->list, &raft_memory_plain);
  raft_buffer_init (&notes->records, &raft_memory_plain);
}

void machine_notes_free (struct machine_notes *notes) {
  raft_buffer_free (&notes->list);
  raft_buffer_free (&notes->records);
}

static size_t count_of (const struct machine_notes *notes) {
  return notes->list.size / sizeof (struct note);
}

static struct note *note_at (const struct machine_notes *notes, size_t at) {
  return (struct note *)(void *)notes->list.data + at;
}

void machine_notes_add (lua_State *L, struct machine_notes *notes, uint64_t key,
                        int record, uint64_t count) {
  struct note made = { key, count, notes->records.size, 0 };
  struct raft_detail detail = { "" };
  int status;
  for (size_t at = 0; at < count_of (notes); at++) {
    if (note_at (notes, at)->key == key) {
      note_at (notes, at)->count += count;
      return;
    }
  }
  if (count_of (notes) == MACHINE_NOTES_MAX) {
    return;
  }
  status = binding_value_encode (L, record, &notes->records, &detail);
  made.size = notes->records.size - made.offset;
  if (status == RAFT_OK) {
    status = raft_buffer_append (&notes->list, &made, sizeof made);
  }
  if (status != RAFT_OK) {
    (void)luaL_error (L, "a note cannot be kept: %s %s",
                      raft_error_text (status), detail.text);
  }
}

void machine_notes_push (lua_State *L, const struct machine_notes *notes,
                         size_t skipped) {
  lua_newtable (L);
  for (size_t at = skipped; at < count_of (notes); at++) {
    const struct note *note = note_at (notes, at);
    struct raft_detail detail = { "" };
    if (binding_value_decode (L, notes->records.data + note->offset, note->size,
                              &detail) != RAFT_OK) {
      (void)luaL_error (L, "a note cannot be decoded: %s", detail.text);
    }
    field_set_number (L, "count", note->count);
    lua_rawseti (L, -2, (int)(at - skipped) + 1);
  }
}
