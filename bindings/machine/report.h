/* SPDX-License-Identifier: MIT
**
** report.h - what a service says about itself in a report (port/report.h). */

#ifndef RAFT_BINDINGS_MACHINE_REPORT_H
#define RAFT_BINDINGS_MACHINE_REPORT_H

#include "bindings/machine/state.h"

RAFT_HIDDEN_BEGIN

/* Sets the fields about a service in 'report', which is zeroed. If that fails,
** the machine continues, and the fields stay as they are. */
void machine_report_service (struct lua_machine *self,
                             struct machine_report *report);

RAFT_HIDDEN_END

#endif
