/* SPDX-License-Identifier: MIT
**
** retries.h - a table of the commands that have a session, and are in the log
** but not applied yet.
**
** A client that lost its connection sends its command again, with the same
** session and sequence. If the first attempt is still in the log, the leader
** adds no second entry: the retry waits for the result of the existing entry.
**
** The table of these commands is only an optimisation. A command may be missing
** from the table, for example after memory ran out. The command's retry is then
** appended as a second entry, and the session recognises the duplicate when
** that entry is applied (Diss. 6.3). */

#ifndef RAFT_REPLICA_REPLIES_RETRIES_H
#define RAFT_REPLICA_REPLIES_RETRIES_H

#include "base/memory.h"
#include "base/types.h"
#include "replica/replies/replies.h"

/* A retried request that waits for the log entry of its earlier attempt. */
struct replica_retry {
  struct replica_retry *next;
  struct replica_caller caller;
};

struct replica_command {
  uint64_t session; /* 0: a free slot */
  uint64_t sequence;
  raft_index index; /* the first entry with this command */
  struct replica_retry *retries; /* NULL: none */
  /* For requests/fair_queue.c: "cancel_keys" came after this arrival. */
  uint64_t cancelled_up_to;
};

struct replica_commands {
  struct raft_memory *memory;
  struct replica_command *slots; /* a hash table with open addressing */
  size_t slot_count;             /* a power of two, or 0 */
  size_t count;
};

void replica_commands_init (struct replica_commands *commands,
                            struct raft_memory *memory);
void replica_commands_free (struct replica_commands *commands);
/* Reserves memory for 'more' further commands. Errors: RAFT_ENOMEM. */
int replica_commands_reserve (struct replica_commands *commands, size_t more);
/* Records that the entry at 'index' contains this command, unless an earlier
** entry is already recorded for it. The caller must have reserved memory. */
void replica_commands_add (struct replica_commands *commands, uint64_t session,
                           uint64_t sequence, raft_index index);
/* Returns the command, or NULL. The pointer is valid until the table is changed
** or more memory is reserved for it. */
struct replica_command *replica_commands_find (
  const struct replica_commands *commands, uint64_t session,
  uint64_t sequence);
void replica_commands_remove (struct replica_commands *commands,
                              struct replica_command *command);
/* Adds the retry of 'caller' to the requests that wait for the command's
** result. Errors: RAFT_ENOMEM. */
int replica_command_join (struct replica_commands *commands,
                          struct replica_command *command,
                          const struct replica_caller *caller);
/* Removes one request that waits for the command, and copies its sender to
** *caller. Returns false if there is none. */
bool replica_command_take (struct replica_commands *commands,
                           struct replica_command *command,
                           struct replica_caller *caller);

#endif
