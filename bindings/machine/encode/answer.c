/* SPDX-License-Identifier: MIT
**
** answer.c - appends a machine's answer to the buffer of a request. */

#include "bindings/machine/encode/answer.h"

#include "bindings/machine/common/halt.h"
#include "bindings/machine/common/slots.h"
#include "bindings/machine/encode/copy.h"

/* Appends the encoding of the value on top of the stack to the request's output
** buffer. Raises an error if the value cannot be encoded, and halts the machine
** if memory runs out. */
void machine_encode_top (lua_State *L, struct machine_job *job) {
  struct raft_detail detail;
  struct raft_buffer *bytes = &job->request->bytes;
  int status;
  detail.text[0] = '\0';
  job->offset = bytes->size;
  status = machine_encode_value (L, &job->self->heap, -1, bytes, &detail);
  if (status == RAFT_ENOMEM) {
    machine_halt (job->self, RAFT_ENOMEM, raft_error_text (status));
  }
  if (status != RAFT_OK) {
    (void)luaL_error (L, "the machine's answer cannot be encoded: %s",
                      detail.text);
  }
}

/* Appends the message of the last Lua error to the request's buffer, as an
** encoded string. */
void machine_encode_answer (lua_State *L, struct machine_job *job) {
  struct raft_buffer *bytes = &job->request->bytes;
  size_t size;
  machine_encode_top (L, job);
  size = bytes->size - job->offset;
  if (size > MACHINE_RESULT_MAX) {
    bytes->size = job->offset;
    (void)luaL_error (L, "the answer has %d bytes, the limit is %d",
                      (int)size, (int)MACHINE_RESULT_MAX);
  }
}

void machine_body_message (lua_State *L, struct machine_job *job) {
  lua_pushvalue (L, MACHINE_SLOT_TEXT);
  lua_pushvalue (L, MACHINE_SLOT_ERROR);
  lua_call (L, 1, 1);
  if (lua_type (L, -1) == LUA_TSTRING
      && lua_rawlen (L, -1) > MACHINE_RESULT_MAX / 2) {
    lua_pushliteral (L, "an error with a text that is too long");
  }
  machine_encode_top (L, job);
}
