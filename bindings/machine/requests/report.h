/* SPDX-License-Identifier: MIT
**
** report.h - what a service says about itself in a report (port/report.h). */

#ifndef RAFT_BINDINGS_MACHINE_REQUESTS_REPORT_H
#define RAFT_BINDINGS_MACHINE_REQUESTS_REPORT_H

#include "bindings/machine/internal.h"

/* Pushes a field of the instance's class, and returns whether it is a function
** of the service library. A user's function of the same name must not be
** called, since it may change the state. */
bool machine_push_library_function (lua_State *L, const char *name);

/* Sets the fields about a service in 'report', which is zeroed. If that fails,
** the machine continues, and the fields stay as they are. */
void machine_report_service (struct lua_machine *self,
                             struct machine_report *report);

#endif
