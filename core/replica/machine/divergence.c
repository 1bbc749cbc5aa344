/* SPDX-License-Identifier: MIT
**
** divergence.c - finds and stops members whose results differ.
**
** Each member keeps a running hash of the results of all commands, its result
** hash. At regular indexes each follower sends this hash to the leader. The
** leader counts these hashes and its own, but ignores those of learners. If a
** majority of the voters has the same hash, the leader sends that hash back. A
** member with a different hash stops, after stepping down if it is the leader.
** While no hash has a majority, it is unknown which results are right: then
** all members keep serving, and the leader's status shows the divergence.
** standing.c decides whether a member reports its hashes.
**
**   follower ── hash at index 256 ──► leader ── hash of the majority ──► all */

#include <string.h>

#include "replica/inside.h"
#include "replica/log/log.h"
#include "replica/machine/inside.h"
#include "replica/members/members.h"

_Static_assert (DIGEST_SENT == WIRE_TRAIL_MAX, "a trail is sent as it is");

/* Sends the result hash in 'source' to member 'to'. 'trail' is sent too, unless
** it is NULL. A trail lists the values that the result hash had after each
** recent entry, up to source->index. The receiver uses the trail to find the
** first entry whose result differs. */
static void send_point (struct replica *replica, raft_id to,
                        const struct digest_point *source,
                        const struct digest_trail *trail) {
  struct wire_result_hash point;
  int status;
  point.term = replica->term;
  point.index = source->index;
  point.hash = source->hash;
  point.trail.data = trail == NULL ? NULL : trail->bytes;
  point.trail.size = trail == NULL ? 0 : (size_t)trail->count * 8;
  status = wire_result_hash_encode (replica_message_begin (replica),
                                    replica->options.group,
                                    replica->identity.member, to, &point);
  replica_message_send (replica, to, NET_NORMAL, status);
}

void replica_stop_diverged (struct replica *replica, raft_index first,
                            raft_index last, const char *why) {
  struct raft_event event;
  replica_trace (replica, RAFT_TRACE_DIVERGED, replica->identity.member, first,
                 last);
  if (replica->role == RAFT_LEADER) {
    memset (&event, 0, sizeof event);
    event.kind = RAFT_EVENT_STEP_DOWN;
    /* An error is ignored, because the member stops anyway. */
    (void)replica_step (replica, &event);
  }
  replica_stop (replica, RAFT_EDIVERGED, why);
}

static void stop_diverged (struct replica *replica,
                           const struct digest_difference *difference) {
  struct raft_detail why;
  if (difference->lo == difference->hi) {
    raft_fail (&why, RAFT_EDIVERGED,
               "the result of entry %llu differs from "
               "that of a majority: result hash %016llx here, %016llx there",
               (unsigned long long)difference->hi,
               (unsigned long long)difference->own,
               (unsigned long long)difference->other);
  } else {
    raft_fail (&why, RAFT_EDIVERGED,
               "results of the entries %llu to %llu "
               "differ from those of a majority",
               (unsigned long long)difference->lo,
               (unsigned long long)difference->hi);
  }
  replica_stop_diverged (replica, difference->lo, difference->hi, why.text);
}

/* Compares this member's result hash with the majority's ('verdict'), and stops
** the member if the hashes differ. */
static void accept_verdict (struct replica *replica,
                            const struct digest_point *verdict,
                            const struct digest_trail *trail) {
  const struct digest_point *own
    = replica_digest_point_at (&replica->machine->digest, verdict->index);
  if (own == NULL) {
    return;
  }
  if (own->hash != verdict->hash) {
    struct digest_difference difference = replica_digest_difference (
      &replica->machine->digest, trail);
    stop_diverged (replica, &difference);
  } else if (verdict->index > replica->machine->digest.compared) {
    replica->machine->digest.compared = verdict->index;
  }
}

/* A poll collects the hashes that members report for one index. The first call
** for a poll sends the majority's hash to all members that have reported
** theirs. Later calls send it only to 'newest', the member that has just
** reported. A member with a different hash also gets the poll's trail (see
** send_point), so that it can find the first entry that differs. */
static void report_verdict (struct replica *replica, struct digest_poll *poll,
                            raft_id newest) {
  struct digest_point verdict = { poll->index, poll->hash };
  uint32_t i;
  for (i = 0; i < poll->count; i++) {
    const struct replica_digest_report *report = &poll->reports[i];
    if (report->member != replica->identity.member
        && (!poll->is_reported || report->member == newest)) {
      send_point (replica, report->member, &verdict,
                  report->hash == poll->hash ? NULL : &poll->trail);
    }
  }
  poll->is_reported = true;
}

