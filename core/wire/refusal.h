/* SPDX-License-Identifier: MIT
**
** refusal.h - the answer to a greeting that a member rejects.
**
**   [2, "refused", [code, cluster, member, "expected …, got …", recovered?]]
**
** The member closes the connection afterwards. The receiver accepts a refusal
** only on a connection that it opened itself. The text is meant for people to
** read, so the receiver replaces its unprintable characters. */

#ifndef RAFT_WIRE_REFUSAL_H
#define RAFT_WIRE_REFUSAL_H

#include "base/buffer.h"
#include "base/error.h"
#include "wire/rpc.h"

#define WIRE_REFUSAL_METHOD "refused"

struct wire_refusal {
  int code;         /* a RAFT_E… code */
  uint64_t cluster; /* cluster id of the refusing member */
  raft_id member;   /* id of the refusing member */
  struct raft_detail why;
  uint64_t recovered; /* of its entry 1 (configuration.h); 0 is not sent */
};

/* Appends the complete message. Errors: RAFT_ENOMEM. */
int wire_refusal_encode (struct raft_buffer *out,
                         const struct wire_refusal *refusal);

bool wire_rpc_is_refusal (const struct wire_rpc *rpc);

/* Decodes the params of a refusal. Errors: RAFT_EMALFORMED. */
int wire_refusal_decode (struct wire_view params,
                         struct wire_refusal *refusal);

#endif
