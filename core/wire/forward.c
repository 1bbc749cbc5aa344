/* SPDX-License-Identifier: MIT
**
** forward.c - the message FORWARD, and the records that it carries. */

#include "wire/forward.h"

#include "base/access.h"
#include "base/bytes.h"
#include "wire/message.h"
#include "wire/value.h"

#define RECORD_HEAD 23

int wire_forward_read (struct wire_cursor *cursor, struct wire_message *message,
                       struct raft_detail *detail) {
  struct wire_forward *forward = &message->forward;
  const struct { uint64_t *field, most; } numbers[] = {
    { &forward->flags, UINT32_MAX }, { &forward->id_at_follower, UINT64_MAX },
    { &forward->id_at_leader, UINT64_MAX },
    { &forward->offset, RAFT_INDEX_MAX },
    { &forward->received, RAFT_INDEX_MAX } };
  int status = RAFT_OK;
  for (size_t i = 0; i < 5 && status == RAFT_OK; i++) {
    status = wire_cursor_unsigned (cursor, numbers[i].most, numbers[i].field);
  }
  if (status != RAFT_OK
      || wire_cursor_string (cursor, &forward->bytes) != RAFT_OK) {
    return raft_fail (detail, RAFT_EMALFORMED, "message: expected five numbers "
                      "and a string to forward");
  }
  forward->term = message->message.term;
  message->is_forward = true;
  return RAFT_OK;
}

int wire_record_encode (struct raft_buffer *out,
                        const struct wire_record *record) {
  uint8_t head[RECORD_HEAD]
    = { (uint8_t)record->kind, record->may_pass, (uint8_t)record->name.size };
  int status = raft_buffer_reserve (
    out, sizeof head + record->name.size + record->body.size);
  if (status == RAFT_OK) {
    raft_store_u32 (head + 3, (uint32_t)record->body.size);
    raft_store_u64 (head + 7, record->connection);
    raft_store_u32 (head + 15, record->id);
    raft_store_u32 (head + 19, record->time_ms);
    (void)raft_buffer_append (out, head, sizeof head);
    (void)raft_buffer_append (out, record->name.data, record->name.size);
    (void)raft_buffer_append (out, record->body.data, record->body.size);
  }
  return status;
}

int wire_record_decode (struct wire_view bytes, size_t body_max,
                        struct wire_record *record, size_t *size) {
  const uint8_t *head = bytes.data;
  size_t name_size, body_size;
  *size = 0;
  if (bytes.size < RECORD_HEAD) {
    return RAFT_OK;
  }
  name_size = head[2];
  body_size = raft_load_u32 (head + 3);
  if (head[0] > WIRE_RECORD_DISCONNECT || name_size >= RAFT_CLIENT_NAME_MAX
      || body_size > body_max) {
    return RAFT_EMALFORMED;
  }
  if (bytes.size - RECORD_HEAD >= name_size + body_size) {
    *size = RECORD_HEAD + name_size + body_size;
    *record = (struct wire_record){
      .kind = (enum wire_record_kind)head[0], .may_pass = head[1] != 0,
      .connection = raft_load_u64 (head + 7), .id = raft_load_u32 (head + 15),
      .time_ms = raft_load_u32 (head + 19),
      .name = { head + RECORD_HEAD, name_size },
      .body = { head + RECORD_HEAD + name_size, body_size } };
  }
  return RAFT_OK;
}
