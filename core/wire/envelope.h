/* SPDX-License-Identifier: MIT
**
** envelope.h - the fields around the body of a message between members.
**
** message.h describes the format. */

#ifndef RAFT_WIRE_ENVELOPE_H
#define RAFT_WIRE_ENVELOPE_H

#include "wire/rpc.h"

/* The bytes before the params of the notification [2, "raft", params], in their
** shortest encoding. */
#define WIRE_ENVELOPE_PREFIX "\x93\x02\xa4raft"
#define WIRE_ENVELOPE_PREFIX_BYTES (sizeof WIRE_ENVELOPE_PREFIX - 1)

struct wire_envelope {
  uint64_t checksum;
  uint64_t group;
  raft_id from;
  raft_id to;
  struct wire_view body;
  /* The sender's position, which identifies its last synced log batch: the
  ** random start number of the process that wrote the batch, and the batch's
  ** number. Both are 0 if the message has no position. */
  uint64_t start;
  uint64_t batch;
};

/* Sets *params to the params of the message [2, "raft", params] in 'data',
** without validating them.
** Errors: RAFT_EMALFORMED. */
int wire_envelope_find (const uint8_t *data, size_t size,
                        struct wire_view *params);

/* Decodes the params, and checks that no bytes follow them. It does not look
** at the body or verify the checksum. Errors: RAFT_EMALFORMED. */
int wire_envelope_decode (struct wire_view params,
                          struct wire_envelope *envelope);

#endif
