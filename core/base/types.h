/* SPDX-License-Identifier: MIT
**
** types.h - the basic number types of Raft.
**
** Invariant: ids, terms, indexes and times stay below 2^53, so that every Lua
** version and LuaJIT can represent them exactly. */

#ifndef RAFT_BASE_TYPES_H
#define RAFT_BASE_TYPES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef uint64_t raft_id;    /* a member, from 1; 0: none */
typedef uint64_t raft_term;  /* from 1; 0: before the first term */
typedef uint64_t raft_index; /* index of a log entry, from 1; 0: none */
typedef uint64_t raft_time;  /* in microseconds, up to RAFT_TIME_MAX */

#define RAFT_ID_NONE ((raft_id)0)
#define RAFT_INDEX_MAX (((uint64_t)1 << 53) - 1)
#define RAFT_TIME_MAX (((uint64_t)1 << 53) - 1) /* also means "never" */

#define RAFT_MILLISECOND ((raft_time)1000)
#define RAFT_SECOND ((raft_time)1000000)

#endif
