/* SPDX-License-Identifier: MIT
**
** limits.c - the limits with which a simulated member starts. */

#include "sim/member/limits.h"

#include "base/checksum.h"

/* The limits that touch what a member applies, stores or replays. */
#define VARIED_LIMITS(X)                                                       \
  X(sessions) X(session_bytes) X(session_expire_us) X(key_bytes)               \
  X(key_expire_us) X(apply_entries) X(apply_bytes) X(cached_bytes)             \
  X(snapshot_bytes) X(retained_entries) X(retained_bytes)

struct raft_limits sim_member_limits (const struct sim_member *member) {
  const struct sim_options *options = &member->sim->options;
  struct raft_limits limits = options->limits;
  uint64_t bits
    = raft_mix (raft_mix (options->seed + member->id) + member->process);
  if (options->varied_limits == 0 || member->process < options->varied_limits) {
    return limits;
  }
#define X(name)           \
  bits = raft_mix (bits); \
  limits.name *= 1 + bits % 3;
  VARIED_LIMITS (X)
#undef X
  return limits;
}
