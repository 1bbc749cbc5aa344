/* SPDX-License-Identifier: MIT
**
** keys.h - idempotency keys: commands that are applied once without a session.
**
** A key belongs to the name of its client. The entry of its first command says
** how long it is kept, so members need not have equal limits.
**
** Invariant: whether a key is known depends on the log alone: on the time of
**            the entry that looks for it, not on when its memory is freed.
** Rule: a key is never dropped early. The leader refuses new keys instead,
**       before they enter the log (replica/requests/sender.c). */

#ifndef RAFT_SESSION_KEYS_H
#define RAFT_SESSION_KEYS_H

#include "session/session.h"

/* Bytes counted for each key in addition to its text, its client's name and its
** result. */
#define SESSION_KEY_BYTES 160

struct session_key {
  struct session_record record; /* must be first; its session_id is 0 */
  struct session_key *next;
  uint64_t checksum;  /* checksum of the command */
  raft_time expires;  /* entries from this time on do not find the key */
  uint8_t client_size;
  uint8_t key_size;
  uint8_t text[];     /* the client's name, then the key */
};

RAFT_HIDDEN_BEGIN

/* Reserves memory for the key of an entry. To be called in log order for the
** entries with keys of one batch. Errors: RAFT_ENOMEM, which cancels all
** reservations. */
int replica_keys_reserve (struct session_table *table,
                          const struct wire_entry *entry);
/* Looks up the key of the next entry that was reserved for: SESSION_FRESH,
** SESSION_DUPLICATE or SESSION_CONFLICT. */
enum session_verdict replica_keys_command (struct session_table *table,
                                           const struct wire_entry *entry,
                                           struct session_record **record);
/* Adds the next reserved key without looking for it, and returns its record. */
struct session_record *replica_keys_add (struct session_table *table);
/* Stores the result of a new key, unless memory is short. */
void replica_keys_keep (struct session_table *table,
                        struct session_record *record, int status,
                        struct wire_view result);

/* Whether a leader may append this entry: the keys are below 'bytes_max', or
** the entry frees an expired one, or repeats a known one. */
bool replica_keys_have_space (const struct session_table *table,
                              const struct wire_entry *entry,
                              uint64_t bytes_max);

/* Cancels reservations, and frees some of the keys that have expired at 'time'.
** Must not be called while a batch is being applied. */
void replica_keys_sweep (struct session_table *table, raft_time time);

RAFT_HIDDEN_END

#endif
