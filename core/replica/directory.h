/* SPDX-License-Identifier: MIT
**
** directory.h - creating the data directory of a member, before it first runs.
** The code is in members/bootstrap.c. */

#ifndef RAFT_REPLICA_DIRECTORY_H
#define RAFT_REPLICA_DIRECTORY_H

#include "wal/wal.h"
#include "wire/configuration.h"

/* Creates the directory of member 'id' of the cluster's initial configuration,
** 'value'. Always calls 'done' once. After a failure, 'done' receives the error
** and its explanation. Errors: RAFT_EINVALID, and those of wal_init. */
int replica_init (const struct wal_options *options, raft_id id,
                  const struct wire_configuration *value,
                  void (*done) (void *owner, int status,
                                const struct raft_detail *detail));

/* Creates the directory of a member that joins later, with the unused id 'id'.
** 'first' is the cluster's first log entry, which this function copies. Calls
** 'done' like replica_init.
** Errors: RAFT_EMALFORMED, and those of replica_init. */
int replica_join (const struct wal_options *options, raft_id id,
                  struct raft_slice first,
                  void (*done) (void *owner, int status,
                                const struct raft_detail *detail));

#endif
