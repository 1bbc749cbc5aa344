/* SPDX-License-Identifier: MIT
**
** answer.h - encodes a machine's answers, inside a protected call.
**
** An answer leaves Lua as MessagePack, in the buffer of its request. A value
** that has no encoding, or whose encoding is too large, raises a Lua error, so
** it fails the call as any other error of the machine does. */

#ifndef RAFT_BINDINGS_MACHINE_ENCODE_ANSWER_H
#define RAFT_BINDINGS_MACHINE_ENCODE_ANSWER_H

#include "bindings/machine/internal.h"

/* Appends the encoding of the value on top of the stack to job->request->bytes.
** Raises an error if the value cannot be encoded. */
void machine_encode_top (lua_State *L, struct machine_job *job);
/* Appends the value on top of the stack as the answer to a client. Raises an
** error if its encoding is larger than MACHINE_RESULT_MAX. */
void machine_encode_answer (lua_State *L, struct machine_job *job);
/* Appends the message of the last Lua error to job->request->bytes, as an
** encoded string. */
void machine_body_message (lua_State *L, struct machine_job *job);

#endif
