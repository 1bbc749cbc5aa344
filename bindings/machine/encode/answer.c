/* SPDX-License-Identifier: MIT
**
** answer.c - appends a machine's answer to the buffer of a request. */

#include "bindings/machine/encode/answer.h"

#include "bindings/machine/common/halt.h"
#include "bindings/machine/common/since.h"
#include "bindings/machine/common/slots.h"
#include "bindings/machine/encode/measure.h"

_Static_assert (MACHINE_RESULT_MAX == MACHINE_SMALL_BYTES,
                "machine_encode_small encodes exactly the answers that fit");

/* Raises an error if the value could not be encoded, and halts the machine if
** memory has run out. */
static void check_encoded (lua_State *L, struct machine_job *job, int status,
                           const struct raft_detail *detail) {
  if (status == RAFT_ENOMEM) {
    machine_halt (job->self, RAFT_ENOMEM, raft_error_text (status));
  }
  if (status != RAFT_OK) {
    (void)luaL_error (L, "the machine's answer cannot be encoded: %s",
                      detail->text);
  }
}

void machine_encode_top (lua_State *L, struct machine_job *job) {
  struct raft_buffer *bytes = &job->request->bytes;
  struct raft_detail detail;
  detail.text[0] = '\0';
  job->offset = bytes->size;
  check_encoded (L, job, machine_encode_value (L, -1, bytes, &detail), &detail);
}

void machine_encode_answer (lua_State *L, struct machine_job *job) {
  struct raft_buffer *bytes = &job->request->bytes;
  struct raft_detail detail;
  uint64_t size;
  detail.text[0] = '\0';
  job->offset = bytes->size;
  check_encoded (L, job, machine_encode_small (L, -1, bytes, &size, &detail),
                 &detail);
  if (size > MACHINE_RESULT_MAX) {
    bool wraps = job->self->semantics < SINCE_LONG_ANSWER_SIZE;
    (void)raft_fail (&detail, 0, "the answer has %lld bytes, the limit is %zu",
                     wraps ? (int32_t)size : (long long)size,
                     MACHINE_RESULT_MAX);
    (void)luaL_error (L, "%s", detail.text);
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
