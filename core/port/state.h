/* SPDX-License-Identifier: MIT
**
** state.h - the fields of a machine request that are used to take snapshots in
** the background and to compare the states of members. A machine may ignore
** these fields. SNAPSHOT, PULL and DIGEST are the operations of port/machine.h;
** 'bytes', 'hash' and 'message' are fields of the request. The last PULL is the
** one that reaches the end of a snapshot. */

#ifndef RAFT_PORT_STATE_H
#define RAFT_PORT_STATE_H

#include "base/types.h"

/* What can be concluded when the state hashes of two members differ. These
** numbers are part of the wire protocol. */
enum machine_evidence {
  MACHINE_EVIDENCE_NONE, /* there is no hash */
  /* Either the states differ, or they are equal but the machine encodes the
  ** states differently in its snapshots. */
  MACHINE_EVIDENCE_WEAK,
  MACHINE_EVIDENCE_STRONG /* the states differ */
};

/* The reason why a MACHINE_PULL request returned no bytes. */
enum machine_progress {
  MACHINE_AT_END,
  /* The next bytes of the snapshot are not encoded yet. Repeat PULL without a
  ** delay; other requests may run in between. */
  MACHINE_WORKING,
  /* A child process is producing the snapshot. Repeat PULL after a short
  ** delay. */
  MACHINE_WAITING
};

/* Selects what MACHINE_DIGEST returns. Except for MACHINE_VIEW_HASH, the
** result is appended to 'bytes' as one value. The machine then also sets
** 'message' to the source location of one of its methods. If members return
** different values, that method is the likely cause. The request fails with
** RAFT_EAPPLY_FAILED if the machine cannot provide the selected view, or
** reaches a limit while computing it. The machine keeps running after such a
** failure. */
enum machine_view {
  MACHINE_VIEW_HASH,
  /* The result of the machine's digest(), or of snapshot() if there is no
  ** digest(). 'message' is the source location of apply(). */
  MACHINE_VIEW_STATE,
  /* The fields of the machine instance. 'message' is the source location of
  ** snapshot(). */
  MACHINE_VIEW_FIELDS,
  /* The result of snapshot(), or the fields if that is a function. */
  MACHINE_VIEW_SNAPSHOT
};

struct machine_state_request {
  /* Asks the machine not to make commands wait for a snapshot. The real runtime
  ** always sets this flag. The machine may then fork, and a PULL that returns
  ** no bytes need not mean that the snapshot is complete (see 'progress'). */
  bool in_background;
  /* SNAPSHOT: this state will be compared with that of other members, so the
  ** last PULL should set 'evidence' and the request's 'hash'. */
  bool is_compared;
  /* SNAPSHOT: the state hashes of members have differed before, so the machine
  ** should compute 'restored_hash' even if commands have to wait meanwhile. */
  bool must_normalise;
  /* SNAPSHOT: the member can do without this snapshot. It fails if a restore is
  ** known to change the state. If it halts a sandboxed machine, that machine is
  ** only spoiled, and sets 'has_halted'. */
  bool is_optional;
  bool has_halted;
  /* Set by SNAPSHOT: how long commands had to wait for a copy of the state. */
  raft_time pause_us;
  enum machine_view view;         /* input of DIGEST */
  enum machine_progress progress; /* set by PULL */
  enum machine_evidence evidence; /* set by the last PULL */
  /* A hash with which members can compare equal states that the machine encodes
  ** differently. The last PULL sets this field if 'evidence' is
  ** MACHINE_EVIDENCE_WEAK. To compute it, the machine restores the snapshot as
  ** a test, and hashes the restored state. The field is 0 if saving and
  ** restoring that state once more gives yet another hash. */
  uint64_t restored_hash;
  bool is_forked;                 /* set by SNAPSHOT */
  /* Set by a PULL that failed because the child process that encodes the
  ** snapshot died. The next snapshot is taken without forking. */
  bool should_retry;
  /* Set by DIGEST for views other than the hash. True if the machine runs in
  ** the sandbox, where equal states give equal answers to queries. */
  bool is_sandboxed;
  /* Set by a DIGEST that failed because no method returns the state. */
  bool lacks_method;
};

#endif
