/* SPDX-License-Identifier: MIT
**
** attempts.h - recognises the attempts of a command that waits.
**
** A client sends such a command as ["line.try", command, ticket], until the
** service runs it. The first attempt has the caller's key K. Attempt N, from 2,
** has the key "K\0tryN" in Lua, and "H-N" over HTTP, where H is the SHA-256 of
** K in hex. The part before N is the "stem". */

#ifndef RAFT_SESSION_ATTEMPTS_H
#define RAFT_SESSION_ATTEMPTS_H

#include "wire/entry.h"

enum attempt_form { ATTEMPT_LUA, ATTEMPT_HTTP, ATTEMPT_FORMS };

#define ATTEMPT_STEM_MAX (WIRE_ENTRY_TEXT_MAX + 4)

struct session_attempt {
  uint64_t checksum; /* of the command inside, which all attempts share */
  bool has_ticket;
};

/* Returns whether the entry's payload is an attempt, and then sets *attempt. */
bool session_attempt_read (const struct wire_entry *entry,
                           struct session_attempt *attempt);
/* Returns the size of the stem, or 0 unless 'key' ends like the key of a later
** attempt. */
size_t session_attempt_stem_size (struct wire_view key);
/* Returns the stem of the attempts that follow the key 'first'. The result
** points into 'buffer'. */
struct wire_view session_attempt_stem (struct wire_view first,
                                       enum attempt_form form,
                                       uint8_t buffer[ATTEMPT_STEM_MAX]);

#endif
