/* SPDX-License-Identifier: MIT
**
** limit.c - default limits, and setting a limit by name. */

#include "base/limit.h"

#include <string.h>

#include "base/error.h"

void raft_limits_default (struct raft_limits *limits) {
#define X(name, value, unit, reason) limits->name = (value);
  RAFT_LIMITS (X)
#undef X
  limits->has_set_percent = false;
  limits->has_set_work = false;
  limits->has_set_stall = false;
  limits->has_set_margin = false;
}

int raft_limits_set (struct raft_limits *limits, const char *name,
                     uint64_t value) {
  bool is_percent = strcmp (name, "snapshot_percent") == 0;
  bool is_bytes = strcmp (name, "snapshot_bytes") == 0;
  if (strcmp (name, "snapshot_work_us") == 0) {
    limits->has_set_work = true;
  } else if ((is_percent || is_bytes) && !limits->has_set_work) {
    limits->snapshot_work_us = 0;
  }
  if (is_percent) {
    limits->has_set_percent = true;
  } else if (is_bytes && !limits->has_set_percent) {
    limits->snapshot_percent = 0;
  }
  limits->has_set_stall |= strcmp (name, "sync_stall_us") == 0
                           || strcmp (name, "apply_stall_us") == 0;
  limits->has_set_margin |= strcmp (name, "slow_margin_us") == 0;
#define X(field, standard, unit, reason) \
  if (strcmp (name, #field) == 0) {      \
    limits->field = value;               \
    return RAFT_OK;                      \
  }
  RAFT_LIMITS (X)
#undef X
  return RAFT_ENOT_FOUND;
}
