/* SPDX-License-Identifier: MIT
**
** preflight.h - before an upgrade begins, the leader's machine tries the new
** code in the background (the machine request MACHINE_PREFLIGHT). This header
** is private to replica/upgrade. */

#ifndef RAFT_REPLICA_UPGRADE_PREFLIGHT_H
#define RAFT_REPLICA_UPGRADE_PREFLIGHT_H

#include "port/machine.h"
#include "wire/value.h"

struct replica;
struct upgrade_request;

struct upgrade_preflight {
  struct machine_request request;
  struct machine_entry entry;
  struct raft_slice code; /* keeps the code of the pending request alive */
  raft_time poll_at;
};

void replica_preflight_start (struct replica *replica,
                              const struct upgrade_request *upgrade,
                              bool only_compiles);
/* Sends code to the followers if it is slow to load. Returns whether it is. */
bool replica_preflight_send (struct replica *replica, struct wire_view code);
void replica_preflight_on_code (struct replica *replica, raft_id from,
                                struct wire_view code);
/* Returns the result of the trial, or RAFT_EBUSY while it is still running.
** *message explains any other error. */
int replica_preflight_poll (struct replica *replica, const char **message);
raft_time replica_preflight_deadline (const struct replica *replica);
void replica_preflight_cancel (struct replica *replica);

#endif
