/* SPDX-License-Identifier: MIT
**
** state_hash.h - the message with which members compare their states:
**
**   [70, term, index, hash, code, evidence, differs, restored]
**
** 'restored' is left out if it is 0. */

#ifndef RAFT_WIRE_STATE_HASH_H
#define RAFT_WIRE_STATE_HASH_H

#include "wire/value.h"

#define WIRE_STATE_HASH_FIELDS 7

struct wire_message;

struct wire_state_hash {
  raft_term term;
  /* The index at which the state was hashed. A message with index 0 has no
  ** hash, and asks the leader for another comparison. */
  raft_index index;
  uint64_t hash;     /* hash of the sender's state after that entry */
  uint64_t code;     /* hash of the machine's code */
  uint64_t evidence; /* what unequal hashes prove (enum machine_evidence) */
  bool differs;      /* the receiver's state differed when last compared */
  /* Hash of a copy of the state that the sender restored from its snapshot, or
  ** 0. Some machines may save equal states as different bytes. Unequal values
  ** of 'hash' then prove nothing, so members compare 'restored' instead. */
  uint64_t restored;
};

/* Appends the complete notification (message_encode.c). Errors: RAFT_ENOMEM. */
int wire_state_hash_encode (struct raft_buffer *out, uint64_t group,
                            raft_id from, raft_id to,
                            const struct wire_state_hash *hash);
/* For wire_message_decode: reads the fields after the term.
** Errors: RAFT_EMALFORMED. */
int wire_state_read (struct wire_cursor *cursor, struct wire_message *message,
                     struct raft_detail *detail);

#endif
