/* SPDX-License-Identifier: MIT
**
** limits.h - the limits with which a simulated member starts. */

#ifndef RAFT_SIM_MEMBER_LIMITS_H
#define RAFT_SIM_MEMBER_LIMITS_H

#include "sim/member/member.h"

/* Returns the limits of the member's current process. With the option
** 'varied_limits', they differ between members and between starts, as an
** operator's options can. They depend on the seed alone, so they replay. */
struct raft_limits sim_member_limits (const struct sim_member *member);

#endif
