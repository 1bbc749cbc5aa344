/* SPDX-License-Identifier: MIT
**
** difference.h - the first place at which two values differ, as text. */

#ifndef RAFT_SIM_TRACE_DIFFERENCE_H
#define RAFT_SIM_TRACE_DIFFERENCE_H

#include "base/error.h"
#include "wire/rpc.h"

/* Compares two values in canonical MessagePack encoding. Returns false if they
** are equal. Otherwise writes a text such as
**   dead[3].why is "late", not "no"
** Here dead[3].why is the path to the difference, "late" is the value in 'own',
** and "no" is the value in 'other'. If the path does not start with a field
** name, the text 'root' is put in front of it, as in state[3]. */
bool sim_value_difference (struct wire_view own, struct wire_view other,
                           const char *root, struct raft_detail *text);

#endif
