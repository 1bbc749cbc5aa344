/* SPDX-License-Identifier: MIT
**
** codec.c - encodes and decodes the session table, which is part of the state
** in a snapshot (Diss. 6.3).
**
** Invariant: the decoded table makes the same decisions as the encoded one, and
**            reports the same size in bytes. */

#include "base/error.h"
#include "port/machine.h"
#include "session/contents.h"
#include "session/keys.h"
#include "wire/value.h"

/* ---- encoding ---------------------------------------------------------- */

static int put_numbers (struct raft_buffer *out, const uint64_t *numbers,
                        size_t count) {
  int status = RAFT_OK;
  for (size_t i = 0; i < count && status == RAFT_OK; i++) {
    status = wire_value_unsigned (out, numbers[i]);
  }
  return status;
}

static int put_result (struct session_meta_writer *writer,
                       const struct session_record *record) {
  int status;
  if (!record->has_result) {
    return wire_value_nil (&writer->bytes);
  }
  if (record->large == NULL || record->size < SNAPSHOT_SHARED) {
    return wire_value_binary (&writer->bytes,
                              session_result (record), record->size);
  }
  status = wire_value_binary_head (&writer->bytes, (uint32_t)record->size);
  return status != RAFT_OK ? status
                           : session_meta_share (
                               writer, session_large (record));
}

static int put_record (struct session_meta_writer *writer,
                       const struct session_record *record) {
  const uint64_t numbers[] = { record->sequence,
                               (uint64_t)-(int64_t)record->status,
                               record->size };
  int status = wire_value_array (&writer->bytes, 4);
  if (status == RAFT_OK) {
    status = put_numbers (&writer->bytes, numbers, 3);
  }
  return status != RAFT_OK ? status : put_result (writer, record);
}

static int put_session (struct raft_buffer *out,
                        const struct session *session, bool has_owner) {
  const uint64_t numbers[] = { session->id, session->first_unacknowledged,
                               session->used };
  int status = wire_value_array (out, has_owner ? 5 : 4);
  if (status == RAFT_OK) {
    status = put_numbers (out, numbers, 3);
  }
  if (status == RAFT_OK && has_owner) {
    status = wire_value_binary (out, session->owner, session->owner_size);
  }
  return status != RAFT_OK ? status
                           : wire_value_array (out, session->record_count);
}

int session_encode (const struct session_table *table,
                    struct session_meta_writer *writer) {
  writer->sessions.session = table->least_recent;
  writer->sessions.record = NULL;
  writer->sessions.table = table;
  writer->sessions.lacks_key_count = writer->sessions.is_format_2;
  writer->sessions.is_open = false;
  return wire_value_array (&writer->bytes, (uint32_t)table->session_count);
}

/* Encodes the next item: either a session's own fields or one of its stored
** results. */
static int put_next (struct session_meta_writer *writer) {
  struct session_writer *at = &writer->sessions;
  int status;
  if (!at->is_open) {
    status = put_session (&writer->bytes, at->session, at->is_format_2);
    at->record = at->session->oldest;
    at->is_open = true;
  } else {
    status = put_record (writer, at->record);
    at->record = at->record->next;
  }
  if (at->record == NULL) {
    at->session = at->session->next;
    at->is_open = false;
  }
  return status;
}

