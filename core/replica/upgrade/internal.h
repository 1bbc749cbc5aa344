/* SPDX-License-Identifier: MIT
**
** internal.h - private declarations of the module that upgrades machine code.
** In an upgrade, the leader appends a VERSION entry with the new code, each
** member converts its state to that code, and the leader appends a SWITCH entry
** that accepts or rejects the version (upgrade.h). Version 1, the first code in
** the log, needs no conversion and no SWITCH. If the comment on a struct begins
** with a file name, the code in that file maintains the struct. */

#ifndef RAFT_REPLICA_UPGRADE_INTERNAL_H
#define RAFT_REPLICA_UPGRADE_INTERNAL_H

#include "port/machine.h"
#include "replica/internal.h"
#include "replica/machine/start.h"
#include "replica/machine/versions.h"
#include "replica/members/peer.h"
#include "replica/replies/replies.h"
#include "replica/upgrade/upgrade.h"
#include "wire/machine_version.h"
#include "wire/upgrade.h"
#include "wire/value.h"

/* Interval at which a member repeats an upgrade message to the leader. */
#define UPGRADE_REPEAT_US (50 * RAFT_MILLISECOND)

enum upgrade_phase {
  CONVERT_IDLE,      /* the machine has the old state only */
  CONVERT_SAVING,    /* a snapshot is written, to allow a rollback */
  CONVERT_PREPARED,  /* the conversion was started, or failed to start */
  CONVERT_DISCARDED, /* the machine returns to the old state */
  CONVERT_SWITCHED   /* the machine changes to the new state */
};
enum upgrade_outcome { OUTCOME_OPEN, OUTCOME_YES, OUTCOME_NO };

/* convert.c: this member's part in an upgrade. */
struct upgrade_convert {
  enum upgrade_phase phase;
  /* Whether the entry after the VERSION entry accepts the upgrade; OUTCOME_OPEN
  ** until that entry is committed. */
  enum upgrade_outcome outcome;
  struct machine_request request;
  struct machine_entry entry;
  raft_time report_at;
};

/* What one member last told the leader about its code or its converted
** state. */
struct upgrade_report {
  raft_id member;
  uint64_t start; /* random id of the process that sent the report */
  uint64_t hash;
  struct wire_code_parts parts;
};
struct upgrade_reports {
  struct upgrade_report list[REPLICA_PEERS_MAX];
  uint32_t count;
};

/* first.c: state that is needed until machine version 1 is applied. */
struct upgrade_first {
  /* The leader's log has no machine version, so this member may apply entries
  ** with the source file that it was started with. */
  bool may_run_file;
  bool must_renew; /* reload.c: the state from before version 1 is discarded */
  raft_term term;                 /* the term that the fields below belong to */
  raft_time since;                /* when that term's leader became known */
  raft_time announce_at;          /* on the leader: the next transfer */
  struct upgrade_reports reports; /* on the leader: each member's code */
  /* On a follower, the leader's reason for not writing machine version 1
  ** yet. */
  struct raft_detail obstacle;
};

/* The recipient of the answer to an upgrade request. */
struct upgrade_caller {
  raft_id member; /* the member that forwarded the request, or 0 */
  uint64_t number;             /* identifies a forwarded request */
  struct replica_caller local; /* used if 'member' is 0 */
};

/* The parameters of an operator's upgrade request. */
struct upgrade_request {
  struct upgrade_caller caller;
  struct raft_slice code;
  uint64_t hash;
  uint64_t semantics;
  bool is_sandboxed;
  uint64_t replaces;                 /* expected current version; 0: any */
  bool closes_first;
  bool may_forward; /* a follower may pass the request on to the leader */
  raft_time timeout_us;
  struct wire_session_limits limits; /* 0: the limit is unchanged */
};

