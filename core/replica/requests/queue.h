/* SPDX-License-Identifier: MIT
**
** queue.h - the proposals that have not been passed to the engine yet. */

#ifndef RAFT_REPLICA_REQUESTS_QUEUE_H
#define RAFT_REPLICA_REQUESTS_QUEUE_H

#include "base/buffer.h"
#include "base/memory.h"
#include "replica/replies/replies.h"
#include "wire/entry.h"

/* A proposal that has not been passed to the engine yet. */
struct replica_proposal {
  struct replica_caller caller;
  uint64_t session;
  uint64_t sequence;
  /* The lowest sequence number whose result the client still needs. */
  uint64_t first_unacknowledged;
  uint64_t checksum; /* checksum of the payload */
  raft_time first_sent; /* see struct wire_entry */
  /* Offset in 'payloads' of the command, client name and idempotency key. */
  size_t offset;
  uint32_t size;       /* bytes of the payload */
  uint8_t kind;        /* enum raft_entry_kind */
  uint8_t client_size;
  uint8_t key_size;
  /* The leader has verified that the sender owns the session (sender.c). */
  bool is_from_owner;
};

struct replica_queue {
  struct raft_memory *memory;
  struct replica_proposal *proposals; /* received in this loop iteration */
  size_t proposal_count;
  /* The first element of 'proposals' that was neither passed to the engine nor
  ** answered. */
  size_t proposal_next;
  size_t proposal_capacity;
  struct raft_buffer payloads;
};

void replica_queue_init (struct replica_queue *queue,
                         struct raft_memory *memory);
void replica_queue_free (struct replica_queue *queue);
/* Queues a proposal. Copies only the fields of *entry that come from the
** request, such as kind, session and payload. Errors: RAFT_ENOMEM. */
int replica_queue_propose (struct replica_queue *queue,
                           const struct replica_caller *caller,
                           const struct wire_entry *entry);
/* Copies the stored fields of a proposal to *entry. The pointers in *entry are
** valid until a proposal is added or propose.c empties the queue. */
void replica_queue_describe (const struct replica_queue *queue,
                             const struct replica_proposal *proposal,
                             struct wire_entry *entry);

#endif
