/* SPDX-License-Identifier: MIT
**
** report.h - asks the machine for its report (port/report.h) once a second,
** unless it has been idle, and logs the warnings that follow from it. */

#ifndef RAFT_UV_REPORT_H
#define RAFT_UV_REPORT_H

#include "base/error.h"
#include "port/report.h"

struct machine_request;
struct real_server;

struct real_report {
  struct machine_report latest; /* what the status shows */
  bool is_fresh;                /* the machine has done nothing since */
  bool is_pending;              /* the machine's thread is making a report */
  /* The member has applied this index, or will, before its state tells anything
  ** about today's limits. 0: not known yet. */
  raft_index present;
  bool is_of_present;           /* the pending report will be of such a state */
  struct machine_request *held; /* is done once the pending report is */
  raft_time rests_until;        /* no report begins before this time */
  struct raft_detail advice;    /* the last one logged about the limit bytes */
};

/* Begins a report, if one is due. */
void real_report_check (struct real_server *server);
/* Completes a request that the machine has performed. The switch to another
** version first waits for a report, so that the status of a member never pairs
** a version with the usage and the limits of the one before. */
void real_report_complete (struct real_server *server,
                           struct machine_request *request);

#endif