enum upgrade_stage {
  DECIDE_IDLE,
  DECIDE_ACCEPTED, /* VERSION has to be appended */
  DECIDE_TRYING,   /* the leader tries the code first (decide.c) */
  DECIDE_POLLING,  /* members convert their states */
  DECIDE_DECIDED,  /* SWITCH has to be appended */
  DECIDE_APPENDED
};

/* decide.c: the leader's part in an upgrade. */
struct upgrade_decide {
  enum upgrade_stage stage;
  struct upgrade_request request;
  raft_term term;
  raft_index index;              /* index of the VERSION entry */
  raft_time deadline;
  /* The leader could not append its decision (SWITCH) because of a full
  ** disk. */
  bool is_disk_full;
  bool is_preflight_due;
  bool is_compile_due; /* after the preflight */
  /* The background trial of the new code (decide.c) has succeeded. The trial
  ** checks that the new code can restore its own snapshots, so the leader skips
  ** that check when converting the leader's own state. */
  bool has_passed_preflight;
  struct upgrade_reports ready;
  /* Why the upgrade is rejected; empty if it is accepted. */
  char failure[320];
  /* The report of a member that failed to convert its state after the upgrade
  ** was accepted. */
  struct upgrade_report stopped;
  struct raft_detail stopped_why;
};

/* request.c: a request that this member has sent to the leader. */
struct upgrade_forward {
  bool is_pending;
  bool is_upgrade; /* otherwise one of the requests of the method 'forward' */
  raft_id leader;  /* the receiver */
  struct upgrade_caller caller;
  raft_term term;
  raft_time deadline;
  bool is_answered; /* the fields below hold the leader's answer */
  int status;
  raft_index index; /* The operator is answered once this index is applied. */
  size_t size;
  uint8_t answer[WIRE_UPGRADE_TEXT_MAX + 1];
};

struct upgrade_preflight {
  struct machine_request request;
  struct machine_entry entry;
  struct raft_slice code; /* keeps the code of the pending request alive */
  raft_time poll_at;
};

struct replica_upgrade {
  struct upgrade_convert convert;
  struct upgrade_first first;
  struct upgrade_decide decide;
  struct upgrade_forward forward;
  struct upgrade_preflight preflight;
  /* request.c: the ids of the latest forwarded requests, the newest first. */
  uint64_t received[16];
  /* status.c: the version that was active when the file was found to be new. */
  uint64_t new_file_at;
};

/* ---- reports.c -------------------------------------------------------- */
/* Sends an upgrade message to another member, with the current term. */
void replica_upgrade_send (struct replica *replica, raft_id to,
                           struct wire_upgrade_report *report);
/* Returns the random number that identifies a member's current process, or 0 if
** it is unknown. */
uint64_t replica_upgrade_start_of (const struct replica *replica, raft_id id);
void replica_reports_put (const struct replica *replica,
                          struct upgrade_reports *reports, raft_id from,
                          const struct wire_upgrade_report *report);
/* Returns a member's latest report, or NULL if the member has sent none since
** it last started. */
const struct upgrade_report *replica_reports_find (
  const struct replica *replica, const struct upgrade_reports *reports,
  raft_id member);
/* Answers an upgrade request, directly or through the member that forwarded it.
** 'answer' is the encoded result, or a zero-terminated message if 'status' is
** an error. */
void replica_upgrade_reply (struct replica *replica,
                            const struct upgrade_caller *caller, int status,
                            struct wire_view answer);
/* Answers an upgrade request with the error 'status' and the text 'why'. If
** 'why' is NULL or empty, the operator gets the standard text of 'status'. */
void replica_upgrade_refuse (struct replica *replica,
                             const struct upgrade_caller *caller, int status,
                             const char *why);

/* ---- reload.c --------------------------------------------------------- */

/* Reopens the machine and restores the newest snapshot. Call this only if no
** command has been applied since that snapshot. */
void replica_code_reload (struct replica *replica);
/* Discards the state from before version 1. Nothing uses the machine until
** replica_code_maybe_renew has opened it again. That function returns false
** while it has to wait. */
void replica_code_discard (struct replica *replica);
bool replica_code_maybe_renew (struct replica *replica);
/* Opens the machine with the proposed code, without a conversion. Used if the
** state that the machine keeps on disk is already converted. */
void replica_code_skip_ahead (struct replica *replica);

