/* SPDX-License-Identifier: MIT
**
** reads.h - reads older entries back from the log.
**
** A load is one such read. It exists from the engine's LOAD effect until the
** engine has handled the matching LOADED event, or longer if the loaded entries
** are still being applied. */

#ifndef RAFT_REPLICA_LOG_READS_H
#define RAFT_REPLICA_LOG_READS_H

#include "wal/wal.h"

struct replica;

/* The state of one log read that the engine has requested with a LOAD
** effect. */
enum replica_load_state { LOAD_FREE, LOAD_WANTED, LOAD_READING, LOAD_READ,
                          LOAD_USED };
struct replica_load {
  struct wal_load wal;
  struct replica *replica;
  uint64_t ticket;         /* ticket of the LOAD effect */
  enum replica_load_state state;
};

void replica_load_start (struct replica *replica,
                         const struct raft_effect *effect);
struct replica_load *replica_load_find (struct replica *replica,
                                        uint64_t ticket);
/* Returns the log read with this ticket, and keeps its entries in memory until
** replica_load_release. */
struct replica_load *replica_load_use (struct replica *replica,
                                       uint64_t ticket);
void replica_load_release (struct replica_load *load);
/* Starts a read that the engine has not requested. */
void replica_log_read (struct replica *replica, struct wal_load *load);
bool replica_process_loads (struct replica *replica);

#endif
