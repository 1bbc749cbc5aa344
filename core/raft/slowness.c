/* SPDX-License-Identifier: MIT
**
** slowness.c - detects that this member is much slower than a majority.
**
** A member samples how long a command would wait for its process, its disk, its
** machine and its links. The member is slow if one of these delays is often
** three times the delay that a majority of other voters reports.
**
** A slow leader transfers leadership. A slow member reports the backlog of a
** member that replays its log. So older releases, too, rank it last as a
** successor (successor.c), and ignore its priority (priority.c).
**
** Three things keep leadership from moving back and forth:
** - Distance is not slowness. Only the growth of a round trip counts, and a
**   transfer must save more than the clients' way to another member.
** - A delay that came with a transfer is no reason for the next transfer. The
**   load causes that delay, or an operator has chosen it.
** - After each hand-over, a member must be slow for longer before the next. */

#include "raft/slowness.h"

#include <string.h>

#include "raft/state.h"

/* A prime, so that the samples meet every phase of a periodic pause. */
#define SAMPLE_US (47 * RAFT_MILLISECOND)
#define SAMPLES 10 /* in a window */
#define WINDOW_US (SAMPLES * SAMPLE_US)
#define SPAN_US (RAFT_WINDOWS * WINDOW_US)
#define JUDGED 5   /* a member judges itself by its fifth worst window */
#define REPORTED 2 /* it reports its second worst window */
#define FACTOR 3
#define PATIENCE_US (15 * RAFT_SECOND) /* before the second hand-over */
#define QUIET_US (60 * RAFT_SECOND)    /* an earlier relapse logs no warning */
#define MEMORY_US (3600 * RAFT_SECOND) /* until past slowness is forgotten */

/* A paused process shows in the later gauges too, so it comes first. */
enum part { PROCESS, DISK, MACHINE, LINKS };
static const enum raft_reason part_names[RAFT_GAUGES] = {
  RAFT_REASON_PROCESS, RAFT_REASON_DISK, RAFT_REASON_MACHINE, RAFT_REASON_LINKS
};

static raft_time shorter (raft_time a, raft_time b) { return a < b ? a : b; }
static raft_time longer (raft_time a, raft_time b) { return a > b ? a : b; }

/* ---- judging ------------------------------------------------------------ */

static raft_time nth_worst (const struct raft_gauge *gauge, uint32_t n) {
  raft_time sorted[RAFT_WINDOWS] = { 0 };
  for (uint32_t i = 0; i < RAFT_WINDOWS; i++) {
    raft_quorum_insert (sorted, i, gauge->means_us[i]);
  }
  return sorted[RAFT_WINDOWS - n];
}

static raft_time delay_of (const struct raft *raft, raft_id other) {
  const struct raft_report *report = raft_report_of (raft, other);
  if (report == NULL || other == raft->options.id) {
    return RAFT_TIME_MAX;
  }
  return longer (report->sync_us, report->backlog_us) + report->round_trip_us;
}

/* Returns the delay of the fastest majority without this member, or
** RAFT_TIME_MAX if there is none. */
static raft_time delay_of_majority (const struct raft *raft) {
  const struct raft_id_set *voters = &raft->membership.latest.voters;
  raft_time sorted[RAFT_MEMBERS_MAX] = { RAFT_TIME_MAX };
  for (uint32_t i = 0; i < voters->count; i++) {
    raft_quorum_insert (sorted, i, delay_of (raft, voters->ids[i]));
  }
  return sorted[voters->count / 2];
}

/* Delays count only up to RAFT_REPLAYING_US, which a slow member reports. So no
** member is slow in comparison with a slow one. */
static bool exceeds (const struct raft *raft, raft_time own, raft_time other) {
  return other < own
         && shorter (own, RAFT_REPLAYING_US)
              > FACTOR * other + 2 * raft->slowness.distance_us
                  + raft->options.limits.slow_margin_us;
}

