/* SPDX-License-Identifier: MIT
**
** forward.h - the message FORWARD, and the records that it carries.
**
** A follower and a leader exchange two streams of bytes (replica/forward). Each
** message has a piece of one stream. A stream is a sequence of records:
**
**   kind u8, may_pass u8, size of name u8, size of body u32, connection u64,
**   id u32, time_ms u32, name, body                        (little endian) */

#ifndef RAFT_WIRE_FORWARD_H
#define RAFT_WIRE_FORWARD_H

#include "wire/rpc.h"

struct wire_cursor;
struct wire_message;

enum wire_forward_flag {
  WIRE_FORWARD_FROM_LEADER = 1, /* the sender has not opened the channel */
  WIRE_FORWARD_PING = 2,        /* the receiver shall send a message at once */
  WIRE_FORWARD_GAP = 4,         /* bytes after 'received' were lost */
  WIRE_FORWARD_RESET = 8,       /* the sender has no such channel any more */
  WIRE_FORWARD_OVERLOADED = 16  /* callers give up at the sender */
};

struct wire_forward {
  raft_term term;
  uint64_t flags;
  /* The ids that the two ends have given to the channel. The leader's is 0 in
  ** the message that opens the channel. */
  uint64_t id_at_follower, id_at_leader;
  uint64_t offset;   /* of 'bytes' in the sender's stream */
  uint64_t received; /* how much of the receiver's stream has arrived */
  struct wire_view bytes;
};

enum wire_record_kind {
  WIRE_RECORD_REQUEST,      /* the body is a client's request */
  WIRE_RECORD_RESPONSE,     /* the body is the leader's response */
  WIRE_RECORD_CANCEL,       /* the body is the params of "cancel" */
  WIRE_RECORD_CANCEL_AFTER, /* the commands are cancelled after 'time_ms' */
  WIRE_RECORD_END_OF_FILE,  /* the client has stopped sending */
  WIRE_RECORD_DISCONNECT
};

struct wire_record {
  enum wire_record_kind kind;
  uint64_t connection; /* the client's connection at the follower */
  uint32_t id;         /* replaces the id of a request; not 0 */
  /* Of a request: the client's keep_alive_ms. Of a response: the call's time in
  ** the leader's queue. */
  uint32_t time_ms;
  bool may_pass;       /* the client has named the request in "pass" */
  struct wire_view name; /* the client's verified name */
  struct wire_view body;
};

/* For wire_message_decode: reads the fields of the message after its term. */
int wire_forward_read (struct wire_cursor *cursor, struct wire_message *message,
                       struct raft_detail *detail);

/* Appends the whole record, or nothing. Errors: RAFT_ENOMEM. */
int wire_record_encode (struct raft_buffer *out,
                        const struct wire_record *record);
/* Decodes the record at the start of 'bytes', and sets *size to its size, or to
** 0 if it is incomplete. Errors: RAFT_EMALFORMED, also for a body of more than
** 'body_max' bytes. */
int wire_record_decode (struct wire_view bytes, size_t body_max,
                        struct wire_record *record, size_t *size);

#endif