/* ---- convert.c -------------------------------------------------------- */
bool replica_process_convert (struct replica *replica);
raft_time replica_convert_deadline (const struct replica *replica);
/* Returns whether the member may apply 'next', the committed entry after a
** VERSION entry. If 'next' accepts the upgrade, the result is false until the
** machine has switched to the new code. */
bool replica_convert_admits (struct replica *replica, struct raft_slice next);
void replica_convert_cancel (struct replica *replica);

/* ---- first.c ---------------------------------------------------------- */
bool replica_process_first (struct replica *replica);
raft_time replica_first_deadline (const struct replica *replica);
/* Returns whether the member may use the code that its machine now runs to
** apply the log entries that precede machine version 1. */
bool replica_first_admits (const struct replica *replica);
void replica_first_on_report (struct replica *replica, raft_id from,
                              const struct wire_upgrade_report *report);
/* Checks whether anything prevents the leader from writing machine version 1 to
** the log. Returns 0 if nothing does, RAFT_EBUSY for a temporary obstacle, and
** RAFT_EUNSUPPORTED for any other. Describes the obstacle in *why unless 'why'
** is NULL. */
int replica_first_obstacle (const struct replica *replica,
                            struct raft_detail *why);
/* Returns whether commands and ticks cannot run, because they need a version
** and the leader's log has none. */
bool replica_first_blocks_commands (const struct replica *replica);
/* Appends a VERSION entry. Errors: those of replica_propose_now. */
int replica_version_propose (struct replica *replica,
                             struct wire_machine_version version);
/* On the leader: returns a voter whose code differs from the leader's, and has
** enough members to become version 1; or 0. It prefers one that answers. */
raft_id replica_majority_rival (const struct replica *replica);

/* ---- decide.c --------------------------------------------------------- */
/* Starts an upgrade. Takes ownership of the request's reference to the code. */
void replica_decide_start (struct replica *replica,
                           const struct upgrade_request *request);
bool replica_process_decide (struct replica *replica);
raft_time replica_decide_deadline (const struct replica *replica);
void replica_decide_on_report (struct replica *replica, raft_id from,
                               const struct wire_upgrade_report *report);
/* Abandons the upgrade. The operator gets the error 'refusal' if the leader has
** not appended the VERSION entry yet, and RAFT_EUNKNOWN otherwise. */
void replica_decide_abandon (struct replica *replica, int refusal);
void replica_preflight_on_code (struct replica *replica, raft_id from,
                                struct wire_view code);

/* ---- status.c --------------------------------------------------------- */
/* Returns the highest semantics of the sandbox that all
** members support; while a member holds the features, that of 2.0 or the one
** in use. */
uint64_t replica_upgrade_semantics (const struct replica *replica);
/* Answers a successful upgrade request with the number, index and hash of the
** version now in force. 'is_changed' is false if that version was already in
** force before the request. */
void replica_upgrade_answer (struct replica *replica,
                             const struct upgrade_caller *caller,
                             bool is_changed);

/* ---- request.c --------------------------------------------------------- */
/* Handles a forwarded request other than an upgrade, or the answer to one.
** Returns false if the report is neither. */
bool replica_forward_on_admin (struct replica *replica, raft_id from,
                               const struct wire_upgrade_report *report);
void replica_forward_on_request (struct replica *replica, raft_id from,
                                 const struct wire_upgrade_report *report);
void replica_forward_on_answer (struct replica *replica,
                                const struct wire_upgrade_report *report);
/* Ends the forwarded request, if one is pending, and answers its operator. The
** answer is RAFT_EUNKNOWN if the leader has not replied yet. */
void replica_forward_end (struct replica *replica);
void replica_process_forward (struct replica *replica);

#endif
