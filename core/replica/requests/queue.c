/* SPDX-License-Identifier: MIT
**
** queue.c - the proposals that have not been passed to the engine yet.
**
** The proposals of one loop iteration go to the engine together (propose.c), by
** which time the buffers in which they arrived may have been reused. So this
** queue copies them, with all their bytes in one buffer. */

#include "replica/requests/queue.h"

#include "base/error.h"

void replica_queue_init (struct replica_queue *queue,
                         struct raft_memory *memory) {
  *queue = (struct replica_queue){ .memory = memory };
  raft_buffer_init (&queue->payloads, memory);
}

void replica_queue_free (struct replica_queue *queue) {
  raft_buffer_free (&queue->payloads);
  raft_release (queue->memory, queue->proposals,
                queue->proposal_capacity * sizeof *queue->proposals);
}

int replica_queue_propose (struct replica_queue *queue,
                           const struct replica_caller *caller,
                           const struct wire_entry *entry) {
  const struct wire_view parts[]
    = { { entry->payload, entry->payload_size }, entry->client, entry->key };
  void *array = queue->proposals;
  int status = raft_reserve (queue->memory, &array,
                             &queue->proposal_capacity,
                             queue->proposal_count + 1,
                             sizeof *queue->proposals);
  size_t offset = queue->payloads.size;
  queue->proposals = array;
  for (size_t i = 0; i < 3 && status == RAFT_OK; i++) {
    status = raft_buffer_append (&queue->payloads, parts[i].data,
                                 parts[i].size);
  }
  if (status != RAFT_OK) {
    queue->payloads.size = offset;
    return status;
  }
  queue->proposals[queue->proposal_count++] = (struct replica_proposal){
    .caller = *caller, .session = entry->session, .sequence = entry->sequence,
    .first_unacknowledged = entry->first_unacknowledged,
    .checksum = entry->payload_checksum, .offset = offset,
    .first_sent = entry->first_sent,
    .size = entry->payload_size, .kind = entry->kind,
    .client_size = (uint8_t)entry->client.size,
    .key_size = (uint8_t)entry->key.size, .is_from_owner = entry->is_from_owner
  };
  return RAFT_OK;
}

void replica_queue_describe (const struct replica_queue *queue,
                             const struct replica_proposal *proposal,
                             struct wire_entry *entry) {
  entry->kind = proposal->kind;
  entry->session = proposal->session;
  entry->sequence = proposal->sequence;
  entry->first_unacknowledged = proposal->first_unacknowledged;
  entry->payload_checksum = proposal->checksum;
  entry->first_sent = proposal->first_sent;
  entry->payload_size = proposal->size;
  entry->is_from_owner = proposal->is_from_owner;
  entry->client.size = proposal->client_size;
  entry->key.size = proposal->key_size;
  if (queue->payloads.data != NULL) {
    entry->payload = queue->payloads.data + proposal->offset;
    entry->client.data = entry->payload + proposal->size;
    entry->key.data = entry->client.data + proposal->client_size;
  }
}