/* Called when voters disagree without a majority. Finds where results begin to
** differ, by comparing this member's per-entry hashes with another member's.
** 'newest' is the trail that a member has just reported. */
static void note_split (struct replica *replica, const struct digest_poll *poll,
                        const struct digest_trail *newest) {
  struct digest_difference difference = replica_digest_difference (
    &replica->machine->digest, newest);
  if (difference.own == difference.other) {
    /* The hashes that just arrived match ours, so use another member's. */
    difference = replica_digest_difference (&replica->machine->digest,
                                            &poll->trail);
  }
  if (difference.own == difference.other) {
    difference.lo = replica->machine->digest.compared + 1;
    difference.hi = poll->index;
  }
  replica->machine->digest.diverged = difference.hi;
  replica_trace (replica, RAFT_TRACE_DIVERGED, RAFT_ID_NONE, difference.lo,
                 difference.hi);
}

static void note_report (struct replica *replica, raft_id member,
                         const struct digest_point *point,
                         const struct digest_trail *trail) {
  bool was_diverged = replica_is_diverged (replica);
  struct digest_poll *poll = replica_digest_report (
    &replica->machine->digest, replica_voters (replica), member, point->index,
    point->hash);
  if (poll == NULL) {
    return;
  }
  replica_digest_store_trail (poll, point->hash, trail);
  if (!was_diverged && replica_is_diverged (replica)) {
    note_split (replica, poll, trail);
  }
  if (poll->state == DIGEST_DECIDED) {
    struct digest_point verdict = { poll->index, poll->hash };
    report_verdict (replica, poll, member);
    accept_verdict (replica, &verdict, &poll->trail);
  }
}

void replica_repeat_verdicts (struct replica *replica, raft_id member) {
  for (size_t i = 0; i < DIGEST_POINTS && replica->role == RAFT_LEADER; i++) {
    const struct digest_poll *poll = &replica->machine->digest.polls[i];
    if (poll->index != 0 && poll->state == DIGEST_DECIDED) {
      struct digest_point verdict = { poll->index, poll->hash };
      send_point (replica, member, &verdict, &poll->trail);
    }
  }
}

static void report_point (struct replica *replica,
                          const struct digest_point *point) {
  struct digest_trail trail;
  if (!replica_standing_may_vote (replica)) {
    return;
  }
  replica_digest_trail (&replica->machine->digest, point->index, &trail);
  if (replica->role == RAFT_LEADER) {
    note_report (replica, replica->identity.member, point, &trail);
  } else if (replica->leader != RAFT_ID_NONE) {
    send_point (replica, replica->leader, point, &trail);
  }
}

void replica_report_hash (struct replica *replica) {
  report_point (replica, replica_digest_point_at (&replica->machine->digest,
                                                  replica->machine->applied));
}

void replica_repeat_hashes (struct replica *replica) {
  for (size_t i = 0; i < DIGEST_POINTS && replica_is_running (replica); i++) {
    if (replica->machine->digest.points[i].index != 0) {
      report_point (replica, &replica->machine->digest.points[i]);
    }
  }
}

/* A new leader has not seen the hashes sent to its predecessor. */
void replica_report_hashes (struct replica *replica) {
  replica_digest_polls_clear (&replica->machine->digest);
  replica_repeat_hashes (replica);
}

/* The hashes of the other members stay, since their states have not changed. */
void replica_forget_hashes (struct replica *replica, raft_id member,
                            raft_index index) {
  if (replica_is_diverged (replica)) {
    replica_digest_retract (&replica->machine->digest, member, index);
  }
}

void replica_on_result_hash (struct replica *replica, raft_id from,
                             const struct wire_result_hash *hash) {
  struct digest_point point = { hash->index, hash->hash };
  struct digest_trail trail;
  if (hash->term != replica->term) {
    /* The sender will resend its hashes when it learns of a new leader. */
    return;
  }
  raft_assert (hash->trail.size <= sizeof trail.bytes);
  trail.last = hash->index;
  trail.count = (uint32_t)(hash->trail.size / 8);
  if (trail.count > 0) {
    memcpy (trail.bytes, hash->trail.data, hash->trail.size);
  }
  if (replica->role == RAFT_LEADER) {
    if (hash->index <= replica_last (replica)) {
      note_report (replica, from, &point, &trail);
    }
  } else if (from == replica->leader) {
    accept_verdict (replica, &point, &trail);
  }
}

bool replica_is_diverged (const struct replica *replica) {
  return replica_digest_is_split (&replica->machine->digest,
                                  replica_voters (replica));
}
