/* SPDX-License-Identifier: MIT
**
** state.h - the fields of a request to the machine that concern taking a
** snapshot beside commands, and comparing states. A machine may ignore them. */

#ifndef RAFT_PORT_STATE_H
#define RAFT_PORT_STATE_H

#include "base/types.h"

/* What it means if two members have different hashes of their states. These
** numbers are part of the wire protocol. */
enum machine_evidence {
  MACHINE_EVIDENCE_NONE, /* there is no hash */
  /* The states differ, or the machine saves equal states in different ways. */
  MACHINE_EVIDENCE_WEAK,
  MACHINE_EVIDENCE_STRONG /* the states differ */
};

/* What MACHINE_PULL means if it returns no bytes. */
enum machine_progress {
  MACHINE_AT_END,
  MACHINE_WORKING, /* ask again at once; other requests may come first */
  MACHINE_WAITING  /* another process works: ask again a little later */
};

/* What MACHINE_DIGEST returns. A view other than the hash is appended to
** 'bytes' as one value; 'message' then names the place in the code to look at.
** No view halts the machine. RAFT_EAPPLY_FAILED: there is no such view, or the
** machine has reached a limit while it made the view. */
enum machine_view {
  MACHINE_VIEW_HASH,
  /* The result of digest(), or else of snapshot(). 'message' points to
  ** apply(). */
  MACHINE_VIEW_STATE,
  /* The fields of the instance. 'message' points to snapshot(). */
  MACHINE_VIEW_FIELDS
};

struct machine_state_request {
  /* SNAPSHOT, set by the real runtime: commands should not wait. The machine
  ** may fork, and PULL may return no bytes before the end. */
  bool in_background;
  /* SNAPSHOT: the last PULL should set 'evidence' and the request's 'hash'. */
  bool is_compared;
  enum machine_view view;         /* DIGEST */
  enum machine_progress progress; /* set by PULL */
  enum machine_evidence evidence; /* set by the last PULL */
  /* Set by the last PULL with weak evidence: the hash that the state has after
  ** one restore, and keeps after another. 0: there is no such hash. */
  uint64_t restored_hash;
  bool is_forked;                 /* set by SNAPSHOT */
  /* Set by a PULL that fails: the child process was lost. The next snapshot is
  ** taken without forking. */
  bool should_retry;
  /* Set by DIGEST with a view: equal states answer queries equally. */
  bool is_sandboxed;
};

#endif