static int put_key (struct session_meta_writer *writer,
                    const struct session_key *key) {
  const uint64_t numbers[] = {
    key->checksum, session_keys_expiry (&writer->sessions.table->keys, key) };
  struct raft_buffer *out = &writer->bytes;
  if (wire_value_array (out, 5) != RAFT_OK
      || wire_value_binary (out, key->text, key->client_size) != RAFT_OK
      || wire_value_binary (out, key->text + key->client_size, key->key_size)
           != RAFT_OK
      || put_numbers (out, numbers, 2) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  return put_record (writer, &key->record);
}

static int put_clock (struct session_meta_writer *writer) {
  const struct session_table *table = writer->sessions.table;
  const struct session_key clock = { .record.sequence = table->time,
                                     .checksum = table->keys.shortest_us,
                                     .expires = table->keys.shortest_at };
  return put_key (writer, &clock);
}

/* Encodes the next idempotency key. The first call encodes the number of keys
** and their clock instead. */
static int put_next_key (struct session_meta_writer *writer) {
  struct session_writer *at = &writer->sessions;
  int status;
  if (at->lacks_key_count) {
    status = wire_value_array (&writer->bytes,
                               (uint32_t)at->table->keys.count + at->has_clock);
    if (status == RAFT_OK && at->has_clock) {
      status = put_clock (writer);
    }
    at->key = at->table->keys.oldest;
    at->lacks_key_count = false;
  } else {
    status = put_key (writer, at->key);
    at->key = at->key->next;
  }
  return status;
}

bool session_is_encoded (const struct session_meta_writer *writer) {
  const struct session_writer *at = &writer->sessions;
  return at->session == NULL && !at->lacks_key_count && at->key == NULL;
}

int session_encode_more (struct session_meta_writer *writer) {
  size_t end = writer->bytes.size + SNAPSHOT_PART;
  int status = RAFT_OK;
  for (uint32_t i = 0; i < SNAPSHOT_PART_ITEMS && status == RAFT_OK
         && !session_is_encoded (writer) && writer->bytes.size < end;
       i++) {
    status = writer->sessions.session != NULL ? put_next (writer)
                                              : put_next_key (writer);
  }
  return status;
}

/* ---- decoding ---------------------------------------------------------- */

/* Upper bound for the encoded size of one item: a session's own fields, a
** stored result or an idempotency key. The decoder buffers an item until all
** its bytes have arrived. No item holds more than one result. */
#define IMAGE_MAX (2 * MACHINE_RESULT_MAX)

bool session_may_grow (size_t size, bool more) {
  return more && size < IMAGE_MAX;
}

struct record_image {
  uint64_t sequence;
  uint64_t status;
  uint64_t size;
  bool has_result;
  struct wire_view result;
};

static int get_record (struct wire_cursor *cursor,
                       struct record_image *image) {
  struct wire_value value;
  uint32_t count;
  if (wire_cursor_array (cursor, &count) != RAFT_OK || count != 4
      || wire_cursor_unsigned (cursor, RAFT_INDEX_MAX, &image->sequence)
           != RAFT_OK
      || wire_cursor_unsigned (cursor, INT32_MAX, &image->status) != RAFT_OK
      || wire_cursor_unsigned (cursor, UINT32_MAX, &image->size) != RAFT_OK
      || wire_cursor_next (cursor, &value) != RAFT_OK) {
    return RAFT_EMALFORMED;
  }
  image->has_result = value.type == WIRE_STRING;
  image->result = (struct wire_view){ value.data, value.count };
  return (image->has_result && value.count == image->size
          && image->status != -RAFT_ERESULT_LOST)
             || value.type == WIRE_NIL
           ? RAFT_OK : RAFT_EMALFORMED;
}

static int add_record (struct session_table *table, uint64_t id,
                       const struct record_image *image) {
  int status = -(int)image->status;
  struct session_record *record = NULL;
  if (session_table_reserve (table, 0, 1) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  if (session_command (table, id, image->sequence, 0, &record)
      != SESSION_FRESH) {
    return RAFT_EMALFORMED; /* a sequence number occurs twice */
  }
  if (image->has_result) {
    session_keep (table, record, status, image->result.data,
                  image->result.size);
    return record->has_result ? RAFT_OK : RAFT_ENOMEM;
  }
  if (status != RAFT_ERESULT_LOST) {
    session_keep_lost (table, record, status, (size_t)image->size);
  }
  return RAFT_OK;
}

static bool get_text (struct wire_cursor *cursor, struct wire_view *text) {
  return wire_cursor_string (cursor, text) == RAFT_OK
         && text->size <= WIRE_ENTRY_TEXT_MAX;
}

static int get_session (struct session_table *table,
                        struct session_reader *reader,
                        struct wire_cursor *cursor) {
  uint32_t count;
  struct wire_view owner = { NULL, 0 };
  if (wire_cursor_array (cursor, &count) != RAFT_OK
      || count != (reader->is_format_2 ? 5 : 4)
      || wire_cursor_unsigned (cursor, RAFT_INDEX_MAX, &reader->id)
           != RAFT_OK
      || wire_cursor_unsigned (cursor, RAFT_INDEX_MAX,
                               &reader->first_unacknowledged) != RAFT_OK
      || wire_cursor_unsigned (cursor, RAFT_TIME_MAX, &reader->used)
           != RAFT_OK
      || (reader->is_format_2 && !get_text (cursor, &owner))
      || wire_cursor_array (cursor, &reader->records) != RAFT_OK
      || reader->id == 0 || session_has (table, reader->id)) {
    return RAFT_EMALFORMED;
  }
  if (session_table_reserve (table, 1, 0) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  (void)session_open (table, reader->id);
  session_set_owner (table, owner);
  reader->sessions--;
  reader->is_open = true;
  return RAFT_OK;
}

/* Finishes decoding a session. 'first_unacknowledged' is set only now, because
** the session may still have records with lower sequence numbers, which
** add_record would otherwise reject. */
static void end_session (struct session_table *table,
                         struct session_reader *reader) {
  table->most_recent->first_unacknowledged = reader->first_unacknowledged;
  table->most_recent->used = reader->used;
  reader->is_open = false;
}

static int get_key (struct session_table *table, struct session_reader *reader,
                    struct wire_cursor *cursor) {
  /* The table computes a key's expiry time as entry.time + entry.keep_us, but
  ** the snapshot stores only that sum. So this function leaves entry.time at 0,
  ** and reads the sum into keep_us. */
  struct wire_entry entry = { 0 };
  struct session_record *record;
  struct record_image image;
  uint32_t count;
  if (wire_cursor_array (cursor, &count) != RAFT_OK || count != 5
      || !get_text (cursor, &entry.client) || !get_text (cursor, &entry.key)
      || wire_cursor_unsigned (cursor, UINT64_MAX, &entry.payload_checksum)
           != RAFT_OK
      || wire_cursor_unsigned (cursor, UINT64_MAX, &entry.keep_us) != RAFT_OK
      || get_record (cursor, &image) != RAFT_OK) {
    return RAFT_EMALFORMED;
  }
  if (entry.key.size == 0) {
    table->keys.shortest_us = entry.payload_checksum;
    table->keys.shortest_at = entry.keep_us;
    reader->time = image.sequence;
    reader->keys--;
    return RAFT_OK;
  }
  if (session_keys_reserve (table, &entry) != RAFT_OK) {
    return RAFT_ENOMEM;
  }
  reader->keys--;
  record = session_keys_add (table, image.sequence != 0);
  if (image.has_result) {
    session_keys_keep (table, record, -(int)image.status, image.result);
  }
  return record->has_result == image.has_result ? RAFT_OK : RAFT_ENOMEM;
}

/* Decodes the number of idempotency keys. wire_cursor_array rejects an array
** whose element count exceeds the bytes left in the buffer. Not all keys may
** have arrived yet, so this function decodes the MessagePack header of a long
** array (0xdd) itself. */
static int get_key_count (struct session_reader *reader,
                          struct wire_cursor *cursor) {
  int status = RAFT_OK;
  if (cursor->size - cursor->at >= 5 && cursor->data[cursor->at] == 0xdd) {
    for (size_t i = 1; i < 5; i++) {
      reader->keys = reader->keys << 8 | cursor->data[cursor->at + i];
    }
    cursor->at += 5;
  } else {
    status = wire_cursor_array (cursor, &reader->keys);
  }
  reader->has_key_count = status == RAFT_OK;
  return status;
}

static int get_next (struct session_table *table,
                     struct session_reader *reader,
                     struct wire_cursor *cursor) {
  struct record_image image;
  int status;
  if (!reader->is_open && reader->sessions == 0) {
    return reader->has_key_count ? get_key (table, reader, cursor)
                                 : get_key_count (reader, cursor);
  }
  if (!reader->is_open) {
    return get_session (table, reader, cursor);
  }
  if (reader->records == 0) {
    end_session (table, reader);
    return RAFT_OK;
  }
  status = get_record (cursor, &image);
  if (status == RAFT_OK) {
    reader->records--;
    status = add_record (table, reader->id, &image);
  }
  return status;
}

static int get_count (struct session_reader *reader,
                      struct wire_cursor *cursor) {
  int status = wire_cursor_array (cursor, &reader->sessions);
  reader->is_begun = status == RAFT_OK;
  return status;
}

static bool is_decoded (const struct session_reader *reader) {
  return reader->is_begun && reader->sessions == 0 && !reader->is_open
         && reader->has_key_count == reader->is_format_2 && reader->keys == 0;
}

int session_decode (struct session_table *table,
                    struct session_reader *reader,
                    struct wire_cursor *cursor, bool more,
                    bool *is_whole) {
  int status = RAFT_OK;
  while (status == RAFT_OK && !is_decoded (reader)) {
    size_t before = cursor->at;
    status = reader->is_begun ? get_next (table, reader, cursor)
                              : get_count (reader, cursor);
    if (status == RAFT_EMALFORMED
        && session_may_grow (cursor->size - before, more)) {
      cursor->at = before;
      *is_whole = false;
      return RAFT_OK;
    }
  }
  *is_whole = status == RAFT_OK;
  if (*is_whole) {
    session_batch_end (table);
    table->time = reader->time; /* earlier, it would have freed some keys */
  }
  return status;
}