static void become_slow (struct raft *raft, unsigned part, raft_time delay_us) {
  struct raft_slowness *slow = &raft->slowness;
  if (raft->now >= slow->until) {
    slow->since = raft->now;
  }
  if (slow->until == 0 || raft->now >= slow->until + QUIET_US) {
    raft_trace_event (raft, SLOW, part_names[part], delay_us);
  }
  if (raft->now >= longer (slow->until, raft->took_over) + MEMORY_US) {
    slow->patience_us = slow->accepted_us = 0;
  }
  slow->until = raft_time_after (raft, SPAN_US);
  slow->part = part;
  slow->delay_us = delay_us;
}

/* Returns the delay that the gauge shows both in this window and often. */
static raft_time end_window (struct raft_gauge *gauge) {
  raft_time *means = gauge->means_us;
  if (gauge->samples == 0) {
    return 0;
  }
  memmove (means + 1, means, (RAFT_WINDOWS - 1) * sizeof *means);
  means[0] = gauge->sum_us / gauge->samples;
  gauge->sum_us = gauge->samples = 0;
  return shorter (means[0], nth_worst (gauge, JUDGED));
}

static void judge (struct raft *raft) {
  struct raft_slowness *slow = &raft->slowness;
  raft_time others = delay_of_majority (raft), found = 0, worst = 0;
  unsigned cause = PROCESS;
  if (others != RAFT_TIME_MAX
      && (slow->distance_of != raft->membership.latest_index
          || raft->timing.own.round_trip_us < slow->distance_us)) {
    slow->distance_of = raft->membership.latest_index;
    slow->distance_us = raft->timing.own.round_trip_us;
  }
  for (unsigned part = 0; part < RAFT_GAUGES; part++) {
    raft_time own = end_window (&slow->gauges[part]);
    worst = longer (worst, nth_worst (&slow->gauges[part], REPORTED));
    if (raft->now - raft->took_over < SPAN_US) {
      slow->accepted_us = longer (slow->accepted_us, own);
    }
    if (own > FACTOR * found && exceeds (raft, own, others)) {
      found = own;
      cause = part;
    }
  }
  if (found != 0) {
    become_slow (raft, cause, found);
  }
  /* More would change no verdict, but disturb the choice of a successor. */
  slow->reported_us = shorter (worst, RAFT_REPLAYING_US / FACTOR);
  slow->applied = raft->applied;
}

/* ---- sampling ----------------------------------------------------------- */

void raft_slowness_on_work (struct raft *raft) {
  raft->slowness.worked = raft->now;
  if (raft->slowness.due == 0 && raft->options.detects_slowness
      && raft->membership.latest.voters.count >= 3) {
    raft->slowness.due = raft_time_after (raft, SAMPLE_US);
  }
}

void raft_slowness_on_apply (struct raft *raft) {
  raft->slowness.batch_began = raft->now;
  raft_slowness_on_work (raft);
}

void raft_slowness_on_applied (struct raft *raft) {
  raft->slowness.batch_us = raft->now - raft->slowness.batch_began;
}

raft_time raft_slowness_deadline (const struct raft *raft) {
  if (raft->slowness.due == 0 || raft->idle.is_idle) {
    return RAFT_TIME_MAX;
  }
  return longer (raft->slowness.due, raft->idle.ended);
}

static void add (struct raft_gauge *gauge, uint64_t count, raft_time mean_us) {
  gauge->samples += count;
  gauge->sum_us += count * mean_us;
}

