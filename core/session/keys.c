/* SPDX-License-Identifier: MIT
**
** keys.c - idempotency keys in the session table. */

#include "session/keys.h"

#include <string.h>

#include "base/checksum.h"
#include "base/panic.h"

/* Maximum number of expired keys freed after each batch of applied entries. It
** exceeds the number of keys that a batch can add, so expired keys cannot pile
** up. */
#define KEYS_SWEPT (4 * SESSION_TRIM_ENTRIES)

static size_t text_size (const struct session_key *key) {
  return (size_t)key->client_size + key->key_size;
}

static void key_free (struct session_table *table, struct session_key *key) {
  raft_block_release (key->record.large);
  raft_release (table->memory, key, sizeof *key + text_size (key));
}

static uint64_t hash_of (const struct wire_entry *entry) {
  uint64_t salt = raft_checksum (entry->client.data, entry->client.size, 0);
  return raft_checksum (entry->key.data, entry->key.size, salt);
}

static bool is_same (const uint8_t *text, size_t size, struct wire_view other) {
  return size == other.size
         && (size == 0 || memcmp (text, other.data, size) == 0);
}

/* Returns the stored idempotency key that matches the entry, or NULL. Skips
** keys that have expired but have not been freed yet. */
static struct session_key *find (const struct session_keys *keys,
                                 const struct wire_entry *entry) {
  struct session_link *link = replica_slots_chain (&keys->slots,
                                                   hash_of (entry));
  for (; link != NULL; link = link->next) {
    struct session_key *key = (struct session_key *)link;
    if (entry->time < key->expires
        && is_same (key->text, key->client_size, entry->client)
        && is_same (key->text + key->client_size, key->key_size, entry->key)) {
      return key;
    }
  }
  return NULL;
}

/* ---- reserving memory for keys ----------------------------------------- */

static struct session_key *take_spare (struct session_keys *keys) {
  struct session_key *key = keys->spare;
  raft_assert (key != NULL);
  keys->spare = key->next;
  key->next = NULL;
  return key;
}

static void free_spare (struct session_table *table) {
  while (table->keys.spare != NULL) {
    key_free (table, take_spare (&table->keys));
  }
}

int replica_keys_reserve (struct session_table *table,
                          const struct wire_entry *entry) {
  struct session_keys *keys = &table->keys;
  struct session_key *key = NULL;
  if (replica_slots_reserve (&keys->slots, SESSION_TRIM_ENTRIES) == RAFT_OK) {
    key = raft_allocate_zeroed (table->memory, sizeof *key + entry->client.size
                                                 + entry->key.size);
  }
  if (key == NULL) {
    free_spare (table);
    return RAFT_ENOMEM;
  }
  key->record.link.hash = hash_of (entry);
  key->record.status = RAFT_ERESULT_LOST;
  key->checksum = entry->payload_checksum;
  key->expires = entry->time + entry->keep_us;
  key->client_size = (uint8_t)entry->client.size;
  key->key_size = (uint8_t)entry->key.size;
  if (entry->client.size > 0) {
    memcpy (key->text, entry->client.data, entry->client.size);
  }
  memcpy (key->text + key->client_size, entry->key.data, entry->key.size);
  if (keys->spare == NULL) {
    keys->spare = key;
  } else {
    keys->spare_last->next = key;
  }
  keys->spare_last = key;
  return RAFT_OK;
}

/* ---- commands ---------------------------------------------------------- */

/* Inserts a key into the list, which is sorted by expiry time. The key usually
** belongs right after the key that was added last. The new key belongs earlier
** if its entry specifies a shorter retention time (keep_us) than earlier
** entries did. */
static void insert (struct session_keys *keys, struct session_key *key) {
  struct session_key **place
    = keys->added != NULL && keys->added->expires <= key->expires
        ? &keys->added->next : &keys->oldest;
  while (*place != NULL && (*place)->expires <= key->expires) {
    place = &(*place)->next;
  }
  key->next = *place;
  *place = key;
  keys->added = key;
}

struct session_record *replica_keys_add (struct session_table *table) {
  struct session_keys *keys = &table->keys;
  struct session_key *key = take_spare (keys);
  replica_slots_add (&keys->slots, &key->record.link);
  insert (keys, key);
  keys->count++;
  keys->bytes += SESSION_KEY_BYTES + text_size (key);
  return &key->record;
}

enum session_verdict replica_keys_command (struct session_table *table,
                                           const struct wire_entry *entry,
                                           struct session_record **record) {
  struct session_key *known = find (&table->keys, entry);
  if (known == NULL) {
    *record = replica_keys_add (table);
    return SESSION_FRESH;
  }
  key_free (table, take_spare (&table->keys));
  if (known->checksum != entry->payload_checksum) {
    return SESSION_CONFLICT;
  }
  *record = &known->record;
  return SESSION_DUPLICATE;
}

void replica_keys_keep (struct session_table *table,
                        struct session_record *record, int status,
                        struct wire_view result) {
  record->status = status;
  record->size = result.size;
  table->keys.bytes += result.size;
  replica_session_copy_result (table, record, result.data);
}

/* ---- limits ------------------------------------------------------------ */

bool replica_keys_have_space (const struct session_table *table,
                              const struct wire_entry *entry,
                              uint64_t bytes_max) {
  const struct session_keys *keys = &table->keys;
  return keys->oldest == NULL || keys->bytes < bytes_max
         || keys->oldest->expires <= entry->time || find (keys, entry) != NULL;
}

void replica_keys_sweep (struct session_table *table, raft_time time) {
  struct session_keys *keys = &table->keys;
  free_spare (table);
  for (uint32_t i = 0; i < KEYS_SWEPT && keys->oldest != NULL
         && keys->oldest->expires <= time; i++) {
    struct session_key *key = keys->oldest;
    keys->oldest = key->next;
    keys->added = keys->added == key ? NULL : keys->added;
    keys->count--;
    keys->bytes -= SESSION_KEY_BYTES + text_size (key) + key->record.size;
    replica_slots_remove (&keys->slots, &key->record.link);
    key_free (table, key);
  }
}
