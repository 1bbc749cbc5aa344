/* SPDX-License-Identifier: MIT
**
** entries.c - records the entries that the machines of a simulated run apply,
** and hands them to Lua for a replay (entries.h). */

#include "bindings/sim/entries.h"

#include "bindings/value/field.h"

#define BYTES_MAX ((size_t)256 * 1024 * 1024) /* a larger run gets no story */

struct kept_entry {
  enum machine_operation operation; /* APPLY, QUERY, PREPARE or SWITCH */
  struct machine_entry entry;       /* its pointers are no longer valid */
  size_t offset;                    /* of its payload; the caller follows */
  uint64_t version;
  raft_time now;
};

void kept_entries_init (struct kept_entries *kept) {
  *kept = (struct kept_entries){ .is_on = false };
  raft_buffer_init (&kept->list, &raft_memory_plain);
  raft_buffer_init (&kept->bytes, &raft_memory_plain);
}

void kept_entries_free (struct kept_entries *kept) {
  raft_buffer_free (&kept->list);
  raft_buffer_free (&kept->bytes);
}

static bool append (struct raft_buffer *to, const void *data, size_t size) {
  return size == 0
         || (to->size + size <= BYTES_MAX
             && raft_buffer_append (to, data, size) == RAFT_OK);
}

static size_t count_of (const struct kept_entries *kept) {
  return kept->list.size / sizeof (struct kept_entry);
}

static struct kept_entry *entry_at (const struct kept_entries *kept,
                                    size_t at) {
  return (struct kept_entry *)(void *)kept->list.data + at;
}

static void keep (struct kept_entries *kept,
                  const struct machine_request *request,
                  struct machine_entry entry, raft_time now) {
  struct kept_entry made = { request->operation, entry, kept->bytes.size,
                             request->version.number, now };
  if (request->operation != MACHINE_QUERY) {
    kept->index = entry.index;
  }
  if (!append (&kept->bytes, entry.payload, entry.payload_size)
      || !append (&kept->bytes, entry.client, entry.client_size)
      || !append (&kept->list, &made, sizeof made)) {
    kept->is_on = false;
  }
}

void kept_entries_add (struct kept_entries *kept,
                       const struct machine_request *request, raft_time now) {
  const struct machine_entry *entries = request->entries;
  if (request->operation == MACHINE_APPLY) {
    for (size_t i = 0; i < request->entry_count; i++) {
      if (entries[i].index > kept->index) {
        keep (kept, request, entries[i], now);
      }
    }
  } else if (request->operation == MACHINE_QUERY && request->done != NULL
             && entries[0].index >= kept->index) {
    keep (kept, request, entries[0], now);
  } else if (request->operation == MACHINE_PREPARE
             && entries[0].index > kept->index) {
    struct machine_entry entry = entries[0];
    entry.payload = request->version.code;
    entry.payload_size = request->version.code_size;
    keep (kept, request, entry, now);
  }
}

void kept_entries_switch (struct kept_entries *kept, raft_index proposed) {
  for (size_t at = 0; at < count_of (kept); at++) {
    struct kept_entry *one = entry_at (kept, at);
    if (one->operation == MACHINE_PREPARE && one->entry.index == proposed) {
      one->operation = MACHINE_SWITCH;
    }
  }
}

static void set_bytes (lua_State *L, const char *name,
                       const struct kept_entries *kept, size_t offset,
                       size_t size) {
  if (size > 0) {
    lua_pushlstring (L, (const char *)kept->bytes.data + offset, size);
    lua_setfield (L, -2, name);
  }
}

static void push_entry (lua_State *L, const struct kept_entries *kept,
                        const struct kept_entry *item) {
  const struct machine_entry *entry = &item->entry;
  lua_newtable (L);
  if (item->operation == MACHINE_QUERY) {
    field_set_string (L, "kind", "query");
  } else if (item->operation != MACHINE_APPLY) {
    field_set_string (L, "kind", "upgrade");
    field_set_number (L, "number", item->version);
    field_set_boolean (L, "is_trial", item->operation == MACHINE_PREPARE);
  } else if (entry->is_tick) {
    field_set_string (L, "kind", "tick");
    field_set_number (L, "elapsed", entry->elapsed_us);
  } else {
    field_set_string (L, "kind", "command");
  }
  field_set_number (L, "index", entry->index);
  field_set_number (L, "time", entry->time);
  field_set_number (L, "now", item->now);
  if (entry->is_full) {
    field_set_boolean (L, "full", true);
  }
  field_push_hex (L, entry->random);
  lua_setfield (L, -2, "random");
  set_bytes (L, "bytes", kept, item->offset, entry->payload_size);
  set_bytes (L, "client", kept, item->offset + entry->payload_size,
             entry->client_size);
}

void kept_entries_push (lua_State *L, const struct kept_entries *kept) {
  lua_newtable (L);
  for (size_t at = 0; kept->is_on && at < count_of (kept); at++) {
    push_entry (L, kept, entry_at (kept, at));
    lua_rawseti (L, -2, (int)at + 1);
  }
}
