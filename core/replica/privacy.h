/* SPDX-License-Identifier: MIT
**
** privacy.h - keeps what the machine writes from callers who are not trusted
** with it (raft_access_is_trusted). */

#ifndef RAFT_REPLICA_PRIVACY_H
#define RAFT_REPLICA_PRIVACY_H

#include "base/trace.h"
#include "wire/rpc.h"

/* Appends to 'out' what every caller may see of the encoded 'status' of any
** member. Errors: RAFT_EMALFORMED, RAFT_ENOMEM. */
int replica_privacy_status (struct wire_view status, struct raft_buffer *out);
/* Replaces the text of a trace record, unless every caller may see it. */
void replica_privacy_trace (struct raft_trace *trace);

#endif
