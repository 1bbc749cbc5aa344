/* SPDX-License-Identifier: MIT
**
** message_scratch.c - the memory that decoding a member's message reuses. */

#include <string.h>

#include "wire/configuration.h"
#include "wire/message.h"

void wire_message_scratch_init (struct wire_message_scratch *scratch,
                                struct raft_memory *memory) {
  memset (scratch, 0, sizeof *scratch);
  scratch->memory = memory;
}

void wire_message_scratch_free (struct wire_message_scratch *scratch) {
  raft_release (scratch->memory, scratch->entries,
                scratch->entry_capacity * sizeof *scratch->entries);
  raft_release (scratch->memory, scratch->views,
                scratch->view_capacity * sizeof *scratch->views);
  raft_release (scratch->memory, scratch->configurations,
                scratch->configuration_capacity
                  * sizeof *scratch->configurations);
  wire_message_scratch_init (scratch, scratch->memory);
}
