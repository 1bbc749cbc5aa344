/* SPDX-License-Identifier: MIT
**
** schedule.h - a recorded run: its actions in order of time, and all its
** nonzero random decisions (see decision.h).
**
** Invariant: replaying a schedule with the options and the seed of the
**            recorded run gives the same trace hash. The seed is still needed
**            for the random numbers that members draw; they are not in the
**            schedule. */

#ifndef RAFT_SIM_SCHEDULE_SCHEDULE_H
#define RAFT_SIM_SCHEDULE_SCHEDULE_H

#include "sim/schedule/decision.h"

/* X(symbol, word in schedules) */
#define SIM_ACTIONS(X)                                                    \
  X(START, "start") X(CRASH, "crash") X(KILL, "kill") X(PAUSE, "pause")   \
  X(RESUME, "resume") X(WIPE, "wipe") X(ROT, "rot") X(CUT, "cut")         \
  X(MEND, "mend") X(PARTITION, "partition") X(JOIN, "join")               \
  X(HEAL, "heal") X(RESET, "reset") X(FAIL, "fail")                       \
  X(FAIL_MEMORY, "fail_memory") X(SLOW, "slow") X(FILL, "fill")           \
  X(JUMP, "jump") X(DRIFT, "drift") X(SLOW_LINK, "slow_link")             \
  X(LIE, "lie") X(MEMBERS, "set_members") X(TRANSFER, "transfer")         \
  X(SNAPSHOT, "snapshot") X(INVOKE, "invoke") X(SET, "set")               \
  X(SETTLE, "settle") X(SET_BACK, "set_back") X(UPGRADE, "upgrade")       \
  X(SHORT_MEMORY, "short_memory")

enum sim_action_kind {
  SIM_ACTION_NONE = 0,
#define X(symbol, word) SIM_ACTION_##symbol,
  SIM_ACTIONS (X)
#undef X
  SIM_ACTION_KINDS
};

enum sim_rot { SIM_ROT_FLIP, SIM_ROT_SHORT, SIM_ROT_GONE };

struct sim_action {
  raft_time time;      /* since the start of the run */
  /* number of events in the same microsecond that precede the action */
  uint32_t after;
  enum sim_action_kind kind;
  /* member or client, from 1. For MEMBERS, TRANSFER and UPGRADE 0 stands for
  ** the current leader */
  uint32_t target;
  /* sets of members: bit i is member i, bit 0 all clients. For MEMBERS 'from'
  ** has the voters and 'to' the learners */
  uint32_t from;
  uint32_t to;
  /* The meaning depends on 'kind'. Some kinds store an enum sim_keep, sim_rot,
  ** sim_operation_kind or sim_shortage. For others it is a flag, where 1 means:
  ** fail the state machine instead of the disk (FAIL), jump backwards (JUMP),
  ** run slower (DRIFT), start ignoring syncs (LIE), or close the old state
  ** first (UPGRADE). */
  unsigned how;
  /* depending on 'kind': microseconds, bytes, the Nth request, the number of a
  ** file, or the value of an option */
  uint64_t value;
  /* depending on 'kind': a count, a position in a file, or a deadline */
  uint64_t more;
  /* a command, code, or the name of an option; owned by the schedule */
  uint8_t *bytes;
  size_t size;
};

struct sim_recorded_decision {
  uint64_t key; /* kind << 56 | code of the subject */
  uint64_t value;
};

struct sim_schedule {
  struct sim_action *actions;
  size_t action_count;
  size_t action_capacity;
  struct sim_recorded_decision *decisions;
  size_t decision_count;
  size_t decision_capacity;
  /* maps each decision's key to its value; built by the first
  ** sim_schedule_find */
  struct sim_map by_key;
  bool is_mapped;
};

RAFT_HIDDEN_BEGIN

/* Returns NULL when out of memory. If a later call runs out of memory, an
** assertion ends the run. */
struct sim_schedule *sim_schedule_new (void);
void sim_schedule_free (struct sim_schedule *schedule); /* NULL is ignored */

/* Adds a copy of the action and of its bytes. */
void sim_schedule_add_action (struct sim_schedule *schedule,
                              const struct sim_action *action);
void sim_schedule_add_decision (struct sim_schedule *schedule,
                                enum sim_decision_kind kind,
                                struct sim_subject subject,
                                uint64_t value);
/* The recorded outcome, or 0 when none is recorded. No decision may be added
** after the first call. */
uint64_t sim_schedule_find (struct sim_schedule *schedule,
                            enum sim_decision_kind kind,
                            struct sim_subject subject);

RAFT_HIDDEN_END

#endif
