/* SPDX-License-Identifier: MIT
**
** match.c - checks the match and next indexes that a leader keeps for its
** followers.
**
** When a leader searches for the last entry that it shares with a follower,
** each rejection must skip a whole term, not a single entry (Paper 5.3, end).
** Otherwise the leader may never bring a follower up to date after a long
** disconnection.
**
** For example, take two logs whose entries have these terms:
**
**   leader     1 1 1 2 2 5 5 5
**   follower   1 1 1 3 3 3
**
** The follower rejects a probe at index 8, and reports that its entry 6 has
** term 3. The leader goes back to its own last entry of term 3 or lower, which
** is entry 5. The next rejection leads to entry 3, where both logs agree. */

#include <string.h>

#include "sim/check/internal.h"

/* Checks that a follower really has the leader's entries up to the match index
** that the leader keeps for it. A follower in a later term is not checked. */
static void check_match_is_true (struct simulation *sim,
                                 const struct sim_member *member,
                                 const struct raft_status *status,
                                 const struct raft_member_status *peer) {
  const struct check_member *own = &sim->checks->members[member->id];
  const struct check_member *other = &sim->checks->members[peer->id];
  /* Skip a follower that is not running, because the checker may have missed
  ** its last event. Its acknowledgements were already verified when it sent
  ** them (check durable_ack). */
  if (other->term > status->term || peer->match > status->last
      || peer->match <= other->promised
      || !sim_member_is_up (sim->members[peer->id])) {
    return;
  }
  if (peer->match > other->last || peer->match > other->stable
      || other->log[peer->match].term != own->log[peer->match].term) {
    sim_violate (sim, "match_is_true",
                 "at leader %llu member %llu has match index %llu, but not "
                 "that entry",
                 (unsigned long long)member->id,
                 (unsigned long long)peer->id,
                 (unsigned long long)peer->match);
  }
}

/* The number of terms in the leader's log. */
static unsigned runs_of (const struct check_member *own) {
  unsigned runs = 1;
  for (raft_index index = own->base + 2; index <= own->last; index++) {
    runs += own->log[index].term != own->log[index - 1].term;
  }
  return runs;
}

/* A leader may lower a follower's next index once for each term in the leader's
** log, plus STEPS_FREE times. The extra steps allow for duplicated
** responses. */
#define STEPS_FREE 8

static void check_steps (struct simulation *sim, struct check_member *own,
                         const struct raft_status *status,
                         const struct raft_member_status *peer) {
  unsigned *steps = &own->steps[peer->id];
  bool is_back = peer->probing && peer->next < own->next[peer->id];
  *steps = is_back ? *steps + 1 : 0;
  own->next[peer->id] = peer->next;
  if (*steps > STEPS_FREE && *steps > STEPS_FREE + runs_of (own)) {
    sim_violate (sim, "probing",
                 "leader %llu of term %llu goes back %u times to find where "
                 "the log of member %llu agrees",
                 (unsigned long long)(own - sim->checks->members),
                 (unsigned long long)status->term, *steps,
                 (unsigned long long)peer->id);
  }
}

void sim_check_match (struct simulation *sim, struct sim_member *member,
                      const struct raft_status *status) {
  struct check_member *own = &sim->checks->members[member->id];
  if (own->match_term != status->term) {
    own->match_term = status->term;
    memset (own->match, 0, sizeof own->match);
    memset (own->next, 0, sizeof own->next);
    memset (own->steps, 0, sizeof own->steps);
  }
  for (uint32_t i = 0; i < status->member_count; i++) {
    const struct raft_member_status *peer = &status->members[i];
    raft_assert (peer->id <= SIM_MEMBERS_MAX);
    if (peer->match < own->match[peer->id]) {
      sim_violate (sim, "monotone",
                   "the match index of member %llu at leader %llu went back",
                   (unsigned long long)peer->id,
                   (unsigned long long)member->id);
    }
    if (peer->match >= peer->next || peer->match > status->last) {
      sim_violate (sim, "order",
                   "at leader %llu member %llu has match %llu, next %llu",
                   (unsigned long long)member->id,
                   (unsigned long long)peer->id,
                   (unsigned long long)peer->match,
                   (unsigned long long)peer->next);
    }
    if (peer->match > own->match[peer->id]) {
      if (own->got_late_message) {
        sim_violate (sim, "late_message",
                     "leader %llu counts a result of member %llu from an "
                     "earlier term", (unsigned long long)member->id,
                     (unsigned long long)peer->id);
      }
      check_match_is_true (sim, member, status, peer);
    }
    if (peer->match > 0) {
      own->known_incarnations
        = (uint16_t)(own->known_incarnations | 1u << peer->id);
    }
    own->match[peer->id] = peer->match;
    if (peer->next != own->next[peer->id]) {
      check_steps (sim, own, status, peer);
    }
  }
}
