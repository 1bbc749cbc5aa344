/* SPDX-License-Identifier: MIT
**
** machine.h - a member's state machine with simulated delays and failures.
**
** All requests are performed in the order of their submission. By default the
** state machine is a key-value store, the "register machine". It stores with
** each value the index of the entry that wrote the value, so that the checks
** can compare reads and writes by index:
**   ["set", key, value, …]  -> index      (… is padding)
**   ["get", key]            -> [value, index], or [nil, 0] before any write */

#ifndef RAFT_SIM_MEMBER_MACHINE_H
#define RAFT_SIM_MEMBER_MACHINE_H

#include "port/machine.h"
#include "sim/simulation.h"
#include "wire/rpc.h"

struct sim_machine {
  struct port_machine port;
  struct sim_member *member;
  struct machine *machine;          /* the machine of the running process */
  struct machine *database;         /* outlives the process; or NULL */
  /* pending, oldest first; linked through 'runtime_data' */
  struct machine_request *first;
  struct machine_request *last;
  raft_time busy_until;
  raft_time entry_time; /* of the last entry that was applied */
  uint64_t dies_in; /* 1: the next request fails, 2: the one after; 0: none */
  bool is_stalled;  /* no request is performed; survives restarts */
  /* which upgrades run out of memory (enum sim_shortage); survives restarts */
  unsigned shortage;
  /* a fault has removed or renamed the member's local machine file, so the
  ** checks allow the member to stop with RAFT_EMACHINE */
  bool lacks_file;
  /* The answer to the last request for an upgrade (admin_request.c). */
  uint32_t upgrade_id;
  bool has_upgrade_answer;
  int upgrade_status;
  struct raft_detail upgrade_text;
  /* The answer to the last request for a snapshot or another order. */
  bool has_order_answer;
  int order_status;
  struct raft_detail order_text;
};

struct sim_command {
  bool is_set;         /* a set, otherwise a get */
  struct wire_view key;
  struct wire_view value; /* only for a set */
};

void sim_machine_init (struct sim_machine *machine,
                       struct sim_member *member);
/* Makes a new state machine for a new process. Returns RAFT_OK or RAFT_ENOMEM.
** */
int sim_machine_start (struct sim_machine *machine);
/* Frees the state machine, unless it is a database, and drops pending requests.
** */
void sim_machine_end (struct sim_machine *machine);
void sim_machine_free (struct sim_machine *machine);
/* Performs the oldest pending request, or makes it fail. 'number' identifies
** the request (sim_subject.code); a hash of 'number' and the seed decides
** whether the request fails at random. */
void sim_machine_step (struct sim_machine *machine, uint64_t number);

/* Makes a register machine. With 'has_code' it reports source code, as a Lua
** machine does, which the cluster logs as version 1. Returns NULL when out of
** memory. */
struct machine *sim_register_new (bool has_code);
/* Makes a register machine that stands for one with its own files: when it is
** opened again, it keeps its state, and reports the index of its last write. */
struct machine *sim_database_new (void);

/* Decodes a command or query of the register machine. The views in 'command'
** point into 'data'. Returns RAFT_OK or RAFT_EINVALID. */
int sim_command_parse (const uint8_t *data, size_t size,
                       struct sim_command *command);

#endif
