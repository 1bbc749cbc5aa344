/* SPDX-License-Identifier: MIT
**
** version.c - which features and protocol a simulated member has. */

#include "sim/member/version.h"

#include "sim/check/check.h"

struct wire_version sim_member_build (const struct sim_member *member) {
  const struct sim_options *sim = &member->sim->options;
  struct wire_version version = wire_version_of_format (sim->format);
  /* Runs get these only through the option 'features', for the reason given
  ** below. */
  version.features
    &= ~(uint64_t)(WIRE_FEATURE_RANDOM_SESSIONS | WIRE_FEATURE_MAJORITY);
  if (sim->idle_after_us == 0) {
    /* Announce WIRE_FEATURE_IDLE (fewer heartbeats in an idle cluster) only in
    ** runs that use it. The hash of a run's trace covers the greetings, so
    ** announcing the feature in all runs would change the recorded hashes. */
    version.features &= ~(uint64_t)WIRE_FEATURE_IDLE;
  }
  if (member->process <= 1 && ((sim->older >> member->id) & 1) != 0) {
    version.features = 0;
  } else if (sim->features != 0) {
    version.protocol++; /* the previous protocol remains supported */
    version.features |= sim->features;
  }
  return version;
}

bool sim_member_may_lack_features (const struct simulation *sim,
                                   raft_id member) {
  return member > sim->options.members;
}

bool sim_member_lacks_features (const struct sim_member *member) {
  const struct simulation *sim = member->sim;
  return sim_member_may_lack_features (sim, member->id)
         && (sim->checks->agreed & ~sim_member_build (member).features) != 0;
}
