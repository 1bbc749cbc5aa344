/* SPDX-License-Identifier: MIT
**
** state.h - the fields of a machine request that are used to take snapshots in
** the background and to compare the states of members. A machine may ignore
** these fields. */

#ifndef RAFT_PORT_STATE_H
#define RAFT_PORT_STATE_H

#include "base/types.h"

/* What can be concluded when the state hashes of two members differ. These
** numbers are part of the wire protocol. */
enum machine_evidence {
  MACHINE_EVIDENCE_NONE, /* there is no hash */
  /* The states differ, or the machine saves equal states in different ways. */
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
** result is appended to 'bytes' as one value. 'message' is then set to the
** source location of the machine's method that is the likely cause if members
** return different values. Computing a view never halts the machine. The
** request fails with RAFT_EAPPLY_FAILED if the machine lacks the view, or
** reaches a limit while computing it. */
enum machine_view {
  MACHINE_VIEW_HASH,
  /* The result of the machine's digest(), or of snapshot() if there is no
  ** digest(). 'message' is the source location of apply(). */
  MACHINE_VIEW_STATE,
  /* The fields of the machine instance. 'message' is the source location of
  ** snapshot(). */
  MACHINE_VIEW_FIELDS
};

struct machine_state_request {
  /* Asks the machine not to make commands wait for a snapshot. The real runtime
  ** always sets this flag. The machine may then fork, and a PULL that returns
  ** no bytes need not mean that the snapshot is complete (see 'progress'). */
  bool in_background;
  /* SNAPSHOT: this state will be compared with that of other members, so the
  ** last PULL should set 'evidence' and the request's 'hash'. */
  bool is_compared;
  /* SNAPSHOT: members have seen different hashes, so 'restored_hash' is needed
  ** even if commands have to wait while it is computed. */
  bool must_normalise;
  /* Input of SNAPSHOT: if this limit is not 0 and the machine expects to pause
  ** commands for longer, it may decline the snapshot with RAFT_EBUSY. It still
  ** sets 'evidence', which tells the member whether to expect state hashes. */
  raft_time pause_limit_us;
  raft_time pause_us; /* set by SNAPSHOT, declined or not: the expected pause */
  enum machine_view view;         /* input of DIGEST */
  enum machine_progress progress; /* set by PULL */
  enum machine_evidence evidence; /* set by the last PULL */
  /* The hash of the state after it has been restored from the snapshot,
  ** provided that a second save and restore leaves this hash unchanged;
  ** otherwise 0. The last PULL sets this field with MACHINE_EVIDENCE_WEAK, so
  ** that members can compare states that the machine saves in different
  ** ways. */
  uint64_t restored_hash;
  bool is_forked;                 /* set by SNAPSHOT */
  /* Set by a PULL that failed because the child process that encodes the
  ** snapshot died. The next snapshot is taken without forking. */
  bool should_retry;
  /* Set by DIGEST for views other than the hash. True if the machine runs in
  ** the sandbox, where equal states give equal answers to queries. */
  bool is_sandboxed;
};

#endif
