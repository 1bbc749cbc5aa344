/* SPDX-License-Identifier: MIT
**
** retries.c - commands of sessions that are in the log and not applied yet.
**
** A client that has lost its connection sends its pending commands again, which
** would put each into the log twice. This hash table finds the first attempt by
** its session and sequence number, so that the retry can wait for that entry
** instead. It only saves work: the session would also recognise a second entry
** when that is applied. */

#include "replica/replies/retries.h"

#include <string.h>

#include "base/checksum.h"
#include "base/error.h"
#include "base/panic.h"

#define COMMANDS_FIRST 64 /* initial number of slots */

void replica_commands_init (struct replica_commands *commands,
                            struct raft_memory *memory) {
  memset (commands, 0, sizeof *commands);
  commands->memory = memory;
}

void replica_commands_free (struct replica_commands *commands) {
  struct replica_caller caller;
  for (size_t i = 0; i < commands->slot_count; i++) {
    while (replica_command_take (commands, &commands->slots[i], &caller)) {
    }
  }
  raft_release (commands->memory, commands->slots,
                commands->slot_count * sizeof *commands->slots);
  replica_commands_init (commands, commands->memory);
}

/* ---- the hash table of commands in progress ---------------------------- */

static size_t home_of (size_t slot_count, uint64_t session,
                       uint64_t sequence) {
  return (size_t)raft_mix (raft_mix (session) + sequence) & (slot_count - 1);
}

/* Returns the slot of the command with this session and sequence. If there is
** no such command, returns the free slot in which to insert it. */
static struct replica_command *slot_of (struct replica_command *slots,
                                        size_t slot_count, uint64_t session,
                                        uint64_t sequence) {
  size_t at = home_of (slot_count, session, sequence);
  while (slots[at].session != 0
         && (slots[at].session != session
             || slots[at].sequence != sequence)) {
    at = (at + 1) & (slot_count - 1);
  }
  return &slots[at];
}

int replica_commands_reserve (struct replica_commands *commands, size_t more) {
  size_t slot_count = commands->slot_count == 0 ? COMMANDS_FIRST
                                                : commands->slot_count;
  struct replica_command *slots;
  while (slot_count < 2 * (commands->count + more)) {
    slot_count *= 2;
  }
  if (slot_count == commands->slot_count) {
    return RAFT_OK;
  }
  slots = raft_allocate_zeroed (commands->memory, slot_count * sizeof *slots);
  if (slots == NULL) {
    return RAFT_ENOMEM;
  }
  for (size_t i = 0; i < commands->slot_count; i++) {
    const struct replica_command *command = &commands->slots[i];
    if (command->session != 0) {
      *slot_of (slots, slot_count, command->session, command->sequence)
        = *command;
    }
  }
  raft_release (commands->memory, commands->slots,
                commands->slot_count * sizeof *slots);
  commands->slots = slots;
  commands->slot_count = slot_count;
  return RAFT_OK;
}

void replica_commands_add (struct replica_commands *commands, uint64_t session,
                           uint64_t sequence, raft_index index) {
  struct replica_command *slot;
  raft_assert (2 * commands->count < commands->slot_count);
  slot = slot_of (commands->slots, commands->slot_count, session, sequence);
  if (slot->session == 0) {
    slot->session = session;
    slot->sequence = sequence;
    slot->index = index;
    commands->count++;
  }
}

struct replica_command *replica_commands_find (
  const struct replica_commands *commands, uint64_t session,
  uint64_t sequence) {
  struct replica_command *slot;
  if (commands->count == 0 || session == 0) {
    return NULL;
  }
  slot = slot_of (commands->slots, commands->slot_count, session, sequence);
  return slot->session != 0 ? slot : NULL;
}

/* A lookup stops at the first free slot, so it could miss the commands after
** the slot that is freed here. Those commands are therefore moved back to fill
** the gap. No command is moved to before the slot that it hashes to. */
void replica_commands_remove (struct replica_commands *commands,
                              struct replica_command *command) {
  struct replica_command *slots = commands->slots;
  size_t mask = commands->slot_count - 1;
  size_t hole = (size_t)(command - slots);
  raft_assert (command->session != 0 && command->retries == NULL);
  memset (command, 0, sizeof *command);
  commands->count--;
  for (size_t at = (hole + 1) & mask; slots[at].session != 0;
       at = (at + 1) & mask) {
    size_t home = home_of (commands->slot_count, slots[at].session,
                           slots[at].sequence);
    if (((at - home) & mask) >= ((at - hole) & mask)) {
      slots[hole] = slots[at];
      memset (&slots[at], 0, sizeof slots[at]);
      hole = at;
    }
  }
}

/* ---- retries that wait for the original command ------------------------- */

int replica_command_join (struct replica_commands *commands,
                          struct replica_command *command,
                          const struct replica_caller *caller) {
  struct replica_retry *retry
    = raft_allocate (commands->memory, sizeof *retry);
  if (retry == NULL) {
    return RAFT_ENOMEM;
  }
  retry->caller = *caller;
  retry->next = command->retries;
  command->retries = retry;
  return RAFT_OK;
}

bool replica_command_take (struct replica_commands *commands,
                           struct replica_command *command,
                           struct replica_caller *caller) {
  struct replica_retry *retry = command->retries;
  if (retry == NULL) {
    return false;
  }
  *caller = retry->caller;
  command->retries = retry->next;
  raft_release (commands->memory, retry, sizeof *retry);
  return true;
}