/* The samples keep to a fixed grid, and those that fell into a pause count too.
** Their mean is then what a command at a random time would wait. */
void raft_slowness_on_time (struct raft *raft) {
  struct raft_slowness *slow = &raft->slowness;
  const struct raft_report *own = &raft->timing.own;
  raft_time due = raft_slowness_deadline (raft), late, batch;
  uint64_t count;
  if (raft->now < due) {
    return;
  }
  late = shorter (raft->now - due, SPAN_US);
  count = late / SAMPLE_US + 1;
  batch = raft->applying > raft->applied ? raft->now - slow->batch_began : 0;
  add (&slow->gauges[PROCESS], count, (late + late % SAMPLE_US) / 2);
  if (slow->applied != raft->log.last) { /* otherwise these two are outdated */
    add (&slow->gauges[DISK], count, own->sync_us);
    add (&slow->gauges[MACHINE], count, longer (batch, slow->batch_us));
  }
  if (slow->distance_of != 0) {
    add (&slow->gauges[LINKS], count,
         longer (own->round_trip_us, slow->distance_us) - slow->distance_us);
  }
  if (slow->gauges[PROCESS].samples >= SAMPLES) {
    judge (raft);
  }
  slow->due = raft_time_after (raft, SAMPLE_US - late % SAMPLE_US);
  if (raft->options.idle_after_us == 0 && raft->applied == raft->log.last
      && raft->now - slow->worked > SPAN_US) {
    slow->due = 0; /* idle, although the heartbeats never pause */
  }
}

/* ---- consequences ------------------------------------------------------- */

const char *raft_why_slow (const struct raft *raft, raft_time *delay_us) {
  bool is_slow = raft->now < raft->slowness.until;
  if (delay_us != NULL) {
    *delay_us = is_slow ? raft->slowness.delay_us : 0;
  }
  return is_slow ? raft_reason_text (part_names[raft->slowness.part]) : NULL;
}

/* An operator who has said who leads, or when a leader must go, has to ask for
** the hand-over. */
static bool hands_over (const struct raft *raft) {
  const struct raft_options *options = &raft->options;
  return options->limits.has_set_margin
         || !(options->limits.has_set_stall || options->has_fixed_timeouts
              || raft->membership.latest.priority_count > 0);
}

raft_time raft_slowness_backlog_us (const struct raft *raft) {
  return raft->now < raft->slowness.until && hands_over (raft)
           ? RAFT_REPLAYING_US : raft->slowness.reported_us;
}

void raft_slowness_on_takeover (struct raft *raft) {
  struct raft_slowness *slow = &raft->slowness;
  (void)raft_why_slow (raft, &slow->accepted_us);
  slow->accepted_in = raft->term;
  memset (slow->gauges, 0, sizeof slow->gauges);
}

static bool should_stay (const struct raft *raft) {
  const struct raft_slowness *slow = &raft->slowness;
  const struct raft_configuration *latest = &raft->membership.latest;
  raft_time lasted = raft->now - slow->since;
  /* Clients may be on this side of the slow links, and read without delay. */
  if (slow->part == LINKS && latest->lease_us != 0) {
    return true;
  }
  /* A distant leader may be near its clients, and only a priority would bring
  ** it back. So it waits for the end of a short fault. */
  if (slow->distance_us > raft->options.limits.slow_margin_us
      && latest->priority_count == 0 && lasted < 4 * PATIENCE_US) {
    return true;
  }
  return lasted < slow->patience_us
         || (slow->accepted_in == raft->term
             && !exceeds (raft, slow->delay_us, slow->accepted_us));
}

raft_id raft_slowness_take_successor (struct raft *raft) {
  struct raft_slowness *slow = &raft->slowness;
  bool is_in_last_window = raft->now + SPAN_US - WINDOW_US < slow->until;
  raft_id successor;
  if (!is_in_last_window || !hands_over (raft) || should_stay (raft)
      || raft->commit < raft->term_start || raft_is_changing (raft)) {
    return RAFT_ID_NONE;
  }
  successor = raft_best_successor (raft);
  if (successor == RAFT_ID_NONE
      || raft_configuration_priority (&raft->membership.latest, successor) == 0
      || !exceeds (raft, slow->delay_us, delay_of (raft, successor))) {
    return RAFT_ID_NONE;
  }
  slow->since = raft->now;
  slow->patience_us = longer (PATIENCE_US, 4 * slow->patience_us);
  return successor;
}
